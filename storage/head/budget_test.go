package head_test

import (
	"maps"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/head"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func requireCounted(t *testing.T, h *head.Head) {
	t.Helper()
	open, costs := h.CountMemory()
	require.Equal(t, []int64{open, costs}, []int64{h.Memory().Open, h.Memory().Costs})
}

// A generator returns the sample of a series in a round.
type generator func(rng *rand.Rand, round int64) series.Sample

// costlyKinds are kinds of series whose open chunks take much memory.
var costlyKinds = map[string]generator{
	"computed floats":  func(rng *rand.Rand, _ int64) series.Sample { return series.Sample{V: rng.Float64()} },
	"start timestamps": func(rng *rand.Rand, _ int64) series.Sample { return series.Sample{ST: -5, V: rng.Float64()} },
	"histograms":       func(rng *rand.Rand, round int64) series.Sample { return series.Sample{H: busyHistogram(rng, round)} },
	"float histograms": func(rng *rand.Rand, round int64) series.Sample {
		h := busyHistogram(rng, round).ToFloat(nil).Mul(rng.Float64())
		h.CounterResetHint = histogram.GaugeType
		return series.Sample{FH: h}
	},
}

func constant(*rand.Rand, int64) series.Sample { return series.Sample{V: 1} }

// busyHistogram has 30 buckets, each of which gets about ten observations in a round.
func busyHistogram(rng *rand.Rand, round int64) *histogram.Histogram {
	const buckets = 30
	h := &histogram.Histogram{Sum: float64(round) + rng.Float64(), PositiveSpans: []histogram.Span{{Length: buckets}}}
	previous := int64(0)
	for range buckets {
		count := 10*round + rng.Int64N(10)
		h.PositiveBuckets, h.Count, previous = append(h.PositiveBuckets, count-previous), h.Count+uint64(count), count
	}
	return h
}

// scrapeOf returns a frame with a sample for each series.
func scrapeOf(refs []series.Ref, kind generator, round int64) *frame.Frame {
	f, rng := &frame.Frame{}, rand.New(rand.NewPCG(uint64(round), 1))
	for _, ref := range refs {
		s := kind(rng, round)
		if s.Kind() != series.Float {
			f.Histograms = append(f.Histograms, frame.Histogram{Ref: ref, T: round * interval, H: s.H, FH: s.FH})
			continue
		}
		f.Refs, f.Times, f.Values = append(f.Refs, ref), append(f.Times, round*interval), append(f.Values, s.V)
		if s.ST != 0 {
			f.Starts = append(f.Starts, s.ST)
		}
	}
	return f
}

const budgetSeries = 4 * 256

// budgetFor returns a budget in which the series fit with chunks of about 30 samples.
func budgetFor(t *testing.T, kind generator) int64 {
	h := head.New(head.Options{})
	refs := mustRefs(t, h, fleet(budgetSeries)...)
	for round := range int64(chunk.ShortSamples) - 1 {
		require.Empty(t, h.Append(scrapeOf(refs, kind, round)))
	}
	return h.Memory().Total() + h.Memory().Open
}

// requireAllRounds checks that each series has a sample for each round, and returns the length of the shortest closed chunk.
func requireAllRounds(t *testing.T, h *head.Head, rounds int) (shortest int) {
	t.Helper()
	shortest = math.MaxInt
	found := storedChunks(t, h)
	require.Len(t, found, budgetSeries)
	for _, s := range found {
		total := 0
		for i, c := range s.Chunks {
			total += c.Samples
			if i < len(s.Chunks)-1 {
				shortest = min(shortest, c.Samples)
			}
		}
		require.Equal(t, rounds, total)
	}
	return shortest
}

