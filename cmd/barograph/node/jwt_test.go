package node

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/web/access/oidc/oidctest"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestTokensOfAnIdentityProvider(t *testing.T) {
	testenv.Slow(t)
	p := oidctest.New(t)
	p.Down.Store(true)
	cfg := testConfig(t, fmt.Sprintf(`
barograph:
  self_scrape: {enabled: false}
  access:
    users:
      - {name: ops, roles: [admin]}
      - {name: shop, roles: [read, write], scope: {labels: {team: shop}}}
    anonymous: {roles: [read]}
    jwt:
      issuer: %s
      audience: %s
      claim: groups
      match_user_names: true
      users: [{value: sre, user: ops}]
`, p.URL, oidctest.Audience))
	cfg.Web.EnableLifecycle = true
	r := start(t, cfg)
	call := func(token, method, path, body string, want int) string {
		t.Helper()
		resp, text := r.do(method, path, body, "Authorization", "Bearer "+token)
		require.Equal(t, want, resp.StatusCode, text)
		return text
	}
	query := func(token string, want int) string {
		t.Helper()
		return call(token, http.MethodGet, "/api/v1/query?query=orders", "", want)
	}
	claims := oidctest.Claims{"groups": []string{"ops", "shop"}}
	shop, ops := p.Token(claims), p.Token(oidctest.Claims{"groups": []string{"sre"}})

	// The node has started without the provider, and asks clients to retry until it has the keys.
	query(shop, http.StatusServiceUnavailable)
	p.Down.Store(false)
	call(shop, http.MethodPost, "/api/v1/import/prometheus", "orders 1\n", http.StatusOK)
	require.Contains(t, query(shop, http.StatusOK), `"team":"shop"`)
	call(shop, http.MethodPost, "/-/reload", "", http.StatusForbidden)
	for want, token := range p.Invalid(claims) {
		require.Contains(t, query(token, http.StatusUnauthorized), want)
	}

	p.Down.Store(true)
	call(ops, http.MethodPost, "/-/reload", "", http.StatusOK)
	query(shop, http.StatusOK)

	p.Rotate()
	p.Down.Store(false)
	query(p.Token(claims), http.StatusOK)
	query(shop, http.StatusUnauthorized)
}
