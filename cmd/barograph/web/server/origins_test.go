package server

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTrustOrigins(t *testing.T) {
	const karma = "http://karma.example.org:8080"
	protected := http.NewCrossOriginProtection().Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	handler := TrustOrigins([]string{karma}, "/api/v2/", protected)
	for _, c := range []struct {
		method, path, origin string
		status               int
		allowed              string
	}{
		{http.MethodPost, "/api/v2/silences", karma, http.StatusOK, karma},
		{http.MethodOptions, "/api/v2/silences", karma, http.StatusNoContent, karma},
		{http.MethodPost, "/api/v2/silences", "http://karma.example.org", http.StatusForbidden, ""},
		{http.MethodPost, "/-/quit", karma, http.StatusForbidden, ""},
		{http.MethodPost, "/api/v2/../../-/quit", karma, http.StatusForbidden, ""},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), c.method, c.path, nil)
		r.Header.Set("Origin", c.origin)
		handler.ServeHTTP(w, r)
		require.Equal(t, c.status, w.Code, "%+v", c)
		require.Equal(t, c.allowed, w.Header().Get("Access-Control-Allow-Origin"), "%+v", c)
	}
}