func TestOpenChunksStayWithinTheBudget(t *testing.T) {
	testenv.NoRace(t)
	const rounds = 130
	for name, kind := range costlyKinds {
		t.Run(name, func(t *testing.T) {
			budget := budgetFor(t, kind)
			h := head.New(head.Options{Bytes: budget})
			refs := mustRefs(t, h, fleet(budgetSeries)...)
			for round := range int64(rounds) {
				require.Empty(t, h.Append(scrapeOf(refs, kind, round)))
				require.LessOrEqual(t, h.Memory().Total(), budget+budget/32, "round %d", round)
			}
			requireCounted(t, h)
			shortest := requireAllRounds(t, h, rounds)
			require.GreaterOrEqual(t, shortest, chunk.ShortSamples)
			require.LessOrEqual(t, shortest, chunk.MaxSamples/2)
		})
	}
}

func TestOnlyCostlyPagesAreShortenedAndOnlyWhileMemoryIsShort(t *testing.T) {
	computed := costlyKinds["computed floats"]
	h := head.New(head.Options{Bytes: budgetFor(t, computed)})
	refs := mustRefs(t, h, fleet(budgetSeries)...)
	cheap, costly, passing := refs[:256], refs[256:257], refs[257:]
	lengths := func(ref series.Ref) (all []int) {
		for _, s := range storedChunks(t, h) {
			if h.Find(nil, []series.Labels{s.Labels})[0] == ref {
				for _, c := range s.Chunks {
					all = append(all, c.Samples)
				}
			}
		}
		return all
	}
	for round := range int64(chunk.MaxSamples) {
		require.Empty(t, h.Append(scrapeOf(cheap, constant, round)))
		require.Empty(t, h.Append(scrapeOf(slices.Concat(costly, passing), computed, round)))
	}
	require.Equal(t, []int{chunk.MaxSamples}, lengths(cheap[0]))
	require.LessOrEqual(t, slices.Max(lengths(costly[0])), chunk.MaxSamples/2)

	h.StartFlush(math.MaxInt64).Done()
	for range 3 {
		h.Shrink(t.Context())
	}
	for round := range int64(chunk.MaxSamples) {
		require.Empty(t, h.Append(scrapeOf(costly, computed, chunk.MaxSamples+round)))
	}
	require.Greater(t, lengths(costly[0])[0], chunk.MaxSamples*3/4)
}

// The checkpoint and the log may be those of a node that had more memory, or of a release without a budget.
func TestReplayStaysWithinTheBudget(t *testing.T) {
	testenv.NoRace(t)
	const checkpointed, rounds = 100, 150
	for name, kind := range costlyKinds {
		t.Run(name, func(t *testing.T) {
			large := head.New(head.Options{})
			refs := mustRefs(t, large, fleet(budgetSeries)...)
			for round := range int64(checkpointed) {
				require.Empty(t, large.Append(scrapeOf(refs, kind, round)))
			}

			budget := budgetFor(t, kind)
			require.Greater(t, large.Memory().Total(), budget*9/8)
			h := reloadWith(t, large, rand.New(rand.NewPCG(1, 1)), head.Options{Bytes: budget})
			require.LessOrEqual(t, h.Memory().Total(), budget+budget/32)
			require.Equal(t, large.Memory().Costs, h.Memory().Costs)

			var frames []*frame.Frame
			for round := int64(checkpointed); round < rounds; round++ {
				frames = append(frames, scrapeOf(refs, kind, round))
			}
			replay(t, h, frames...)
			require.LessOrEqual(t, h.Memory().Total(), budget+budget/32)
			requireCounted(t, h)
			requireAllRounds(t, h, rounds)
		})
	}
}

// A replica that catches up gets late samples for all of its series.
func TestLateSamplesTakeAtMostAQuarterMore(t *testing.T) {
	testenv.NoRace(t)
	const rounds = 40
	for name, kind := range costlyKinds {
		t.Run(name, func(t *testing.T) {
			budget := budgetFor(t, kind) * 2 / 3
			h := head.New(head.Options{Bytes: budget, OutOfOrderWindow: -1})
			refs := mustRefs(t, h, fleet(budgetSeries)...)
			require.Empty(t, h.Append(scrapeOf(refs, kind, rounds-1)))
			for round := range int64(rounds - 1) {
				require.Empty(t, h.Append(scrapeOf(refs, kind, round)))
				require.LessOrEqual(t, h.Memory().Total(), budget+budget/4+budget/32, "round %d", round)
			}
			requireAllRounds(t, h, rounds)
		})
	}
}

