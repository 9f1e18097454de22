package regions

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/scope"
)

// TestScope reads three of the ten series of each metric in each region. The other regions get no user, only matchers.
func TestScope(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		own := scope.New(labels.EmptyLabels(), []*labels.Matcher{labels.MustNewMatcher(labels.MatchRegexp, "i", "[0-2]")})
		ctx := scope.WithUser(w.t.Context(), &scope.User{Name: "user", Scope: own})
		ask := func() *Request {
			q := w.ask(All, true)
			require.NoError(t, q.Admit(own))
			return q
		}
		value := func(q *Request, expr string) float64 {
			res, err := q.Instant(ctx, expr, now(), querier.QueryOptions{})
			require.NoError(t, err)
			defer res.Close()
			return res.Value.(promql.Vector)[0].F
		}
		for expr, want := range map[string]float64{
			"count(up)": 9, "count(up or up)": 9, "max(count by (region) (up))": 3, `count(up{region="a"})`: 3, `count(up{region=~"b|c"})`: 6,
			"sum(sum without (i) (up))": 9, "sum(up / up)": 9, "sum(max_over_time(up[1m:1s]))": 9,
		} {
			require.Equal(t, want, value(ask(), expr), expr)
		}
		q, err := ask().Queryable().Querier(0, now().UnixMilli())
		require.NoError(t, err)
		values, _, err := q.LabelValues(ctx, "i", nil)
		require.NoError(t, err)
		require.Equal(t, []string{"0", "1", "2"}, values)
		require.NoError(t, q.Close())
		counts, err := ask().Cardinality(ctx, querier.Counted{Ranking: 10})
		require.NoError(t, err)
		require.EqualValues(t, 18, counts.Series)

		w.net.Kill("c")
		incomplete := ask()
		require.Equal(t, 6.0, value(incomplete, "count(up)"))
		require.Equal(t, "[the answer is not complete: region c is left out]", fmt.Sprint(incomplete.Warnings()))

		for _, name := range []string{"region", "exported_region"} {
			require.ErrorContains(t, w.ask(All, true).Admit(scope.New(labels.FromStrings(name, "a"), nil)), "query each region directly")
		}
		response := httptest.NewRecorder()
		w.regions["a"].ServeHTTP(response, httptest.NewRequestWithContext(ctx, http.MethodPost, Path, nil))
		require.Equal(t, http.StatusForbidden, response.Code)
	})
}
