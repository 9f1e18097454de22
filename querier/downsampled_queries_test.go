package querier_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// fiveMinutes is the width of the windows. Samples up to foldedTo are folded. Both are in milliseconds.
const (
	fiveMinutes = 300_000
	foldedTo    = 7 * fiveMinutes
)

// halfDownsampled has two engines over the same series. One has all samples, the other one has windows in place of the older samples.
type halfDownsampled struct {
	*differential
	raw, folded *querier.Engine
	even        map[string]bool   // series with a constant interval between samples
	results     []*querier.Result // of the last call of ask
}

func newHalfDownsampled(t *testing.T, seed uint64) *halfDownsampled {
	t.Helper()
	d := &differential{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 2))}
	raw, folded, even := &fixedStore{}, &fixedStore{}, map[string]bool{}
	for i := range 40 {
		metric := []string{"req_total", "gauge"}[i%2]
		samples := slices.DeleteFunc(randomSamples(d.rng, metric), func(s series.Sample) bool { return math.Abs(s.V) > 1e300 })
		for i := range samples {
			samples[i].ST = 0
		}
		old, windows := chunksOf(t, samples, foldedTo)
		if len(windows) == 0 || metric == "req_total" && !knowsDrops(t, windows) {
			continue
		}
		group := string(rune('a' + d.rng.IntN(3)))
		ls := series.FromStrings("__name__", metric, "i", fmt.Sprint(i), "g", group)
		even[fmt.Sprintf(`{g="%s", i="%d"}`, group, i)] = isEven(samples)
		raw.series = append(raw.series, chunk.Series{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: old})
		folded.series = append(folded.series, chunk.Series{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: windows})
	}
	h := &halfDownsampled{differential: d, even: even}
	for to, store := range map[**querier.Engine]*fixedStore{&h.raw: raw, &h.folded: folded} {
		slices.SortFunc(store.series, func(a, b chunk.Series) int {
			return series.Compare(a.Fingerprint, a.Labels, b.Fingerprint, b.Labels)
		})
		var err error
		*to, err = querier.New(store, querier.Options{LookbackDelta: 5 * time.Minute})
		require.NoError(t, err)
	}
	return h
}

func isEven(samples []series.Sample) bool {
	for i := 2; i < len(samples); i++ {
		if samples[i].T-samples[i-1].T != samples[1].T-samples[0].T {
			return false
		}
	}
	return true
}

// chunksOf encodes samples twice: all of them as samples, and with those up to a time folded to windows.
func chunksOf(t *testing.T, samples []series.Sample, upTo int64) (raw, folded []chunk.Chunk) {
	t.Helper()
	var old, rest chunk.Builder
	for _, s := range samples {
		b := &old
		if s.T > upTo {
			b = &rest
		}
		require.NoError(t, b.Append(s))
	}
	before, after := old.Close(nil), rest.Close(nil)
	windows, err := chunk.Downsample(nil, before, fiveMinutes)
	require.NoError(t, err)
	for i := range windows {
		if windows[i].Enc == chunk.Thinned {
			windows[i].WindowMinutes = 5 // as the storage sets it
		}
	}
	return append(before, after...), append(windows, after...)
}

// knowsDrops reports whether all windows have the values before counter resets.
func knowsDrops(t *testing.T, chunks []chunk.Chunk) bool {
	t.Helper()
	for _, c := range chunks {
		if c.Enc == chunk.Windows {
			ws, err := chunk.AppendWindows(nil, c)
			require.NoError(t, err)
			if slices.ContainsFunc(ws, func(w chunk.Window) bool { return !w.HasDrops() }) {
				return false
			}
		}
	}
	return true
}

// ask runs a range query on both engines. It closes the results of the call before.
func (h *halfDownsampled) ask(expr string, start, end, step int64) (raw, folded *querier.Result) {
	h.t.Helper()
	if h.results == nil {
		h.t.Cleanup(h.close)
	}
	h.close()
	for _, e := range []*querier.Engine{h.raw, h.folded} {
		r, err := e.Range(context.Background(), expr, querier.Window{
			Start: time.UnixMilli(start), End: time.UnixMilli(end), Step: time.Duration(step) * time.Millisecond,
		}, querier.QueryOptions{})
		require.NoError(h.t, err, expr)
		h.results = append(h.results, r)
	}
	return h.results[0], h.results[1]
}

func (h *halfDownsampled) close() {
	for _, r := range h.results {
		r.Close()
	}
	h.results = h.results[:0]
}

