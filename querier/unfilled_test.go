package querier_test

import (
	"cmp"
	"context"
	"math"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

func TestWarningsOfUnfilledTimes(t *testing.T) {
	noon := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	window := querier.Window{Start: noon, End: noon.Add(time.Hour), Step: time.Minute}
	hole := series.Span{Mint: noon.Add(10 * time.Minute).UnixMilli(), Maxt: noon.Add(20 * time.Minute).UnixMilli()}
	history := series.Span{Mint: math.MinInt64, Maxt: noon.UnixMilli()}
	const ofHole = "has yet to copy the other site's samples between 2026-01-02T12:10:00Z and 2026-01-02T12:20:00Z"

	db := openDB(t)
	write(t, db, []sample{{series.FromLabels(nil, labels.FromStrings("__name__", "m")), series.Sample{T: noon.UnixMilli(), V: 1}}})

	for name, tc := range map[string]struct {
		expr     string
		unfilled series.Span
		want     string
	}{
		"selector":              {"m", hole, ofHole},
		"two selectors":         {"sum(rate(m[5m])) / sum(m)", hole, ofHole},
		"no series":             {"absent(other)", hole, ofHole},
		"before the hole":       {"m offset 1h", hole, ""},
		"after the hole":        {"m offset -1h", hole, ""},
		"range across the hole": {"rate(m[1h] offset -1h)", hole, ofHole},
		"history":               {"m", history, "has yet to copy the other site's samples before 2026-01-02T12:00:00Z"},
		"unknown":               {"m", series.Always(), "does not know yet which samples it has to copy from the other site"},
	} {
		t.Run(name, func(t *testing.T) {
			var unfilled []series.Span
			engine, err := querier.New(db, querier.Options{CacheBytes: 1 << 20, Unfilled: func() []series.Span { return unfilled }})
			require.NoError(t, err)
			defer func() { require.NoError(t, engine.Close()) }()

			// The repeats may come from the cache. A user with a scope gets the same warning.
			expect := func(want string) {
				for _, ctx := range []context.Context{t.Context(), t.Context(), t.Context(), within(t, `{team!="other"}`)} {
					ctx = coverage.Begin(ctx, cmp.Or(coverage.PolicyOf(ctx), coverage.Query))
					result, err := engine.Range(ctx, tc.expr, window, querier.QueryOptions{})
					require.NoError(t, err)
					result.Close()

					if want == "" {
						require.Empty(t, coverage.Of(ctx).Annotations())
						continue
					}
					require.Len(t, coverage.Of(ctx).Annotations(), 1)
					require.EqualError(t, coverage.Of(ctx).Annotations()[0], "the answer may be incomplete: this site "+want)
				}
			}

			expect("")
			unfilled = []series.Span{tc.unfilled}
			expect(tc.want)
			unfilled = nil
			expect("")
		})
	}
}
