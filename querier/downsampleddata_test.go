package querier_test

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/estimate"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// The test data has oldWindows downsampled windows before rawFrom, a midnight, and rawWindows of raw samples after it.
const (
	rawFrom    = 100 * 24 * 3_600_000
	oldWindows = 10
	rawWindows = 6
	scrape     = 15_000
)

// The metrics of the test data. Each has one series.
var (
	steadyFloats  = []string{"steady_total", "midnight_total"}
	counterFloats = append([]string{"restarts_total", "jitter_total", "irregular_total", "brief_total", "sparse_total"}, steadyFloats...)
	gaugeFloats   = []string{"gauge", "flapping", "state"}
	allFloats     = slices.Concat(counterFloats, gaugeFloats, []string{"loop_total"})
	steadyNatives = []string{"steady_seconds", "midnight_seconds"}
	allNatives    = append([]string{
		"restarts_seconds", "flapping_seconds", "flapping_scraped", "jitter_seconds", "irregular_seconds", "brief_seconds", "gauge_seconds", "sparse_seconds",
	}, steadyNatives...)
	staleMarker    = math.Float64frombits(value.StaleNaN)
	downsampledAll = slices.Concat(allFloats, allNatives)
)

// downsampledSamples returns the samples of each metric.
func downsampledSamples(rng *rand.Rand, width int64) map[string][]series.Sample {
	begin, end := rawFrom-oldWindows*width, rawFrom+rawWindows*width
	// times returns the scrapes of a kind of target. The times of stale markers are negative.
	times := func(kind string) (ts []int64) {
		t, last := begin+1+rng.Int64N(scrape), end
		switch kind {
		case "midnight":
			t = begin + scrape
		case "brief":
			t += rng.Int64N(3 * width)
			last = t + width + rng.Int64N(4*width)
		}
		for ; t < last; t += scrape {
			switch {
			case kind == "jitter":
				ts = append(ts, t+rng.Int64N(40))
			case kind == "sparse":
				ts = append(ts, t)
				t += width/5 - scrape
			case kind == "irregular":
				t += rng.Int64N(scrape) - scrape*2/3
				ts = append(ts, t)
			case kind == "flapping" && rng.Int64N(width/scrape) == 0:
				if rng.IntN(3) > 0 {
					ts = append(ts, -t)
				}
				t += scrape * rng.Int64N(width/scrape)
			default:
				ts = append(ts, t)
			}
		}
		return ts
	}
	all := map[string][]series.Sample{}
	for _, name := range downsampledAll {
		kind, native := name, slices.Contains(allNatives, name)
		if i := slices.Index([]byte(name), '_'); i >= 0 {
			kind = name[:i]
		}
		v := 1000.0
		for i, t := range times(kind) {
			switch {
			case kind == "steady" || kind == "midnight":
				v += 30
			case kind == "gauge", name == "flapping":
				v = float64(100 + rng.IntN(100))
			case kind == "state":
				v = float64(i / 7 % 2)
			case kind == "loop" && i%8 == 0, kind == "restarts" && rng.Int64N(3*width/scrape) == 0:
				v = float64(rng.IntN(3))
			default:
				v += float64(rng.IntN(20))
			}
			s := series.Sample{T: max(t, -t), V: v}
			if t < 0 {
				s.V = staleMarker
			}
			hasFloatMarker := name == "flapping_scraped" && t < 0
			if native && !hasFloatMarker {
				s.V, s.FH = 0, nativeOf(s.V, kind == "gauge")
			}
			all[name] = append(all[name], s)
		}
	}
	return all
}

func nativeOf(v float64, gauge bool) *histogram.FloatHistogram {
	if value.IsStaleNaN(v) {
		return &histogram.FloatHistogram{Sum: v}
	}
	h := &histogram.FloatHistogram{
		Count: 9 * v, Sum: 11 * v, PositiveSpans: []histogram.Span{{Length: 3}}, PositiveBuckets: []float64{5 * v, 3 * v, v},
	}
	if gauge {
		h.CounterResetHint = histogram.GaugeType
	}
	return h
}

// downsampledSeries encodes samples, and downsamples those before rawFrom unless width is 0. It cuts the chunks of
// histograms at random, as the storage may do inside a window.
func downsampledSeries(t *testing.T, rng *rand.Rand, samples map[string][]series.Sample, width int64) (all []chunk.Series) {
	t.Helper()
	for _, name := range downsampledAll {
		chunks, _ := chunksOf(t, samples[name], math.MinInt64)
		if width > 0 {
			n := slices.IndexFunc(append(samples[name], series.Sample{T: rawFrom}), func(s series.Sample) bool { return s.T >= rawFrom })
			old, _ := chunksOf(t, samples[name][:n], math.MinInt64)
			rest, _ := chunksOf(t, samples[name][n:], math.MinInt64)
			windows, err := chunk.Downsample(nil, old, width)
			require.NoError(t, err)
			chunks = nil
			for _, c := range windows {
				chunks = append(chunks, cutThinned(t, rng, c, width)...)
			}
			require.True(t, slices.ContainsFunc(chunks, chunk.Chunk.Downsampled), name)
			chunks = append(chunks, rest...)
			chunk.Sort(chunks)
		}
		ls := series.FromStrings("__name__", name, "job", "a", "instance", "b", "le", "+Inf")
		all = append(all, chunk.Series{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: chunks})
	}
	slices.SortFunc(all, func(a, b chunk.Series) int { return series.Compare(a.Fingerprint, a.Labels, b.Fingerprint, b.Labels) })
	return all
}

func cutThinned(t *testing.T, rng *rand.Rand, c chunk.Chunk, width int64) (pieces []chunk.Chunk) {
	t.Helper()
	if c.Enc != chunk.Thinned {
		return []chunk.Chunk{c}
	}
	at := c.MinT + rng.Int64N(c.MaxT-c.MinT+1)
	for _, gone := range []chunk.Interval{{MinT: at + 1, MaxT: math.MaxInt64}, {MinT: math.MinInt64, MaxT: at}} {
		piece, err := chunk.Without([]chunk.Chunk{c}, []chunk.Interval{gone})
		require.NoError(t, err)
		pieces = append(pieces, piece...)
	}
	for i := range pieces {
		pieces[i].WindowMinutes = uint16(width / 60_000)
	}
	return pieces
}

// unchangingStore selects downsampled chunks as the storage does, and reports no changes to the result cache.
type unchangingStore struct{ fixedStore }

func (s *unchangingStore) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	mint, maxt := sel.Mint, sel.Maxt
	sel.Mint, sel.Maxt = math.MinInt64, math.MaxInt64
	set, err := s.fixedStore.Select(ctx, sel)
	if err != nil {
		return nil, err
	}
	var found []chunk.Series
	for set.Next() {
		one := set.At()
		one.Chunks = slices.DeleteFunc(one.Chunks, func(c chunk.Chunk) bool {
			first, last := estimate.Extent(&c)
			return last < mint || first > maxt
		})
		if len(one.Chunks) > 0 {
			found = append(found, one)
		}
	}
	return queriertest.NewSeriesSet(found...), set.Close()
}

func (*unchangingStore) Changes(_ context.Context, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	now := changes.Stamp{Life: 1}
	if since != now {
		return now, []series.Span{series.Always()}, nil
	}
	return now, nil, nil
}
