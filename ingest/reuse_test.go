package ingest_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// randomBatch returns a batch with a random choice of the kinds of elements, some of which are invalid.
func randomBatch(r *rand.Rand, now int64) *ingest.Batch {
	has := func() int { return r.IntN(2) * 3 }
	maxFloats, maxHistograms, maxExemplars, withStarts := has(), has(), has(), r.IntN(3) == 0
	at := func() int64 { return now + []int64{0, 0, 0, 0, 0, -1e9, 1e9}[r.IntN(7)] + r.Int64N(1000) }

	b := &ingest.Batch{}
	var source pairsSource
	for range 1 + r.IntN(8) {
		labels := pairs("__name__", []string{"a", "b", "c", "d", "e", ""}[r.IntN(6)])
		run := ingest.Run{Key: rawKey(labels), InOrderOnly: r.IntN(10) == 0}
		run.Floats.From, run.Histograms.From, run.Exemplars.From = uint32(len(b.Times)), uint32(len(b.Histograms)), uint32(len(b.Exemplars))
		for range r.IntN(maxFloats + 1) {
			b.Times, b.Values = append(b.Times, at()), append(b.Values, r.Float64())
			if withStarts {
				b.Starts = append(b.Starts, now-r.Int64N(1000))
			}
		}
		for range r.IntN(maxHistograms + 1) {
			threshold := []float64{0, 0, 1, -1, math.NaN()}[r.IntN(5)]
			b.Histograms = append(b.Histograms, frame.Histogram{T: at(), H: &histogram.Histogram{ZeroThreshold: threshold}})
		}
		for range r.IntN(maxExemplars + 1) {
			b.Exemplars = append(b.Exemplars, frame.Exemplar{T: at(), V: r.Float64()})
		}
		run.Floats.To, run.Histograms.To, run.Exemplars.To = uint32(len(b.Times)), uint32(len(b.Histograms)), uint32(len(b.Exemplars))
		source, b.Runs = append(source, labels), append(b.Runs, run)
	}
	b.Source = source
	return b
}

// recordedWriter is a Writer whose store rejects random elements, and whose frames are recorded as text.
type recordedWriter struct {
	*ingest.Writer
	frames []string
}

func newRecordedWriter(t *testing.T, now time.Time, seed uint64) *recordedWriter {
	t.Helper()
	w, store, r := &recordedWriter{}, newFakeStore(), rand.New(rand.NewPCG(seed, 0))
	store.reject = func(f *frame.Frame) (rejected []frame.Rejected) {
		text := fmt.Sprint(f.Refs, f.Times, f.Values, f.Starts, f.Exemplars)
		for _, h := range f.Histograms {
			text += fmt.Sprint(h.Ref, h.T, h.ST, h.H.ZeroThreshold)
		}
		w.frames = append(w.frames, text)

		for i := range f.Samples() + len(f.Exemplars) {
			if r.IntN(8) == 0 {
				rejected = append(rejected, frame.Rejected{Index: i, Reason: []frame.Reason{frame.TooOld, frame.BadSample, frame.UnknownRef}[r.IntN(3)]})
			}
		}
		return rejected
	}
	w.Writer = newWriter(t, store, ingest.Options{
		Now: func() time.Time { return now }, Retention: func() time.Duration { return time.Hour }, StartTimestampZero: seed%2 == 0,
		Newest: func(series.Labels) int64 { return now.UnixMilli() - 500 },
	})
	return w
}

func TestReusedScratchGivesTheSameResults(t *testing.T) {
	now := time.UnixMilli(1_800_000_000_000)
	for seed := range uint64(10) {
		reused, fresh := newRecordedWriter(t, now, seed), newRecordedWriter(t, now, seed)
		for i := range uint64(200) {
			fresh.DropPool()
			var outcomes [2]string
			for n, w := range []*recordedWriter{reused, fresh} {
				b := randomBatch(rand.New(rand.NewPCG(seed, i)), now.UnixMilli())
				w.frames = nil
				res, err := w.Append(t.Context(), b)
				outcomes[n] = fmt.Sprintf("%+v %v\n%+v\n%q", res, err, b.Runs, w.frames)
			}
			require.Equal(t, outcomes[1], outcomes[0], "seed %d, batch %d", seed, i)
		}
	}
}
