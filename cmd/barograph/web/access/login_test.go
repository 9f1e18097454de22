package access

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
)

func serveLogin(t *testing.T, r *http.Request, next string) *httptest.ResponseRecorder {
	g := NewGuard(mustLoad(t, listOf(user("a", "roles: [read]"))), Options{})
	r.URL.RawQuery = url.Values{"next": {next}}.Encode()
	w := httptest.NewRecorder()
	g.ServeLogin(w, r)
	return w
}

func TestLoginReturnsOnlyToOwnPages(t *testing.T) {
	for next, want := range map[string]string{
		"":                                "./",
		"graph?g0.expr=a%2Bb+c&g0.tab=1":  "./graph?g0.expr=a%2Bb+c&g0.tab=1",
		"./#/alerts?receiver=a%5C.b&f={}": "./#/alerts?receiver=a%5C.b&f={}",
		"?g0.expr=up":                     "./?g0.expr=up",
		"https://example.org/alerts":      "./",
		"//example.org/alerts":            "./",
		`\\example.org`:                   "./",
		"javascript:alert(1)":             "./",
		"/alerts":                         "./",
		"../alerts":                       "./",
		"alerts/../../other":              "./",
		"api/v1/query?query=up":           "./",
		"login":                           "./",
		"{$}":                             "./",
		"alerts#\r\nSet-Cookie: a=b":      "./",
	} {
		w := serveLogin(t, as("a"), next)
		require.Equal(t, http.StatusSeeOther, w.Code, next)
		require.Equal(t, want, w.Header().Get("Location"), next)
	}
}

func TestFailedLogin(t *testing.T) {
	w := serveLogin(t, as("wrong", "Accept", "text/html,*/*"), `alerts?search="><b>`)
	require.Equal(t, http.StatusUnauthorized, w.Code)
	require.Contains(t, w.Header().Get("WWW-Authenticate"), "Basic")
	require.Contains(t, w.Body.String(), "the token is not valid")
	require.Contains(t, w.Body.String(), `href="./alerts?search=%22%3e%3cb%3e"`)
	require.NotContains(t, w.Body.String(), "<b>")

	require.Equal(t, "the token is not valid\n", serveLogin(t, as("wrong"), "").Body.String(), "programs get text")
}
