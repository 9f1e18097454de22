package querier_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// With delayed name removal, folded days answer as without it, wherever a function of a range stands.
func TestFoldedWithDelayedNames(t *testing.T) {
	raw, folded := &fixedStore{}, &fixedStore{}
	rng := rand.New(rand.NewPCG(1, 5))
	add := func(name string, i int, samples []series.Sample) {
		old, windows := chunksOf(t, samples, foldedTo)
		require.NotEqual(t, old, windows)
		ls := series.FromStrings("__name__", name, "i", fmt.Sprint(i))
		raw.series = append(raw.series, chunk.Series{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: old})
		folded.series = append(folded.series, chunk.Series{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: windows})
	}
	for i := range 4 {
		var as, bs, natives []series.Sample
		native := newNative(rng, "natives")
		for native.gauge {
			native = newNative(rng, "natives")
		}
		for at, v := int64(7_000), 0.0; at < 3_600_000; at += 15_000 {
			v += float64(rng.IntN(100))
			as, bs = append(as, series.Sample{T: at, V: v}), append(bs, series.Sample{T: at, V: 2*v + 1})
			s := series.Sample{T: at, FH: native.next(rng)}
			for s.Stale() {
				s.FH = native.next(rng)
			}
			natives = append(natives, s)
		}
		add("a_total", i, as)
		add("b_total", i, bs)
		add("native", i, natives)
	}
	for _, s := range []*fixedStore{raw, folded} {
		slices.SortFunc(s.series, func(a, b chunk.Series) int {
			return series.Compare(a.Fingerprint, a.Labels, b.Fingerprint, b.Labels)
		})
	}
	h := halfDownsampled{differential: &differential{t: t}}
	var err error
	h.raw, err = querier.New(raw, querier.Options{})
	require.NoError(t, err)
	h.folded, err = querier.New(folded, querier.Options{Features: []string{"promql-delayed-name-removal"}})
	require.NoError(t, err)
	for _, expr := range []string{
		"rate(a_total[5m])", "-increase(a_total[10m]) * 2", "sum(rate(a_total[5m]))", "topk(2, rate(a_total[5m]))",
		"rate(a_total[5m]) / rate(b_total[5m])", `rate(a_total{i="1"}[5m]) or rate(b_total[5m])`, "sum(rate(a_total[5m]) / rate(b_total[5m]))",
		"max_over_time(rate(a_total[5m])[10m:5m])", "label_replace(max_over_time(a_total[5m]), \"j\", \"$1\", \"i\", \"(.*)\")",
		"a_total", "last_over_time(a_total[5m])",
		"rate(native[5m])", "sum(rate(native[5m]))", "histogram_quantile(0.9, sum(rate(native[5m])))",
	} {
		want, got := h.ask(expr, 2*fiveMinutes, 3_600_000, fiveMinutes)
		require.NotEmpty(t, matrix(want.Value), expr)
		require.Empty(t, difference(want.Value, got.Value), expr)
		require.Equal(t, notes(want, expr), notes(got, expr), expr)
	}
}
