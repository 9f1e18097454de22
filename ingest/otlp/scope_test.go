//go:build !race

package otlp

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/limit"
	userscope "github.com/barograph-db/barograph/storage/scope"
)

func TestScopes(t *testing.T) {
	n := newNode(t, limit.Options{})
	export := func(team, body string) *httptest.ResponseRecorder {
		u := &userscope.User{Name: team, Scope: userscope.New(labels.FromStrings("team", team), nil)}
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(userscope.WithUser(t.Context(), u), http.MethodPost, "/", strings.NewReader(body))
		r.Header.Set("Content-Type", "application/json")
		n.handler.ServeHTTP(w, r)
		return w
	}
	body := strings.Replace(requestOf(gaugeOf("up"), `{"name": "empty", "gauge": {}}`),
		`"attributes": [`, `"attributes": [{"key": "team", "value": {"stringValue": "a"}}, `, 1)

	// Each user gets the warning, although a sender gets it only every ten minutes.
	require.Contains(t, export("a", body).Body.String(), "has no data points")
	require.Equal(t, "{}", export("a", body).Body.String())
	got := export("b", body).Body.String()
	require.Contains(t, got, "has no data points")
	require.Contains(t, got, ingest.OutOfScope.ID(), "the resource would give target_info the label of the other team")

	require.Len(t, n.samples, 3)
	require.Len(t, n.samples[`{__name__="up", job="shop", team="a"}`], 2)
	require.Len(t, n.samples[`{__name__="target_info", job="shop", team="a"}`], 2)
	require.Len(t, n.samples[`{__name__="up", job="shop", team="b"}`], 1)
	require.Empty(t, n.metadata)
	n.post(body)
	require.Len(t, n.metadata, 2)
}
