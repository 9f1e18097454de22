package promdata

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"math/bits"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/tsdb/encoding"
	"github.com/prometheus/prometheus/tsdb/record"
	"github.com/prometheus/prometheus/tsdb/tombstones"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/spool"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// sampleBucket has the samples of one day and partition, in the order of the logs:
//
//	uvarint index<<3 | hasST<<2 | kind | varint time less the previous one | [varint start timestamp] | value
//
// A float is the uvarint of its bytes in reverse order, which is short for round numbers. A histogram is as in the WAL.
type sampleBucket struct {
	*spool.Bucket
	last int64 // timestamp
}

const (
	kindMask   = 3
	hasST      = 4
	indexShift = 3
)

func (b *sampleBucket) encode(dst []byte, index uint32, s series.Sample) []byte {
	tag := uint64(index)<<indexShift | uint64(s.Kind())
	if s.ST != 0 {
		tag |= hasST
	}
	dst = binary.AppendVarint(binary.AppendUvarint(dst, tag), s.T-b.last)
	if b.last = s.T; s.ST != 0 {
		dst = binary.AppendVarint(dst, s.T-s.ST)
	}
	if s.Kind() == series.Float {
		return binary.AppendUvarint(dst, bits.ReverseBytes64(math.Float64bits(s.V)))
	}
	e := encoding.Encbuf{B: dst}
	if s.H != nil {
		record.EncodeHistogram(&e, s.H)
	} else {
		record.EncodeFloatHistogram(&e, s.FH)
	}
	return e.B
}

// decode calls visit with each sample, and the position of its series in the partition.
func (b *sampleBucket) decode(visit func(index int, s series.Sample)) error {
	var t int64
	for block, err := range b.Blocks() {
		if err != nil {
			return err
		}
		for d := (encoding.Decbuf{B: block}); d.Len() > 0; {
			tag := d.Uvarint64()
			t += d.Varint64()
			s := series.Sample{T: t}
			if tag&hasST != 0 {
				s.ST = t - d.Varint64()
			}
			switch series.Kind(tag & kindMask) {
			case series.Float:
				s.V = math.Float64frombits(bits.ReverseBytes64(d.Uvarint64()))
			case series.Histogram:
				s.H = &histogram.Histogram{}
				record.DecodeHistogram(&d, s.H)
			case series.FloatHistogram:
				s.FH = &histogram.FloatHistogram{}
				record.DecodeFloatHistogram(&d, s.FH)
			}
			if d.Err() != nil {
				return fmt.Errorf("decode a temporary file: %w", d.Err())
			}
			visit(int(tag>>indexShift), s)
		}
	}
	return nil
}

// headSeries is a series of the logs while its samples are encoded.
type headSeries struct {
	chunk.Series
	original uint64 // the hash of its labels before relabelling
	evicted  bool
	builder  chunk.Builder
}

// evicted is the tombstone of a series that Prometheus has moved from the head to a block.
var evicted = tombstones.Interval{Mint: math.MinInt64, Maxt: math.MaxInt64}

func (h *head) read(ctx context.Context, d *headDay, span series.Span) iter.Seq2[chunk.Series, error] {
	return func(yield func(chunk.Series, error) bool) {
		for p, samples := range d.samples {
			if samples == nil {
				continue
			}
			all, err := h.readPartition(h.series[p], samples, span)
			if err = cmp.Or(err, ctx.Err()); err != nil {
				yield(chunk.Series{}, err)
				return
			}
			for _, s := range all {
				if !yield(s, nil) {
					return
				}
			}
		}
	}
}

// readPartition encodes the samples of a bucket, and returns their series by fingerprint.
func (h *head) readPartition(names *spool.Bucket, samples *sampleBucket, span series.Span) ([]chunk.Series, error) {
	all, deleted, err := h.readSeries(names)
	if err != nil {
		return nil, err
	}
	err = samples.decode(func(index int, sample series.Sample) {
		s := &all[index]
		if s.builder.Len() > 0 && sample.T <= s.builder.LastT() {
			if sample.T == s.builder.LastT() {
				return // Prometheus keeps the first sample for a timestamp.
			}
			s.Chunks = s.builder.Close(s.Chunks)
		}
		if err := s.builder.Append(sample); err != nil {
			h.lost(s.Labels, err)
		}
	})
	if err != nil {
		return nil, err
	}
	var out []chunk.Series
	for i := range all {
		s := &all[i]
		if s.evicted {
			continue
		}
		s.Chunks = s.builder.Close(s.Chunks)
		slices.SortStableFunc(s.Chunks, func(a, b chunk.Chunk) int { return cmp.Compare(a.MinT, b.MinT) })
		if s.Chunks, err = trim(s.Chunks, span, deleted[s.original]); err != nil {
			h.lost(s.Labels, err)
		} else if len(s.Chunks) > 0 {
			s.Fingerprint = s.Labels.Fingerprint()
			out = append(out, s.Series)
		}
	}
	slices.SortFunc(out, func(a, b chunk.Series) int { return cmp.Compare(a.Fingerprint, b.Fingerprint) })
	return out, nil
}

// readSeries returns the series of a partition, and their deletions by headSeries.original. A series may have several
// references in the log, and a deletion names only one of them.
func (h *head) readSeries(names *spool.Bucket) (all []headSeries, deleted map[uint64]tombstones.Intervals, _ error) {
	deleted = map[uint64]tombstones.Intervals{}
	for block, err := range names.Blocks() {
		if err != nil {
			return nil, nil, err
		}
		for d := (encoding.Decbuf{B: block}); d.Len() > 0; {
			ref := chunks.HeadSeriesRef(d.Uvarint64())
			s := headSeries{original: d.Uvarint64()}
			if s.Labels = d.UvarintBytes(); d.Err() != nil {
				return nil, nil, fmt.Errorf("decode a temporary file: %w", d.Err())
			}
			if gone := h.deleted[ref]; slices.Contains(gone, evicted) {
				s.evicted = true
			} else if len(gone) > 0 {
				deleted[s.original] = append(deleted[s.original], gone...)
			}
			all = append(all, s)
		}
	}
	return all, deleted, nil
}
