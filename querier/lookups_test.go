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
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

func TestNewestRaw(t *testing.T) {
	const minute, day = 60_000, 86_400_000
	store := &queriertest.Mem{}
	for name, times := range map[string][]int64{"a": {day, 2 * day, 9 * day}, "b": {day, 2*day + 5*minute}} {
		for _, at := range times {
			ls := series.FromStrings("__name__", name)
			require.NoError(t, store.Write(t.Context(), []queriertest.Sample{{Labels: ls, T: at}}))
		}
	}
	e, err := querier.New(store, querier.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, e.Close()) }()
	for _, c := range []struct{ mint, maxt, want int64 }{
		{0, 9 * day, 9 * day},
		{0, 9*day - 1, 2*day + 5*minute},
		{2 * day, 2*day + minute, 2 * day},
		{3 * day, 8 * day, 0},
		{9 * day, day, 0},
	} {
		got, ok, err := e.Shards().Newest(t.Context(), c.mint, c.maxt)
		require.NoError(t, err)
		require.Equal(t, c.want != 0, ok, c)
		require.Equal(t, c.want, got, c)
	}
}

// Steps that were cached before the samples went missing must not hide that.
func TestReadsNeedAPolicyToLackSamples(t *testing.T) {
	var missing []coverage.Missing
	engine, err := querier.New(openDB(t), querier.Options{CacheBytes: 1 << 20, Missing: func() []coverage.Missing { return missing }})
	require.NoError(t, err)
	defer func() { require.NoError(t, engine.Close()) }()

	query := func(policy coverage.Policy) (coverage.Coverage, error) {
		window := querier.Window{Start: time.Unix(0, 0), End: time.Unix(3600, 0), Step: time.Minute}
		res, err := engine.Range(t.Context(), "sum(m)", window, querier.QueryOptions{Policy: policy})
		if err != nil {
			return coverage.Coverage{}, err
		}
		defer res.Close()
		return res.Coverage, nil
	}
	const noPolicy, repeats = 0, 3

	for _, cause := range coverage.Causes() {
		missing = nil
		for range repeats {
			covered, err := query(noPolicy)
			require.NoError(t, err)
			require.True(t, covered.Complete(), cause)
		}

		missing = []coverage.Missing{{Cause: cause, Mint: 60_000, Maxt: 120_000}}
		for range repeats {
			covered, err := query(coverage.PartialQuery)
			require.NoError(t, err)
			require.Equal(t, missing, covered.Missing)
		}

		_, err := query(noPolicy)
		require.Equal(t, querier.Unavailable, querier.KindOf(err), cause)
		_, _, err = engine.Newest(t.Context(), 0, 60_000, nil)
		require.Equal(t, querier.Unavailable, querier.KindOf(err), cause)
	}
}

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