// What the head counts is what the heap has, and the costs of series are what their short chunks take.
func TestMemoryIsThatOfTheHeap(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	const n, floatBuffer = 20_000, 160
	liveHeap := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // The first only moves the contents of pools aside.
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}
	kinds := maps.Clone(costlyKinds)
	kinds["moving buckets"] = movingBuckets
	for name, kind := range kinds {
		before := liveHeap()
		h := head.New(head.Options{})
		refs := mustRefs(t, h, fleet(n)...)
		for round := range int64(chunk.ShortSamples) - 1 { // The last one would reserve a full chunk.
			f := scrapeOf(refs, kind, round)
			f.Exemplars = []frame.Exemplar{{Ref: refs[round], T: round, Labels: series.FromStrings("trace_id", "4bf92f3577b34da6")}}
			require.Empty(t, h.Append(f))
		}
		m := h.Memory()
		require.Positive(t, m.Exemplars)
		require.InEpsilon(t, liveHeap()-before, m.Total(), 0.1, name)
		estimate := float64(m.Costs+n*floatBuffer) / float64(m.Open)
		require.Greater(t, estimate, 0.9, name)
		if costlyKinds[name] != nil { // Most moving buckets are empty, and take less than a byte.
			require.Less(t, estimate, 1.5, name)
		}
		runtime.KeepAlive(h)
	}
}

// movingBuckets is like a histogram of deltas: each sample has few buckets, but its chunk has those of all.
func movingBuckets(rng *rand.Rand, _ int64) series.Sample {
	return series.Sample{H: &histogram.Histogram{
		CounterResetHint: histogram.GaugeType, Count: 10, PositiveBuckets: []int64{1, 0, 0, 0, 0, 0, 0, 0, 0, 0},
		PositiveSpans: []histogram.Span{{Offset: rng.Int32N(200), Length: 10}},
	}}
}

func TestHistogramsThatOutgrowTheirCostStayWithinTheBudget(t *testing.T) {
	testenv.NoRace(t)
	const rounds = 40
	admitted := head.New(head.Options{})
	require.Empty(t, admitted.Append(scrapeOf(mustRefs(t, admitted, fleet(budgetSeries)...), movingBuckets, 0)))
	budget := admitted.Memory().Costs + 400*budgetSeries

	h := head.New(head.Options{Bytes: budget})
	refs := mustRefs(t, h, fleet(budgetSeries)...)
	for round := range int64(rounds) {
		require.Empty(t, h.Append(scrapeOf(refs, movingBuckets, round)))
		require.LessOrEqual(t, h.Memory().Total(), budget+budget/16+budget/32, "round %d", round)
	}
	require.Greater(t, h.Memory().Costs, 2*admitted.Memory().Costs)
	requireCounted(t, h)
	requireAllRounds(t, h, rounds)
}

func TestCostsFallAtAFlush(t *testing.T) {
	h := head.New(head.Options{})
	refs := mustRefs(t, h, set(0))
	require.Empty(t, h.Append(scrapeOf(refs, costlyKinds["float histograms"], 0)))
	wide := h.Memory().Costs
	h.StartFlush(math.MaxInt64).Done()
	h.StartFlush(math.MaxInt64).Done()
	require.Equal(t, wide, h.Memory().Costs, "the series is likely to go on as it was")

	require.Empty(t, h.Append(scrapeOf(refs, movingBuckets, 1)))
	require.Equal(t, wide, h.Memory().Costs)
	h.StartFlush(math.MaxInt64).Done()
	require.Less(t, h.Memory().Costs, wide/2)
}
