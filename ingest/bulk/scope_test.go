package bulk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func (n *node) postAsTeam(t *testing.T, limits scope.Limits, all ...chunk.Series) *httptest.ResponseRecorder {
	ctx := scope.WithUser(t.Context(), &scope.User{
		Name: "a", Limits: limits,
		Scope: scope.New(labels.FromStrings("team", "a"), []*labels.Matcher{labels.MustNewMatcher(labels.MatchNotEqual, "__name__", "secret")}),
	})
	w := httptest.NewRecorder()
	n.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, Path, bytes.NewReader(encode(t, all...))))
	return w
}

func ofTeam(name, team string, chunks ...chunk.Chunk) chunk.Series {
	return seriesOf(series.FromStrings("__name__", name, "team", team), chunks...)
}

func TestScopeIsForced(t *testing.T) {
	for _, outside := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 0, limit.Options{})
			early, late := floats(yesterday(), 10), floats(yesterday().Add(time.Hour), 10)
			var sent, want []chunk.Series
			for i := range 20 { // Each pair of series becomes one.
				name := fmt.Sprint("m", i)
				sent, want = append(sent, named(name, late), ofTeam(name, "a", early)), append(want, ofTeam(name, "a", early, late))
			}
			status, rejected := http.StatusOK, map[string]int64{}
			if outside {
				sent = append(sent, ofTeam("m0", "b", early), named("secret", early))
				status, rejected["out-of-scope"] = http.StatusBadRequest, 20
			}
			got := w.nodes[0].postAsTeam(t, scope.Limits{}, sent...)
			require.Equal(t, status, got.Code, got.Body)
			require.Equal(t, rejected, rejectedByID(resultOf(t, got)))
			for _, n := range w.nodes {
				n.requireHas(t, want...)
			}
		})
	}
}

func TestImportsCountTowardTheSampleRate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n, limits := newWorld(t, 1, 0, limit.Options{}).nodes[0], scope.Limits{SamplesPerSecond: 10, ActiveSeries: 1}
		require.Equal(t, http.StatusOK, n.postAsTeam(t, limits, fleet(20)...).Code)
		got := n.postAsTeam(t, limits, fleet(20)...)
		require.Equal(t, http.StatusTooManyRequests, got.Code)
		require.Equal(t, "11", got.Header().Get("Retry-After"))
	})
}

func TestScopedUserGetsNoDetailsOfFailures(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newWorld(t, 1, 0, limit.Options{}).nodes[0]
		n.onStore = func(context.Context) error { return errors.New("corrupt series of another team") }
		require.Contains(t, n.post(t, encode(t, fleet(1)...)).Body.String(), "another team")
		got := n.postAsTeam(t, scope.Limits{}, fleet(1)...)
		require.Equal(t, http.StatusServiceUnavailable, got.Code)
		require.NotContains(t, got.Body.String(), "another team")
	})
}

func TestTargetNamesForcedLabels(t *testing.T) {
	n := newWorld(t, 1, 0, limit.Options{}).nodes[0]
	ctx := scope.WithUser(t.Context(), &scope.User{Name: "a", Scope: scope.New(labels.FromStrings("team", "a"), nil)})
	w := httptest.NewRecorder()
	n.handler.ServeTarget(w, httptest.NewRequestWithContext(ctx, http.MethodGet, Path, nil))
	require.Contains(t, w.Body.String(), `"forcedLabels":["team"]`)
}
