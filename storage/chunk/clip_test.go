package chunk_test

import (
	"math"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/tsdbutil"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Wherever chunks are cut, the two sides together have each sample and each window once.
func TestClipPartitions(t *testing.T) {
	check := func(chunks []chunk.Chunk, err error) []chunk.Chunk {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return chunks
	}
	contents := func(chunks []chunk.Chunk) (starts []int64, all []any) {
		for _, c := range chunks {
			if c.Enc == chunk.Windows {
				ws, err := chunk.AppendWindows(nil, c)
				check(nil, err)
				for _, w := range ws {
					starts, all = append(starts, w.FirstT), append(all, []any{w.LastT, w.Count, w.First, w.Last, w.Least, w.Most, w.Sum})
				}
				continue
			}
			for it := chunk.NewIterator([]chunk.Chunk{c}); it.Next() != chunkenc.ValNone; {
				s := it.Sample()
				if s.H != nil {
					s.V = s.H.Sum
				}
				starts, all = append(starts, s.T), append(all, []any{s.T, s.ST, s.V, c.WindowMinutes})
			}
		}
		return starts, all
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for kind := range 90 {
		var b chunk.Builder
		for i := range int64(500) {
			s := series.Sample{T: i * 15_000, V: float64(rng.IntN(100)), ST: int64(kind % 3 / 2)}
			if kind%3 == 1 {
				s.H = tsdbutil.GenerateTestHistogram(i)
			}
			check(nil, b.Append(s))
		}
		chunks := b.Close(nil)
		switch kind / 3 % 3 {
		case 1:
			chunks = check(chunk.Recode(nil, chunks))
		case 2:
			chunks = check(chunk.Downsample(nil, chunks, 300_000))
			if chunks[0].Enc == chunk.Thinned {
				chunks[0].WindowMinutes = 5
			}
		}
		at := rng.Int64N(1000) * 7500
		before, got := contents(check(chunk.Clip(chunks, math.MinInt64, at-1)))
		after, rest := contents(check(chunk.Clip(chunks, at, math.MaxInt64)))
		if _, want := contents(chunks); !reflect.DeepEqual(append(got, rest...), want) {
			t.Fatalf("%v cut at %d: the sides differ from the whole", chunks[0].Enc, at)
		}
		if len(before) > 0 && before[len(before)-1] >= at || len(after) > 0 && after[0] < at {
			t.Fatalf("%v cut at %d: a sample is on the wrong side", chunks[0].Enc, at)
		}
	}
}
