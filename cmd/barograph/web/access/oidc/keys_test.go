package oidc

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/web/access/oidc/oidctest"
)

func TestUnusableKeysAreSkipped(t *testing.T) {
	const public = `"kty":"OKP","crv":"Ed25519","x":"WGZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmY"`
	set, err := parseKeys([]byte(`{"keys":[null, 1, {"kty":"new"}, {"kty":"oct","k":"c2VjcmV0"}, {` + public + `,"use":"enc"}, {` + public + `,"kid":"a"}]}`))
	require.NoError(t, err)
	require.Len(t, set.keys, 1)
	require.Equal(t, "a", set.keys[0].KeyID)
}

func TestBadResponses(t *testing.T) {
	for want, body := range map[string]string{
		"not a JSON Web Key Set": `{"error":"maintenance"}`,
		"larger than":            strings.Repeat(" ", maxDocumentBytes+1),
		"the limit is":           `{"keys":[` + strings.Repeat("{},", maxKeys) + `{}]}`,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) }))
		s := settingsFor("issuer")
		s.JWKSURL = server.URL
		_, err := fetchKeys(t.Context(), s)
		server.Close()
		require.ErrorContains(t, err, want)
	}
	_, err := fetchKeys(t.Context(), settingsFor(oidctest.New(t).URL+"/"))
	require.ErrorContains(t, err, "the provider calls itself")
}

func TestNoDowngradeToHTTP(t *testing.T) {
	plain := oidctest.New(t)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/keys" {
			http.Redirect(w, r, plain.URL+"/keys", http.StatusFound)
			return
		}
		_, _ = io.WriteString(w, `{"issuer":"https://`+r.Host+`","jwks_uri":"`+plain.URL+`/keys"}`)
	}))
	defer server.Close()
	for _, keys := range []string{"", server.URL + "/keys"} {
		s := settingsFor(server.URL)
		s.JWKSURL, s.HTTPClient.TLSConfig.InsecureSkipVerify = keys, true
		_, err := fetchKeys(t.Context(), s)
		require.ErrorContains(t, err, "must begin with https://")
	}
	require.Zero(t, plain.Fetches.Load())
}
