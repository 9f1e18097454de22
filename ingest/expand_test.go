package ingest_test

import (
	"bytes"
	"fmt"
	"runtime"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/series"
)

// sharedLabels is a Labeler whose series have the same labels, and their number.
type sharedLabels []series.Pair

func (s sharedLabels) AppendPairs(dst []series.Pair, run int) ([]series.Pair, error) {
	return append(append(dst, s...), series.Pair{Name: []byte("i"), Value: strconv.AppendInt(nil, int64(run), 10)}), nil
}

// sharingBatch returns a batch of n series that share so many labels of 8,000 bytes.
func sharingBatch(n, labels int, name string) *ingest.Batch {
	source, long := sharedLabels(pairs("__name__", name)), bytes.Repeat([]byte("x"), 8000)
	for i := range labels {
		source = append(source, series.Pair{Name: fmt.Append(nil, "l", i), Value: long})
	}
	b := &ingest.Batch{Source: source, Times: make([]int64, n), Values: make([]float64, n)}
	for i := range uint32(n) {
		b.Runs = append(b.Runs, ingest.Run{Key: hasher.Sum(fmt.Append(nil, i)), Floats: ingest.Span{From: i, To: i + 1}})
	}
	return b
}

// budget is a Guard with a limit on reserved memory.
type budget struct {
	guard
	limit, used, peak int64
}

func (b *budget) Reserve(n int64) (func(), error) {
	if b.used+n > b.limit {
		return nil, ingest.Errorf(ingest.InFlightFull, "the limit is %d bytes", b.limit)
	}
	b.used += n
	b.peak = max(b.peak, b.used)
	return func() { b.used -= n }, nil
}

func newBudget(limit int64) *budget {
	return &budget{lim: ingest.LabelLimits{BatchBytes: 32 << 20}, admit: 1 << 30, limit: limit}
}

func TestExpansiveBatchIsRefusedAtOnce(t *testing.T) {
	for name, b := range map[string]*ingest.Batch{
		"few series":     sharingBatch(2000, 100, "m"),
		"many series":    sharingBatch(90_000, 1, "m"),
		"invalid series": sharingBatch(90_000, 100, ""),
	} {
		s, g := newFakeStore(), newBudget(64<<20)
		w := newWriter(t, s, ingest.Options{Guard: g})
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := w.Append(t.Context(), b)
		runtime.ReadMemStats(&after)
		require.Error(t, err, name)
		require.Equal(t, ingest.DecodedTooLarge, ingest.AsError(err).Reason, name)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(8<<20), name)
		require.Zero(t, s.created, name)
		require.Zero(t, g.used, name)
	}
}

func TestLongLabelsAreExpandedInPieces(t *testing.T) {
	for _, limit := range []int64{64 << 20, 1 << 20, 0} {
		s, g := newFakeStore(), newBudget(limit)
		w := newWriter(t, s, ingest.Options{Guard: g})
		require.Equal(t, 1500, write(t, w, sharingBatch(1500, 1, "m")).Written.Samples)
		require.Len(t, s.samples, 1500)
		require.Zero(t, g.used)
		require.InDelta(t, min(limit, 8<<20), g.peak, 256<<10)
	}
}

func TestLargeSeriesWaitsForMemory(t *testing.T) {
	g := newBudget(1 << 20)
	w := newWriter(t, newFakeStore(), ingest.Options{Guard: g})
	_, err := w.Append(t.Context(), sharingBatch(3, 100, "m"))
	require.Error(t, err)
	require.Equal(t, ingest.InFlightFull, ingest.AsError(err).Reason)
	g.limit = 2 << 20
	require.Equal(t, 3, write(t, w, sharingBatch(3, 100, "m")).Written.Samples)
	require.Zero(t, g.used)
}

// The limit on a batch must not refuse the first scrape of a large target.
func TestOrdinaryLabelsAreNotLimited(t *testing.T) {
	g := newBudget(1 << 20)
	g.lim.BatchBytes = 1
	b := sharingBatch(10_000, 0, string(bytes.Repeat([]byte("m"), 400)))
	require.Equal(t, 10_000, write(t, newWriter(t, newFakeStore(), ingest.Options{Guard: g}), b).Written.Samples)
}

func TestLongLabelsAreLimitedByTheMemoryOfTheStore(t *testing.T) {
	s := newFakeStore()
	w := newWriter(t, s, ingest.Options{LabelRoom: func() int64 { return 85_000 - 8_000*int64(s.Active()) }})
	for range 2 {
		res := write(t, w, sharingBatch(30, 1, "long"))
		require.Equal(t, 10, res.Written.Samples, "known series are still accepted")
		require.Len(t, res.Rejections, 1)
		require.Equal(t, ingest.LabelMemoryFull, res.Rejections[0].Reason)
		require.Equal(t, 20, res.Rejections[0].Counts.Samples)
	}
	require.Equal(t, 1, write(t, w, batch(0, pairs("__name__", "short"))).Written.Samples)
}