// Queries over whole windows give the same results as over all samples, also across the border between windows and samples.
func TestFoldedDifferential(t *testing.T) {
	testenv.NoRace(t)
	queries := 0
	for seed := range dataSets(t, *differentialTime/2, func() {}) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := newHalfDownsampled(t, seed)
			for range 100 {
				queries++
				metric := h.pick("req_total", "gauge")
				functions := []string{
					"delta", "changes", "resets", "first_over_time", "last_over_time", "count_over_time", "present_over_time",
					"sum_over_time", "avg_over_time", "min_over_time", "max_over_time",
				}
				if metric == "req_total" {
					functions = append(functions, "rate", "rate", "rate", "increase")
				}
				function := h.pick(functions...)
				expr := fmt.Sprintf("%s(%s[%s]%s)", function, metric, h.pick("5m", "10m", "15m", "35m", "1h"), h.pick("", "", " offset 5m", " offset -10m"))
				if h.rng.IntN(2) == 0 {
					expr = fmt.Sprintf(h.pick("sum(%s)", "avg by (g) (%s)", "max(%s)", "count by (g) (%s)", "quantile(0.5, %s)", "abs(%s)", "(%s) / 2"), expr)
				}
				step := (1 + h.rng.Int64N(3)) * fiveMinutes
				start := h.rng.Int64N(8) * fiveMinutes
				raw, folded := h.ask(expr, start, start+h.rng.Int64N(12)*step, step)
				where := fmt.Sprintf("seed %d: %s from %d step %d", seed, expr, start, step)
				if !nearly(raw.Value, folded.Value) {
					require.Fail(t, "not equal", "%s\nsamples: %s\nwindows: %s", where, raw.Value, folded.Value)
				}
				require.Equal(t, notes(raw, expr), notes(folded, expr), where)
			}
		})
	}
	t.Logf("%d queries", queries)
}

// nearly reports whether two results are equal to 12 digits. Values are about a thousand, but their sums can be near zero, so it also
// accepts a small absolute difference.
func nearly(a, b parser.Value) bool {
	return slices.EqualFunc(matrix(a), matrix(b), func(x, y promql.Series) bool {
		return x.Metric.Hash() == y.Metric.Hash() && slices.EqualFunc(x.Floats, y.Floats, func(p, q promql.FPoint) bool {
			return p.T == q.T && (close(p.F, q.F) || math.Abs(p.F-q.F) < 1e-9)
		})
	})
}

// valuesOf returns the values of a result by series and time.
func valuesOf(v parser.Value) map[string]map[int64]float64 {
	all := map[string]map[int64]float64{}
	for _, s := range matrix(v) {
		of := map[int64]float64{}
		for _, p := range s.Floats {
			of[p.T] = p.F
		}
		all[s.Metric.String()] = of
	}
	return all
}

// Queries over parts of windows use each window that the range overlaps, so that no peak is lost.
func TestFoldedEstimates(t *testing.T) {
	testenv.NoRace(t)
	estimated := 0
	for seed := uint64(1); seed <= 12; seed++ {
		h := newHalfDownsampled(t, seed)
		for range 20 {
			window := 2*fiveMinutes + h.rng.Int64N(6*fiveMinutes)
			start, step := h.rng.Int64N(foldedTo), 1+h.rng.Int64N(fiveMinutes)
			end := min(start+10*step, foldedTo)
			in := func(function string) string { return fmt.Sprintf("%s(req_total[%dms])", function, window) }
			compare := func(expr string, right func(raw, folded float64) bool) *querier.Result {
				raw, folded := h.ask(expr, start, end, step)
				want, got := valuesOf(raw.Value), valuesOf(folded.Value)
				for name, values := range want {
					if !h.even[name] {
						continue
					}
					for at, v := range values {
						f, ok := got[name][at]
						require.True(t, ok, "seed %d: %s of %s has no value at %d", seed, expr, name, at)
						if !math.IsNaN(v) {
							require.True(t, right(v, f), "seed %d: %s of %s at %d: %v of windows, %v of samples", seed, expr, name, at, f, v)
						}
					}
				}
				return folded
			}
			compare(in("max_over_time"), func(raw, folded float64) bool { return folded >= raw })
			compare(in("min_over_time"), func(raw, folded float64) bool { return folded <= raw })
			r := compare(in("count_over_time"), func(raw, folded float64) bool { return math.Abs(raw-folded) <= 3 })
			if said := notes(r, in("count_over_time")); len(said) > 0 {
				require.Contains(t, said[0], "PromQL info: old samples are downsampled to windows of 5m")
				estimated++
			}
		}
	}
	require.Greater(t, estimated, 100)
}

