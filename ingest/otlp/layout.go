package otlp

import (
	"fmt"
	"math"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/ingest/protobuf"
)

// defaultZeroThreshold is for data points without a zero threshold: a zero bucket that in practice has only zeros. With 0, as in
// Prometheus 3.17, the series that are already stored would get a narrower zero bucket, which counts as a counter reset.
const defaultZeroThreshold = 1e-128

// layout builds the spans and deltas of a native histogram from counts, which must be added in the order of buckets.
type layout struct {
	spans  []histogram.Span
	deltas []int64
	most   int // maximum number of deltas; reading stops soon after it

	index   int64 // current bucket
	n       int64 // its count
	last    int64 // index of the previous bucket
	before  int64 // and its count
	outside bool  // an index was out of range
}

// read adds the counts of a Buckets message, merging 2^down buckets into one. OpenTelemetry's bucket 0 begins at 1, while
// Prometheus' bucket 0 ends there.
func (l *layout) read(b []byte, down int32) error {
	offset := int64(0)
	counts := func(yield func(uint64)) error {
		for i := 0; i < len(b); {
			f, end, err := protobuf.Next(b, i)
			if err != nil {
				return err
			}
			i = end
			switch {
			case f.Num == 1:
				err, offset = f.Want(protobuf.VarintType), int64(protobuf.Zigzag32(f.V))
			case f.Num == 2 && f.Wire == protobuf.VarintType:
				yield(f.V)
			case f.Num == 2:
				err = f.Want(protobuf.BytesType)
				for j := 0; j < len(f.B) && err == nil; {
					var n uint64
					n, j, err = protobuf.Varint(f.B, j)
					yield(n)
				}
			}
			if err != nil {
				return fmt.Errorf("buckets: %w", err)
			}
		}
		return nil
	}
	if err := counts(func(uint64) {}); err != nil { // The offset may be the last field.
		return err
	}
	at := offset
	err := counts(func(n uint64) {
		l.add(at>>down+1, n)
		at++
	})
	l.end()
	return err
}

// add adds n to a bucket, which must be the current one or a later one.
func (l *layout) add(index int64, n uint64) {
	if index != l.index {
		l.end()
		l.index = index
	}
	l.n += int64(n)
}

// maxGap is the number of empty buckets up to which no new span is started, since that takes as much space.
const maxGap = 2

// end appends the current bucket, unless it is empty.
func (l *layout) end() {
	n := l.n
	if l.n = 0; n == 0 || len(l.deltas) > l.most {
		return
	}
	if l.index < math.MinInt32 || l.index > math.MaxInt32 {
		l.outside = true
		return
	}
	gap := l.index - l.last - 1
	switch {
	case len(l.spans) == 0:
		l.spans = append(l.spans, histogram.Span{Offset: int32(l.index)})
	case gap > maxGap:
		l.spans = append(l.spans, histogram.Span{Offset: int32(min(gap, math.MaxInt32))})
	default:
		for range gap {
			l.delta(0)
		}
	}
	l.delta(n)
	l.last = l.index
}

func (l *layout) delta(n int64) {
	l.spans[len(l.spans)-1].Length++
	l.deltas = append(l.deltas, n-l.before)
	l.before = n
}
