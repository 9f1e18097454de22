package merge

import (
	"iter"
	"math"
	"slices"
	"sort"

	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// history has samples of one series, in the order of time.
type history []series.Sample

// decode returns the raw samples that chunks have in a span. It reuses the memory of buffer.
func decode(buffer history, chunks []chunk.Chunk, span series.Span) (history, error) {
	h := buffer[:0]
	it := chunk.NewIterator(slices.DeleteFunc(slices.Clone(chunks), chunk.Chunk.Downsampled))
	for kind := it.Seek(span.Mint); kind != chunkenc.ValNone && it.AtT() <= span.Maxt; kind = it.Next() {
		h = append(h, it.Sample())
	}
	return h, it.Err()
}

func (h history) encode() ([]chunk.Chunk, error) {
	var b chunk.Builder
	for _, s := range h {
		if err := b.Append(s); err != nil {
			return nil, err
		}
	}
	return b.Close(nil), nil
}

func (h history) before(t int64) history {
	return h[:sort.Search(len(h), func(i int) bool { return h[i].T >= t })]
}

func (h history) from(t int64) history { return h[len(h.before(t)):] }

func (h history) within(span series.Span) history { return h.from(span.Mint).before(span.Maxt + 1) }

func (h history) contains(s *series.Sample) bool {
	rest := h.from(s.T)
	return len(rest) > 0 && rest[0].T == s.T && sameValue(&rest[0], s)
}

// hadValue reports whether a sample before s has the same value.
func (h history) hadValue(s *series.Sample) bool {
	for i := len(h.before(s.T)) - 1; i >= 0; i-- {
		if sameValue(&h[i], s) {
			return true
		}
	}
	return false
}

// sameValue compares samples without their timestamps. nil equals only nil.
func sameValue(a, b *series.Sample) bool {
	if a == nil || b == nil {
		return a == b
	}
	if a.Kind() == series.Float && b.Kind() == series.Float {
		return math.Float64bits(a.V) == math.Float64bits(b.V)
	}
	return series.CompareValues(series.Sample{H: a.H, FH: a.FH}, series.Sample{H: b.H, FH: b.FH}) == 0
}

// zip yields the samples that two histories have for each timestamp. One of the two may be nil.
func zip(a, b history) iter.Seq2[*series.Sample, *series.Sample] {
	return func(yield func(x, y *series.Sample) bool) {
		for len(a) > 0 || len(b) > 0 {
			var x, y *series.Sample
			switch {
			case len(b) == 0 || len(a) > 0 && a[0].T < b[0].T:
				x, a = &a[0], a[1:]
			case len(a) == 0 || b[0].T < a[0].T:
				y, b = &b[0], b[1:]
			default:
				x, a = &a[0], a[1:]
				y, b = &b[0], b[1:]
			}
			if !yield(x, y) {
				return
			}
		}
	}
}

// resolve returns the sample that storage would keep of two with the same timestamp. Either may be nil.
func resolve(a, b *series.Sample) *series.Sample {
	if a == nil || b != nil && series.CompareValues(*a, *b) < 0 {
		return b
	}
	return a
}

func union(a, b history) history {
	merged := make(history, 0, max(len(a), len(b)))
	for x, y := range zip(a, b) {
		merged = append(merged, *resolve(x, y))
	}
	return merged
}
