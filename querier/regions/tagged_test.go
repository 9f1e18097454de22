package regions

import (
	"context"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// TestTagged has series of which some have the label themselves.
func TestTagged(t *testing.T) {
	mem := &queriertest.Mem{}
	for i, ls := range []series.Labels{
		series.FromStrings("__name__", "a", "job", "x"),
		series.FromStrings("__name__", "a", "job", "y", "region", "old"),
		series.FromStrings("__name__", "a", "job", "y", "exported_region", "old"), // The same as the one before, once it leaves.
		series.FromStrings("__name__", "b", "exported_region", "older", "region", "old"),
	} {
		require.NoError(t, mem.Write(context.Background(), []queriertest.Sample{{Labels: ls, T: int64(i), V: 1}}))
		mem.AddExemplars(frame.ExemplarSeries{Labels: ls, Exemplars: []frame.Exemplar{{T: int64(i)}}})
	}
	n, ctx := tagged{leaf.New(mem), Tag{"region", "sh"}, func(string) {}}, context.Background()
	selector := func(ms ...string) series.Selector {
		sel := series.Selector{Maxt: 10}
		for i := 0; i < len(ms); i += 2 {
			sel.Matchers = append(sel.Matchers, labels.MustNewMatcher(labels.MatchEqual, ms[i], ms[i+1]))
		}
		return sel
	}
	for name, tc := range map[string]struct {
		sel       series.Selector
		series    int
		samples   int
		exemplars int
		names     []string
		jobs      []string
		own       []string // values of exported_region
	}{
		"all": {
			selector(), 3, 4, 4, []string{"__name__", "exported_exported_region", "exported_region", "job", "region"}, []string{"x", "y"}, []string{"old", "older"},
		},
		"of another region": {selector("region", "bj"), 0, 0, 0, nil, nil, nil},
		"without own label": {selector("region", "sh", "job", "x"), 1, 1, 1, []string{"__name__", "job", "region"}, []string{"x"}, nil},
		"with own label":    {selector("exported_region", "old"), 1, 2, 2, []string{"__name__", "exported_region", "job", "region"}, []string{"y"}, []string{"old"}},
		"with two":          {selector("exported_exported_region", "old"), 1, 1, 1, []string{"__name__", "exported_exported_region", "exported_region", "region"}, nil, []string{"older"}},
	} {
		t.Run(name, func(t *testing.T) {
			set, err := n.Select(ctx, tc.sel)
			require.NoError(t, err)
			count, samples := 0, 0
			for ; set.Next(); count++ {
				require.Equal(t, "sh", string(set.At().Labels.Get("region")))
				for _, c := range set.At().Chunks {
					samples += c.Samples
				}
			}
			require.NoError(t, set.Err())
			require.NoError(t, set.Close())
			require.Equal(t, []int{tc.series, tc.samples}, []int{count, samples})

			same := func(want []string) func([]string, error) {
				return func(got []string, err error) {
					t.Helper()
					require.NoError(t, err)
					require.ElementsMatch(t, want, got)
				}
			}
			same(tc.names)(n.LabelNames(ctx, tc.sel))
			same(tc.jobs)(n.LabelValues(ctx, "job", tc.sel))
			same(tc.own)(n.LabelValues(ctx, "exported_region", tc.sel))
			var regions []string
			if tc.series > 0 {
				regions = []string{"sh"}
			}
			same(regions)(n.LabelValues(ctx, "region", tc.sel))

			found, err := n.Exemplars(ctx, tc.sel, tc.sel.Matchers)
			require.NoError(t, err)
			require.Len(t, found, tc.exemplars)
			counts, err := n.Cardinality(ctx, tc.sel)
			require.NoError(t, err)
			require.Equal(t, uint64(tc.series), counts.Series)
		})
	}
}