// Functions that cannot be computed from windows return no value for folded days, and a warning.
func TestFoldedUnknown(t *testing.T) {
	h := newHalfDownsampled(t, 1)
	expr := "stddev_over_time(req_total[5m])"
	raw, folded := h.ask(expr, 0, 3_600_000, fiveMinutes)
	want, got := valuesOf(raw.Value), valuesOf(folded.Value)
	for name, values := range want {
		for at := range values {
			if at > foldedTo+fiveMinutes {
				require.InDelta(t, values[at], got[name][at], 0)
			}
		}
	}
	said := notes(folded, expr)
	require.Len(t, said, 1)
	require.Contains(t, said[0], "PromQL warning: old samples are downsampled, and stddev_over_time cannot be computed")
}

// Selectors return the samples that are kept: the first and the last one of each window.
func TestFoldedSamples(t *testing.T) {
	h := newHalfDownsampled(t, 3)
	at := time.UnixMilli(3_600_000)
	var results [2]map[string]map[int64]float64
	for i, e := range []*querier.Engine{h.raw, h.folded} {
		r, err := e.Instant(context.Background(), "gauge[1h]", at, querier.QueryOptions{})
		require.NoError(t, err)
		defer r.Close()
		results[i] = valuesOf(r.Value)
	}
	require.Len(t, results[1], len(results[0]))
	left := 0
	for name, values := range results[1] {
		require.LessOrEqual(t, len(values), len(results[0][name]))
		for at, v := range values {
			if w := results[0][name][at]; !math.IsNaN(w) {
				require.Equal(t, w, v, "%s at %d", name, at)
			}
			left++
		}
	}
	require.Positive(t, left)

	raw, folded := h.ask("gauge", fiveMinutes, 3_600_000, fiveMinutes)
	require.True(t, nearly(raw.Value, folded.Value), "at the end of a window its last sample is the current one")
}

// A query that only Prometheus' engine can run gets an info if it needs the dropped samples, and a warning if they cannot be estimated.
func TestFoldedForTheEngine(t *testing.T) {
	store := &fixedStore{}
	old, folded := chunksOf(t, randomSamples(rand.New(rand.NewPCG(5, 5)), "gauge"), foldedTo)
	require.NotEqual(t, old, folded)
	ls := series.FromStrings("__name__", "gauge")
	store.series = []chunk.Series{{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: folded}}
	e, err := querier.New(store, querier.Options{Plain: true})
	require.NoError(t, err)
	for expr, note := range map[string]string{
		"delta(gauge[10m])": "values of delta are estimates", "sum(avg_over_time(gauge[10m]))": "values of avg_over_time are estimates",
		"deriv(gauge[10m])": "values of deriv are estimates", "stddev_over_time(gauge[10m])": "values are missing",
		"gauge[10m]": "only the first and the last sample", "gauge": "", "absent_over_time(gauge[10m])": "",
	} {
		r, err := e.Instant(context.Background(), expr, time.UnixMilli(foldedTo), querier.QueryOptions{})
		require.NoError(t, err)
		if said := notes(r, expr); note == "" {
			require.Empty(t, said, expr)
		} else {
			require.Len(t, said, 1, expr)
			require.Contains(t, said[0], note)
		}
		r.Close()
	}
}

// Grafana's $__rate_interval is the step plus the scrape interval. So the range begins before the last sample of the previous window.
// That sample is kept, and the result is exact.
func TestFoldedRateInterval(t *testing.T) {
	const interval = 15_000
	for phase := int64(1); phase < interval; phase += 997 {
		var samples []series.Sample
		rng := rand.New(rand.NewPCG(uint64(phase), 1))
		for at, v := phase, 0.0; at < 3_600_000; at += interval {
			if v += float64(rng.IntN(100)) / 10; rng.IntN(100) == 0 {
				v = 0
			}
			samples = append(samples, series.Sample{T: at, V: v})
		}
		raw, folded := chunksOf(t, samples, foldedTo)
		ls := series.FromStrings("__name__", "a_total")
		var values [2]parser.Value
		for i, chunks := range [][]chunk.Chunk{raw, folded} {
			e, err := querier.New(&fixedStore{series: []chunk.Series{{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: chunks}}}, querier.Options{})
			require.NoError(t, err)
			r, err := e.Range(context.Background(), "rate(a_total[5m15s])", querier.Window{
				Start: time.UnixMilli(0), End: time.UnixMilli(3_600_000), Step: 5 * time.Minute,
			}, querier.QueryOptions{})
			require.NoError(t, err)
			defer r.Close()
			require.Empty(t, notes(r, ""))
			values[i] = r.Value
		}
		require.Empty(t, difference(values[0], values[1]), "phase %d", phase)
	}
}

