package querier_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Histograms that are gauges fall all the time, and of folded days only some are left. So what counts falls has no value there.
func TestFoldedGaugeHistograms(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 6))
	n := newNative(rng, "natives")
	for !n.gauge {
		n = newNative(rng, "natives")
	}
	var samples []series.Sample
	for at := int64(7_000); at < 3_600_000; at += 15_000 {
		s := series.Sample{T: at, FH: n.next(rng)}
		for s.Stale() {
			s.FH = n.next(rng)
		}
		samples = append(samples, s)
	}
	raw, folded := chunksOf(t, samples, foldedTo)
	require.Equal(t, chunk.Thinned, folded[0].Enc)
	h := halfDownsampled{differential: &differential{t: t}}
	for to, chunks := range map[**querier.Engine][]chunk.Chunk{&h.raw: raw, &h.folded: folded} {
		ls := series.FromStrings("__name__", "native")
		var err error
		*to, err = querier.New(&fixedStore{series: []chunk.Series{{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: chunks}}}, querier.Options{})
		require.NoError(t, err)
	}
	for expr, known := range map[string]bool{
		"rate(native[10m])": false, "increase(native[5m])": false, "irate(native[5m])": false, "resets(native[5m])": false,
		"delta(native[10m])": true, "native": true, "last_over_time(native[5m])": true,
	} {
		want, got := h.ask(expr, 2*fiveMinutes, 3_600_000, fiveMinutes)
		if known {
			require.Empty(t, difference(want.Value, got.Value), expr)
			continue
		}
		require.Contains(t, strings.Join(notes(got, expr), "\n"), "cannot be computed from them for all series", expr)
		for _, s := range matrix(got.Value) {
			require.NotEmpty(t, len(s.Floats)+len(s.Histograms))
			for _, p := range s.Histograms {
				require.Greater(t, p.T, int64(foldedTo), expr)
			}
			for _, p := range s.Floats {
				require.Greater(t, p.T, int64(foldedTo), expr)
			}
		}
	}
}
