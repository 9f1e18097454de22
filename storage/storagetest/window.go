package storagetest

import (
	"math"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// window returns the first and the last millisecond of the window that has t. A window has its end and not its start, except that
// midnight is a window of its own.
func window(t, width int64) (from, to int64) {
	if t%day == 0 {
		return t, t
	}
	from = (t-1)/width*width + 1
	if to = from + width - 1; to%day == 0 {
		to--
	}
	return from, to
}

// summary is what a window must say of its samples.
type summary struct {
	First, Last             series.Sample
	Least, Most, Sum, Level float64 // Level is the sum of absolute values, for the error of Sum.
	Count, Changes, Resets  int
	Drops                   []float64
	Mark                    int64 // The stale marker that ends the window.
}

func summarize(all []series.Sample) summary {
	s := summary{Least: math.NaN(), Most: math.NaN()}
	for _, x := range all {
		if x.Stale() {
			s.Mark = x.T
			continue
		}
		if s.Mark = 0; s.Count == 0 {
			s.First = x
		} else if v, before := x.V, s.Last.V; v != before && !(math.IsNaN(v) && math.IsNaN(before)) {
			s.Changes++
			if v < before {
				s.Resets++
				s.Drops = append(s.Drops, before)
			}
		}
		if !(x.V >= s.Least) && !math.IsNaN(x.V) {
			s.Least = x.V
		}
		if !(x.V <= s.Most) && !math.IsNaN(x.V) {
			s.Most = x.V
		}
		s.Last = x
		s.Count++
		s.Sum += x.V
		s.Level += math.Abs(x.V)
	}
	return s
}

func summarizeAll(lists [][]series.Sample) (all []summary) {
	for _, l := range lists {
		all = append(all, summarize(l))
	}
	return all
}

// equal reports whether another summary, of a window, says the same. It may lack the drops.
func (s summary) equal(got summary) bool {
	same := func(a, b float64) bool { return a == b || math.IsNaN(a) && math.IsNaN(b) }
	if s.Mark != got.Mark || s.Count != got.Count {
		return false
	}
	return s.Count == 0 || s.First.T == got.First.T && s.Last.T == got.Last.T &&
		series.CompareValues(s.First, got.First) == 0 && series.CompareValues(s.Last, got.Last) == 0 &&
		same(s.Least, got.Least) && same(s.Most, got.Most) && s.Changes == got.Changes && s.Resets == got.Resets &&
		(len(got.Drops) == 0 || slices.Equal(s.Drops, got.Drops)) &&
		(same(s.Sum, got.Sum) || math.Abs(s.Sum-got.Sum) <= 1e-12*s.Level)
}

// summaries returns the windows of a width that chunks of folded days have, by their start.
func summaries(t *testing.T, chunks []chunk.Chunk, width int64) map[int64]summary {
	t.Helper()
	chunks, err := chunk.Settle(chunks)
	require.NoError(t, err)
	chunks, err = chunk.Compact(nil, chunks)
	require.NoError(t, err)
	chunks, err = chunk.Downsample(nil, chunks, width)
	require.NoError(t, err)
	out, kept := map[int64]summary{}, map[int64][]series.Sample{}
	for _, c := range chunks {
		if c.Enc != chunk.Windows { // There are so few that windows would not be smaller.
			for _, x := range read(t, []chunk.Chunk{c}, c.MinT, c.MaxT) {
				from, _ := window(x.T, width)
				kept[from] = append(kept[from], x)
			}
			continue
		}
		ws, err := chunk.AppendWindows(nil, c)
		require.NoError(t, err)
		for _, w := range ws {
			from, to := window(w.FirstT, width)
			require.LessOrEqual(t, w.LastT, to)
			s := out[from]
			if w.Count == 0 {
				s.Mark = w.LastT
			} else {
				require.Zero(t, s, "two windows from %s", at(from))
				s = summary{
					First: series.Sample{T: w.FirstT, V: w.First}, Last: series.Sample{T: w.LastT, V: w.Last},
					Least: w.Least, Most: w.Most, Sum: w.Sum, Count: int(w.Count), Changes: int(w.Changes), Resets: int(w.Resets), Drops: w.Drops,
				}
			}
			out[from] = s
		}
	}
	for from, all := range kept {
		require.NotContains(t, out, from)
		out[from] = summarize(all)
	}
	return out
}

// joins returns what a window may be made of if more samples come for it: of all, where the store still has them, else of those from
// one side if they lie among each other. Then the side with more samples counts. Hours may have been joined as windows of 5 minutes.
func joins(held, late []series.Sample, width int64) [][]series.Sample {
	all := [][]series.Sample{union(held, late)}
	if len(held) == 0 || len(late) == 0 {
		return all
	}
	all = append(all, larger(held, late))
	if width == fiveMinute {
		return all
	}
	var narrow []series.Sample
	for _, x := range all[0] {
		from, to := window(x.T, fiveMinute)
		within := func(x series.Sample) bool { return from <= x.T && x.T <= to }
		if n := len(narrow); n == 0 || narrow[n-1].T < from {
			narrow = append(narrow, larger(filter(held, within), filter(late, within))...)
		}
	}
	return append(all, narrow)
}

func larger(held, late []series.Sample) []series.Sample {
	a, aMark := cutMark(held)
	b, bMark := cutMark(late)
	var best []series.Sample
	switch {
	case len(a) == 0 || len(b) == 0 || a[len(a)-1].T < b[0].T || b[len(b)-1].T < a[0].T:
		best = union(a, b)
	case len(b) > len(a) || len(b) == len(a) && b[0].T < a[0].T:
		best = b
	default:
		best = a
	}
	if mark := max(aMark, bMark); mark > 0 && (len(best) == 0 || mark > best[len(best)-1].T) {
		best = append(slices.Clip(best), series.Sample{T: mark, V: oddValues[7]})
	}
	return best
}

// cutMark returns the samples without stale markers, and the time of a marker after all others.
func cutMark(all []series.Sample) ([]series.Sample, int64) {
	return filter(all, func(x series.Sample) bool { return !x.Stale() }), summarize(all).Mark
}

func filter(all []series.Sample, keep func(series.Sample) bool) (out []series.Sample) {
	for _, x := range all {
		if keep(x) {
			out = append(out, x)
		}
	}
	return out
}

// union returns the samples of both, sorted by time.
func union(a, b []series.Sample) []series.Sample {
	all := samples{}
	for _, x := range slices.Concat(a, b) {
		if old, ok := all[x.T]; ok {
			x = series.Resolve(old, x)
		}
		all[x.T] = x
	}
	return all.in(math.MinInt64, math.MaxInt64)
}

// isReset reports whether a counter was reset between two histograms.
func isReset(before, x series.Sample) bool {
	float := func(s series.Sample) *histogram.FloatHistogram {
		if s.H != nil {
			return s.H.ToFloat(nil)
		}
		return s.FH.Copy()
	}
	if before.Stale() || x.Stale() {
		return false
	}
	a, b := float(before), float(x)
	if b.CounterResetHint == histogram.GaugeType {
		return false
	}
	b.CounterResetHint = histogram.UnknownCounterReset
	return b.DetectReset(a)
}