// Rates of native histograms over whole windows are exact. Functions that need all histograms return no value.
func TestFoldedHistograms(t *testing.T) {
	for seed := uint64(1); seed <= 10; seed++ {
		rng := rand.New(rand.NewPCG(seed, 3))
		n := newNative(rng, "natives")
		if n.gauge { // The rate of a gauge has no meaning.
			continue
		}
		var samples []series.Sample
		for at := int64(7_000); at < 3_600_000; at += 15_000 {
			s := series.Sample{T: at, FH: n.next(rng)}
			for s.Stale() { // Rates are estimates where a sample is missing.
				s.FH = n.next(rng)
			}
			samples = append(samples, s)
		}
		raw, folded := chunksOf(t, samples, foldedTo)
		require.Equal(t, chunk.Thinned, folded[0].Enc)
		ls := series.FromStrings("__name__", "native")
		var engines [2]*querier.Engine
		for i, chunks := range [][]chunk.Chunk{raw, folded} {
			e, err := querier.New(&fixedStore{series: []chunk.Series{{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: chunks}}}, querier.Options{})
			require.NoError(t, err)
			engines[i] = e
		}
		ask := func(expr string) (raw, folded *querier.Result) {
			h := halfDownsampled{differential: &differential{t: t}, raw: engines[0], folded: engines[1]}
			return h.ask(expr, 2*fiveMinutes, 3_600_000, fiveMinutes) // Rates are estimates where a series begins.
		}
		for _, expr := range []string{"rate(native[10m])", "histogram_quantile(0.9, sum(increase(native[5m])))", "histogram_sum(last_over_time(native[5m]))", "histogram_count(native)"} {
			raw, folded := ask(expr)
			require.Empty(t, difference(raw.Value, folded.Value), "seed %d: %s", seed, expr)
		}
		_, folds := ask("sum_over_time(native[10m])")
		require.Contains(t, notes(folds, "")[0], "sum_over_time cannot be computed")
		for _, p := range matrix(folds.Value)[0].Histograms {
			require.Greater(t, p.T, int64(foldedTo))
		}
	}
}

// Queries at steps of days give the same results from windows of a day as from all samples.
func TestFoldedDays(t *testing.T) {
	const day = 24 * 3_600_000
	rng := rand.New(rand.NewPCG(1, 4))
	var raw, folded []chunk.Chunk
	v := 0.0
	for n := range int64(6) {
		var samples []series.Sample
		for at := n * day; at < (n+1)*day; at += 60_000 {
			if v += float64(rng.IntN(100)) / 10; rng.IntN(1000) == 0 {
				v = 0
			}
			samples = append(samples, series.Sample{T: at, V: v})
		}
		old, _ := chunksOf(t, samples, math.MaxInt64)
		raw = append(raw, old...)
		if n < 4 {
			windows, err := chunk.Downsample(nil, old, day)
			require.NoError(t, err)
			old = windows
		}
		folded = append(folded, old...)
	}
	ls := series.FromStrings("__name__", "a_total")
	for _, expr := range []string{
		"rate(a_total[1d])", "increase(a_total[1d1m])", "sum_over_time(a_total[2d])", "resets(a_total[1d])", "max_over_time(a_total[1d])",
	} {
		var values [2]parser.Value
		for i, chunks := range [][]chunk.Chunk{raw, folded} {
			store := &dayStore{series: []chunk.Series{{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: chunks}}}
			e, err := querier.New(store, querier.Options{})
			require.NoError(t, err)
			r, err := e.Range(context.Background(), expr, querier.Window{Start: time.UnixMilli(day), End: time.UnixMilli(6 * day), Step: 24 * time.Hour}, querier.QueryOptions{})
			require.NoError(t, err)
			defer r.Close()
			require.Equal(t, 1, store.days, expr)
			require.Empty(t, notes(r, ""), expr)
			values[i] = r.Value
			for _, other := range []string{"rate(a_total[12h])", "irate(a_total[1d])", "a_total", "stddev_over_time(a_total[1d])"} {
				r, err := e.Range(context.Background(), other, querier.Window{Start: time.UnixMilli(day), End: time.UnixMilli(6 * day), Step: 24 * time.Hour}, querier.QueryOptions{})
				require.NoError(t, err)
				r.Close()
			}
			r, err = e.Range(context.Background(), expr, querier.Window{Start: time.UnixMilli(day), End: time.UnixMilli(6 * day), Step: 12 * time.Hour}, querier.QueryOptions{})
			require.NoError(t, err)
			r.Close()
			require.Equal(t, 1, store.days, "others need more")
		}
		require.True(t, nearly(values[0], values[1]), "%s: %s of samples, %s of windows", expr, values[0], values[1])
	}
}

// dayStore counts the selections that accept windows of a day.
type dayStore struct {
	fixedStore
	days int
}

func (s *dayStore) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	if sel.Days {
		s.days++
	}
	return s.fixedStore.Select(ctx, sel)
}
