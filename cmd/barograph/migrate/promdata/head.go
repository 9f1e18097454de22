package promdata

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math"
	"path/filepath"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/tsdb/record"
	"github.com/prometheus/prometheus/tsdb/tombstones"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/spool"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	walName = "wal"
	wblName = "wbl"

	// The series of the logs are divided into partitions by the top bits of their fingerprints. The chunks of one day of
	// one partition are in memory at a time.
	partitionBits = 8
	partitions    = 1 << partitionBits
)

// head has the contents of the logs: the samples that Prometheus had in its head block.
type head struct {
	path     string
	opts     Options
	external labels.Labels
	spool    *spool.Spool
	series   [partitions]*spool.Bucket // See head.addSeries for their records.
	days     map[int64]*headDay
	deleted  map[chunks.HeadSeriesRef]tombstones.Intervals

	// The remaining fields are only used while the logs are loaded.
	from    int64 // Earlier samples are in blocks.
	decoder record.Decoder
	slots   slots
	counts  [partitions]uint32
	lastDay *headDay
	floats  []record.RefSample
	buf     []byte
}

// headDay has the samples of one day (UTC).
type headDay struct {
	Extent
	number  int64
	samples [partitions]*sampleBucket
}

func newHead(d *Dir, opts Options) *head {
	h := &head{
		path: d.path, opts: opts, external: d.walLabels(), spool: spool.New(opts.BufferBytes),
		days: map[int64]*headDay{}, deleted: map[chunks.HeadSeriesRef]tombstones.Intervals{},
		from: d.WALStart(), decoder: record.NewDecoder(nil, slog.New(slog.DiscardHandler)),
	}
	for i := range h.series {
		h.series[i] = h.spool.NewBucket()
	}
	return h
}

// load reads both logs into the spool.
func (h *head) load(ctx context.Context) error {
	defer func() { h.slots, h.floats = slots{}, nil }()
	if err := readSegments(ctx, filepath.Join(h.path, walName), h.record, h.opts.Lost); err != nil {
		return err
	}
	h.from = math.MinInt64 // An out-of-order sample is in no block while it is in this log.
	return readSegments(ctx, filepath.Join(h.path, wblName), h.record, h.opts.Lost)
}

// record adds a record of a log. An error that is not about the record is a stoppedError.
func (h *head) record(rec []byte) (corrupt error) {
	var stop error
	switch h.decoder.Type(rec) {
	case record.Series:
		var all []record.RefSeries
		all, corrupt = h.decoder.Series(rec, nil)
		stop = each(all, h.addSeries)
	case record.Samples, record.SamplesV2:
		h.floats, corrupt = h.decoder.Samples(rec, h.floats[:0])
		stop = each(h.floats, func(s record.RefSample) error { return h.add(s.Ref, series.Sample{ST: s.ST, T: s.T, V: s.V}) })
	case record.HistogramSamples, record.CustomBucketsHistogramSamples, record.HistogramSamplesV2:
		var all []record.RefHistogramSample
		all, corrupt = h.decoder.HistogramSamples(rec, nil)
		stop = each(all, func(s record.RefHistogramSample) error { return h.add(s.Ref, series.Sample{ST: s.ST, T: s.T, H: s.H}) })
	case record.FloatHistogramSamples, record.CustomBucketsFloatHistogramSamples, record.FloatHistogramSamplesV2:
		var all []record.RefFloatHistogramSample
		all, corrupt = h.decoder.FloatHistogramSamples(rec, nil)
		stop = each(all, func(s record.RefFloatHistogramSample) error {
			return h.add(s.Ref, series.Sample{ST: s.ST, T: s.T, FH: s.FH})
		})
	case record.Tombstones:
		var all []tombstones.Stone
		all, corrupt = h.decoder.Tombstones(rec, nil)
		for _, s := range all {
			ref := chunks.HeadSeriesRef(s.Ref)
			h.deleted[ref] = append(h.deleted[ref], s.Intervals...)
		}
	}
	if stop != nil {
		return stoppedError{stop}
	}
	return corrupt
}

// each calls f for the elements until it fails.
func each[T any](all []T, f func(T) error) error {
	for _, one := range all {
		if err := f(one); err != nil {
			return err
		}
	}
	return nil
}

// addSeries appends a series to its partition:
//
//	uvarint reference | uvarint hash of the labels in the log | uvarint length | labels after relabelling
func (h *head) addSeries(s record.RefSeries) error {
	h.slots.set(s.Ref, 0)
	if h.opts.Metrics != nil && !slices.Contains(h.opts.Metrics, s.Labels.Get(model.MetricNameLabel)) {
		return nil
	}
	ls, err := h.opts.relabel(s.Labels, h.external, "")
	if err != nil {
		return err
	}
	if err := ls.Validate(); err != nil {
		h.lost(s.Labels, err)
		return nil
	}
	p := uint8(ls.Fingerprint().Shard(partitionBits))
	h.slots.set(s.Ref, makeSlot(p, h.counts[p]))
	h.counts[p]++
	h.buf = binary.AppendUvarint(h.buf[:0], uint64(s.Ref))
	h.buf = binary.AppendUvarint(h.buf, s.Labels.Hash())
	h.buf = append(binary.AppendUvarint(h.buf, uint64(len(ls))), ls...)
	return h.series[p].Append(h.buf)
}

func (h *head) lost(ls fmt.Stringer, err error) {
	h.opts.Lost(fmt.Errorf("%s: samples of %s: %w", filepath.Join(h.path, walName), ls, err))
}

// add appends a sample to its day and partition. It ignores unknown series, which Prometheus has dropped with all their
// samples.
func (h *head) add(ref chunks.HeadSeriesRef, s series.Sample) error {
	at := h.slots.get(ref)
	if at == 0 || s.T < h.from {
		return nil
	}
	if s.T < -maxTime || s.T > maxTime {
		h.opts.Lost(fmt.Errorf("%s: a sample: its timestamp %d is out of range", filepath.Join(h.path, walName), s.T))
		return nil
	}
	d := h.lastDay
	if number := dayOf(s.T); d == nil || d.number != number {
		if d = h.days[number]; d == nil {
			d = &headDay{number: number, Span: series.Span{Mint: s.T, Maxt: s.T}}
			h.days[number] = d
		}
		h.lastDay = d
	}
	d.Span, d.Samples = series.Span{Mint: min(d.Span.Mint, s.T), Maxt: max(d.Span.Maxt, s.T)}, d.Samples+1
	b := d.samples[at.partition()]
	if b == nil {
		b = &sampleBucket{Bucket: h.spool.NewBucket()}
		d.samples[at.partition()] = b
	}
	h.buf = b.encode(h.buf[:0], at.index(), s)
	return b.Append(h.buf)
}
