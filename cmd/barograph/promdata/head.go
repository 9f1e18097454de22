package promdata

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/tsdb/record"
	"github.com/prometheus/prometheus/tsdb/tombstones"

	"github.com/barograph-db/barograph/storage/series"
)

// heldSamples is how many samples of the log are buffered, to join those of one series. It takes some 50 MB.
const heldSamples = 1_000_000

// head is the state while logs are read.
type head struct {
	each    Each
	decoder record.Decoder
	labels  map[chunks.HeadSeriesRef]labels.Labels
	deleted map[storage.SeriesRef]tombstones.Intervals
	from    int64    // earlier samples are in blocks
	metrics []string // the ones to read; nil for all
	held    map[chunks.HeadSeriesRef][]series.Sample
	count   int
}

func newHead(from int64, each Each) *head {
	return &head{
		each: each, decoder: record.NewDecoder(nil, slog.New(slog.DiscardHandler)), from: from,
		labels: map[chunks.HeadSeriesRef]labels.Labels{}, deleted: map[storage.SeriesRef]tombstones.Intervals{},
		held: map[chunks.HeadSeriesRef][]series.Sample{},
	}
}

// readLogs passes the samples to each that are not in a block yet.
func readLogs(ctx context.Context, dir string, blocksEnd int64, metrics []string, each Each) error {
	h := newHead(blocksEnd, each)
	h.metrics = metrics
	inOrder, late := filepath.Join(dir, "wal"), filepath.Join(dir, "wbl")
	// The log has deletions after the samples, so they are read first.
	if err := readSegments(ctx, inOrder, h.deletions); errors.As(err, new(stoppedError)) {
		return err
	}
	err := errors.Join(readSegments(ctx, inOrder, h.record), h.flush())
	if errors.As(err, new(stoppedError)) {
		return err
	}
	h.from = 0 // A late sample is not in a block while it is in this log.
	return errors.Join(err, readSegments(ctx, late, h.record), h.flush())
}

func (h *head) deletions(rec []byte) error {
	if h.decoder.Type(rec) != record.Tombstones {
		return nil
	}
	stones, err := h.decoder.Tombstones(rec, nil)
	for _, s := range stones {
		for _, i := range s.Intervals {
			h.deleted[s.Ref] = h.deleted[s.Ref].Add(i)
		}
	}
	return err
}

func (h *head) record(rec []byte) error {
	switch h.decoder.Type(rec) {
	case record.Series:
		all, err := h.decoder.Series(rec, nil)
		for _, s := range all {
			if h.metrics == nil || slices.Contains(h.metrics, s.Labels.Get(model.MetricNameLabel)) {
				h.labels[s.Ref] = s.Labels
			}
		}
		return err
	case record.Samples, record.SamplesV2:
		all, err := h.decoder.Samples(rec, nil)
		for _, s := range all {
			h.add(s.Ref, series.Sample{ST: s.ST, T: s.T, V: s.V})
		}
		return errors.Join(err, h.flushFull())
	case record.HistogramSamples, record.CustomBucketsHistogramSamples, record.HistogramSamplesV2:
		all, err := h.decoder.HistogramSamples(rec, nil)
		for _, s := range all {
			h.add(s.Ref, series.Sample{ST: s.ST, T: s.T, H: s.H})
		}
		return errors.Join(err, h.flushFull())
	case record.FloatHistogramSamples, record.CustomBucketsFloatHistogramSamples, record.FloatHistogramSamplesV2:
		all, err := h.decoder.FloatHistogramSamples(rec, nil)
		for _, s := range all {
			h.add(s.Ref, series.Sample{ST: s.ST, T: s.T, FH: s.FH})
		}
		return errors.Join(err, h.flushFull())
	}
	return nil
}

// add buffers a sample. It ignores unknown series, which Prometheus has dropped with all their samples.
func (h *head) add(ref chunks.HeadSeriesRef, s series.Sample) {
	if _, ok := h.labels[ref]; !ok || s.T < h.from || covers(h.deleted[storage.SeriesRef(ref)], s.T) {
		return
	}
	h.held[ref] = append(h.held[ref], s)
	h.count++
}

func (h *head) flushFull() error {
	if h.count < heldSamples {
		return nil
	}
	return h.flush()
}

// flush passes on the buffered samples.
func (h *head) flush() error {
	for ref, samples := range h.held {
		slices.SortStableFunc(samples, func(a, b series.Sample) int { return int(a.T - b.T) })
		if err := h.each(h.labels[ref], slices.Values(samples)); err != nil {
			return stoppedError{err}
		}
	}
	clear(h.held)
	h.count = 0
	return nil
}
