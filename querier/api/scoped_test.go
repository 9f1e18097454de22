package api_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/scope"
)

var shopUser = &scope.User{Name: "shop", Scope: scope.New(labels.FromStrings("team", "shop"), nil)}

// as calls the server's handler as a user, who may be nil.
func (s *server) as(t *testing.T, u *scope.User, method, target string, body io.Reader) (int, string) {
	w := httptest.NewRecorder()
	s.Config.Handler.ServeHTTP(w, httptest.NewRequestWithContext(scope.WithUser(t.Context(), u), method, target, body))
	return w.Code, w.Body.String()
}

// TestScopedReads compares the responses for a user with those of a node that has only its series.
func TestScopedReads(t *testing.T) {
	now := time.Now().UnixMilli()
	store := func(teams ...string) *memory {
		m := &memory{}
		for _, team := range teams {
			m.add(t, labels.FromStrings("__name__", "up", "team", team, "of_"+team, "x"), floats(now, 1, 1)...)
			m.add(t, labels.FromStrings("__name__", "orders_"+team, "team", team), floats(now, 1, 1)...)
			m.metadata = append(m.metadata, frame.Metadata{Metric: "orders_" + team, Help: team})
		}
		return m
	}
	mixed, own := serve(t, store("shop", "bank"), scraped), serve(t, store("shop"), nil)
	compare := func(method, target string, body []byte) {
		wantCode, want := own.as(t, nil, method, target, bytes.NewReader(body))
		code, got := mixed.as(t, shopUser, method, target, bytes.NewReader(body))
		require.Equal(t, http.StatusOK, wantCode, want)
		require.Equal(t, wantCode, code, target)
		require.Equal(t, want, got, target)
		_, all := mixed.as(t, nil, method, target, bytes.NewReader(body))
		require.NotEqual(t, want, all, "%s does not depend on the scope", target)
	}
	for _, target := range []string{
		"/api/v1/labels", "/api/v1/label/team/values", "/api/v1/series?match[]=up&match[]=orders_bank", "/api/v1/metadata", "/federate?match[]=up",
		"/api/v1/status/empty?query=orders_bant", "/api/v1/status/empty?query=" + q(`up{team="bank"}`), "/api/v1/status/empty?query=" + q(`up{of_bant="x"}`),
	} {
		compare(http.MethodGet, target, nil)
	}
	for _, typ := range []prompb.ReadRequest_ResponseType{prompb.ReadRequest_SAMPLES, prompb.ReadRequest_STREAMED_XOR_CHUNKS} {
		body, err := (&prompb.ReadRequest{
			Queries: []*prompb.Query{{EndTimestampMs: now}}, AcceptedResponseTypes: []prompb.ReadRequest_ResponseType{typ},
		}).Marshal()
		require.NoError(t, err)
		compare(http.MethodPost, "/api/v1/read", snappy.Encode(nil, body))
	}
	code, _ := mixed.as(t, shopUser, http.MethodGet, "/api/v1/series?match[]="+q(`{job=~".*"}`), nil)
	require.Equal(t, http.StatusBadRequest, code)
}

func TestScopedStatus(t *testing.T) {
	var ended []string
	store := fixture(t)
	s := serve(t, store, func(o *api.Options) {
		o.Store.Stats = func(context.Context, int) (api.TSDBStats, error) {
			return api.TSDBStats{SeriesCountByMetricName: []api.Ranked{{Name: "secret"}}}, nil
		}
		o.Running = func(context.Context) ([]api.RunningQuery, error) {
			return []api.RunningQuery{
				{ID: "1", User: "shop", Query: "mine", Node: "secret", Client: "secret"}, {ID: "2", User: "bank", Query: "secret"}, {ID: "3", Query: "secret"},
			}, errors.New("node secret did not answer")
		}
		o.Expensive = func(_ context.Context, users []string) ([]querier.Expensive, error) {
			all := []querier.Expensive{
				{User: "shop", Query: "mine", IP: "secret"}, {User: "bank", Query: "secret"},
			}
			if len(users) > 0 {
				all = slices.DeleteFunc(all, func(x querier.Expensive) bool { return !slices.Contains(users, x.User) })
			}
			return all, errors.New("node secret did not answer")
		}
		o.Admin.EndQuery = func(_ context.Context, id string) (bool, error) {
			ended = append(ended, id)
			return true, nil
		}
	})
	concealed := func(target string, want int) string {
		_, all := s.as(t, nil, http.MethodGet, target, nil)
		require.Contains(t, all, "secret", target)
		code, body := s.as(t, shopUser, http.MethodGet, target, nil)
		require.Equal(t, want, code, target)
		require.NotContains(t, body, "secret", target)
		return body
	}
	concealed("/api/v1/status/tsdb", http.StatusOK)
	require.Contains(t, concealed("/api/v1/status/active_queries", http.StatusOK), `"query":"mine"`)
	require.Contains(t, concealed("/api/v1/status/expensive_queries", http.StatusOK), `"query":"mine"`)
	for id, want := range map[string]int{"1": http.StatusNoContent, "2": http.StatusNotFound} {
		code, _ := s.as(t, shopUser, http.MethodPost, "/api/v1/admin/queries/end?id="+id, nil)
		require.Equal(t, want, code)
	}
	require.Equal(t, []string{"1"}, ended)

	store.err = errors.New("read /secret/chunks: input/output error")
	for _, target := range []string{"/api/v1/query?query=up", "/api/v1/labels", "/api/v1/series?match[]=up", "/api/v1/status/empty?query=up", "/federate?match[]=up"} {
		concealed(target, http.StatusInternalServerError)
	}
}

func TestScopedDeletion(t *testing.T) {
	s := serve(t, fixture(t), nil)
	code, _ := s.as(t, shopUser, http.MethodPost, "/api/v1/admin/tsdb/delete_series?match[]=up&match[]={}", nil)
	require.Equal(t, http.StatusBadRequest, code)
	code, _ = s.as(t, shopUser, http.MethodPost, "/api/v1/admin/tsdb/delete_series?match[]=up", nil)
	require.Equal(t, http.StatusNoContent, code)
	require.Equal(t, []string{`delete __name__="up" team="shop"`}, s.calls)
}
