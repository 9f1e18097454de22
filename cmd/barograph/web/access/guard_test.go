package access

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/storage/scope"
)

const query = "GET /api/v1/query"

func newGuard(users *Users) *Guard {
	return NewGuard(users, Options{Audience: everybody})
}

func everybody() Audience { return Everybody }

// request has pairs of header names and values.
func request(header ...string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Add(header[i], header[i+1])
	}
	return r
}

func as(name string, header ...string) *http.Request {
	return request(append(header, "Authorization", "Bearer "+name+"-token")...)
}

func basic(name, password string) *http.Request {
	return request("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(name+":"+password)))
}

// call sends a request to a route whose handler responds with the user's name and scope.
func call(g *Guard, port Port, pattern string, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	g.Protect(port, pattern, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if u := scope.UserOf(r.Context()); u != nil {
			fmt.Fprint(w, u.Name, u.Scope)
		}
	})).ServeHTTP(w, r)
	return w
}

// outcome returns the user as whom a query is served, or its status.
func outcome(g *Guard, r *http.Request) string {
	w := call(g, MainPort, query, r)
	if w.Code != http.StatusOK {
		return fmt.Sprint(w.Code)
	}
	return w.Body.String()
}

func TestCredentials(t *testing.T) {
	g := newGuard(mustLoad(t, "anonymous: {roles: [read]}\n"+listOf(
		user("a", "roles: [read], token_file: f, password: '"+hashOf(t, "a-password")+"', certificate_name: a.example"),
		user("b", "roles: [read], certificate_name: b.example")), "f", "another-token"))
	certified := func(r *http.Request, verified bool, name string, alternatives ...string) *http.Request {
		chain := []*x509.Certificate{{Subject: pkix.Name{CommonName: name}, DNSNames: alternatives}}
		r.TLS = &tls.ConnectionState{PeerCertificates: chain}
		if verified {
			r.TLS.VerifiedChains = [][]*x509.Certificate{chain}
		}
		return r
	}
	for name, tc := range map[string]struct {
		r    *http.Request
		want string
	}{
		"none":                       {request(), "anonymous{}"},
		"token":                      {as("a"), "a{}"},
		"second token":               {request("Authorization", "bearer  another-token"), "a{}"},
		"token as password":          {basic("b", "b-token"), "b{}"},
		"token with a line end":      {basic("b", "b-token\r\n"), "b{}"},
		"password with a line end":   {basic("a", "a-password\n"), "401"},
		"token without a name":       {basic("", "b-token"), "b{}"},
		"password":                   {basic("a", "a-password"), "a{}"},
		"common name":                {certified(request(), true, "a.example"), "a{}"},
		"alternative name":           {certified(request(), true, "x", "b.example"), "b{}"},
		"header and certificate":     {certified(as("b"), true, "a.example"), "b{}"},
		"wrong token":                {as("c"), "401"},
		"empty token":                {request("Authorization", "Bearer "), "401"},
		"empty header":               {request("Authorization", ""), "401"},
		"other scheme":               {request("Authorization", "Digest a-token"), "401"},
		"two headers":                {as("a", "Authorization", "Bearer b-token"), "401"},
		"password as token":          {request("Authorization", "Bearer a-password"), "401"},
		"wrong password":             {basic("a", "x"), "401"},
		"token of another user":      {basic("a", "b-token"), "401"},
		"password of another user":   {basic("b", "a-password"), "401"},
		"password of an unknown one": {basic("anonymous", "a-password"), "401"},
		"unverified certificate":     {certified(request(), false, "a.example"), "401"},
		"unknown certificate":        {certified(request(), true, "c.example"), "401"},
		"ambiguous certificate":      {certified(request(), true, "a.example", "b.example"), "401"},
		"wrong header, certificate":  {certified(as("c"), true, "a.example"), "401"},
	} {
		require.Equal(t, tc.want, outcome(g, tc.r), name)
	}

	g.Set(mustLoad(t, "anonymous: {roles: [read]}"))
	require.Equal(t, "401", outcome(g, as("a")))
	require.Equal(t, "401", outcome(g, basic("a", "a-password")))
	require.Equal(t, "anonymous{}", outcome(g, certified(request(), true, "a.example")), "certificates are no longer credentials")
}

func TestRolesOnEveryRoute(t *testing.T) {
	var all []string
	for _, role := range roleNames {
		all = append(all, user(role, "roles: ["+role+"]"))
	}
	g := newGuard(mustLoad(t, listOf(append(all, user("team", "roles: [admin], scope: {labels: {team: a}}"))...)))
	status := func(allowed bool, otherwise int) int {
		if allowed {
			return http.StatusOK
		}
		return otherwise
	}
	for _, r := range Routes() {
		w := call(g, r.Port, r.Pattern, request())
		require.Equal(t, status(r.Roles == Public, http.StatusUnauthorized), w.Code, r.Pattern)
		require.Equal(t, r.Roles == Public, w.Header().Get("WWW-Authenticate") == "", r.Pattern)
		for i, role := range roleNames {
			allowed := r.Roles == Public || role == "admin" || r.Roles&(1<<i) != 0
			require.Equal(t, status(allowed, http.StatusForbidden), call(g, r.Port, r.Pattern, as(role)).Code, "%s: %s", role, r.Pattern)
		}
		require.Equal(t, status(r.Scoped, http.StatusForbidden), call(g, r.Port, r.Pattern, as("team")).Code, r.Pattern)
	}
	require.Equal(t, http.StatusForbidden, call(g, MainPort, "GET /new", as("admin")).Code)
	require.Equal(t, http.StatusForbidden, call(g, PushPort, query, as("admin")).Code)
	require.InDelta(t, 2, testutil.ToFloat64(g.metrics.refused[unlisted]), 0)
}

func TestTenants(t *testing.T) {
	users := listOf(
		user("one", "roles: [read], tenants: [x]"),
		user("two", "roles: [read], tenants: [x, y], scope: {labels: {team: a}}"),
		user("three", "roles: [admin], tenants: [x, y, a.b]"),
		user("fixed", "roles: [read], scope: {labels: {org: x}}"),
		user("all", "roles: [read]"))
	g := newGuard(mustLoad(t, "tenant_label: org\nanonymous: {roles: [read], tenants: [public]}\n"+users))
	const h = "X-Scope-OrgID"
	for r, want := range map[*http.Request]string{
		as("one"):                 `one{org="x"}`,
		as("one", h, "y"):         "403",
		as("two"):                 "400",
		as("two", h, "y"):         `two{org="y", team="a"}`,
		as("two", h, "y|x|y"):     `two{team="a", org=~"x|y"}`,
		as("two", h, "x|x"):       `two{org="x", team="a"}`,
		as("two", h, "x|z"):       "403",
		as("two", h, "x|"):        "400",
		as("three", h, "a.b|x"):   `three{org=~"a\\.b|x"}`,
		as("fixed", h, "x|y"):     "403",
		as("all", h, "x|y"):       "403",
		as("all", h, "|"):         "400",
		as("two", h, "x", h, "y"): "400",
		as("fixed", h, "x"):       `fixed{org="x"}`,
		as("fixed", h, "y"):       "403",
		as("all"):                 "all{}",
		as("all", h, "x"):         "403",
		request():                 `anonymous{org="public"}`,
		request(h, "x"):           "401",
	} {
		require.Equal(t, want, outcome(g, r), r.Header)
	}
	for _, route := range Routes() {
		if route.Scoped && route.Roles != Public {
			want := http.StatusBadRequest
			if route.Roles&Read != 0 {
				want = http.StatusOK
			}
			require.Equal(t, want, call(g, route.Port, route.Pattern, as("three", h, "x|y")).Code, route.Pattern)
		}
	}
	g.Set(mustLoad(t, listOf(user("all", "roles: [read]"))))
	require.Equal(t, "all{}", outcome(g, as("all", h, "x|y")), "the header has no effect without tenant_label")
}

func TestScopedUsers(t *testing.T) {
	identified := ""
	g := NewGuard(mustLoad(t, listOf(user("all", "roles: [read]"), user("team", "roles: [read], scope: {match: up}"))), Options{
		Identified: func(_ context.Context, u *scope.User) { identified = u.Name },
	})
	require.Equal(t, "all{}", outcome(g, as("all")))
	require.Equal(t, http.StatusForbidden, call(g, MainPort, "POST /api/v1/write", as("team")).Code)
	require.Equal(t, "team", identified, "a refused user is identified, too")
	require.Equal(t, `team{__name__="up"}`, outcome(g, as("team")))

	require.True(t, g.MayReadStatus(as("all")))
	for _, r := range []*http.Request{as("team"), as("wrong"), request()} {
		require.False(t, g.MayReadStatus(r))
	}
}

func TestErrorFormats(t *testing.T) {
	g := newGuard(mustLoad(t, listOf(user("a", "roles: [copy]"))))
	require.JSONEq(t, `{"status": "error", "errorType": "forbidden", "error": "user \"a\" does not have the role read"}`,
		call(g, MainPort, query, as("a")).Body.String())
	require.Equal(t, "authentication is required\n", call(g, MainPort, "POST /api/v1/write", request()).Body.String())

	const export = "POST /otlp/v1/metrics"
	require.JSONEq(t, `{"code": 16, "message": "authentication is required"}`, call(g, MainPort, export, request("Content-Type", "application/json")).Body.String())
	require.Equal(t, protowire.AppendString([]byte{0x08, 16, 0x12}, "authentication is required"), call(g, MainPort, export, request()).Body.Bytes())
}

func TestHas(t *testing.T) {
	g := newGuard(mustLoad(t, listOf(user("a", "roles: [write]"), user("b", "roles: [write, rules]"))))
	var has []bool
	h := g.Protect(MainPort, "POST /api/v1/import/catalog", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		has = append(has, Has(r.Context(), Rules))
	}))
	h.ServeHTTP(nil, as("a"))
	h.ServeHTTP(nil, as("b"))
	g.Set(nil)
	h.ServeHTTP(nil, as("a"))
	require.Equal(t, []bool{false, true, true}, has)
}

func TestUserStatusAndLogin(t *testing.T) {
	g := newGuard(mustLoad(t, "tenant_label: org\nanonymous: {roles: [read]}\n"+listOf(user("a", "roles: [write], tenants: [x, y], limits: {active_series: 3}"))))
	status := func(r *http.Request) (userStatus, int) {
		w := httptest.NewRecorder()
		g.ServeUser(w, r)
		var body struct{ Data userStatus }
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &body))
		return body.Data, w.Code
	}
	login := func(r *http.Request) int {
		w := httptest.NewRecorder()
		g.ServeLogin(w, r)
		return w.Code
	}
	s, _ := status(as("a", "X-Scope-OrgID", "y"))
	require.Contains(t, s.Routes, "POST /api/v1/write")
	require.NotContains(t, s.Routes, query)
	s.Routes = nil
	require.Equal(t, userStatus{Enabled: true, Name: "a", Roles: []string{"write"}, Scope: `{org="y"}`, Tenant: "y", Tenants: []string{"x", "y"}, Limits: Limits{ActiveSeries: 3}}, s)
	s, _ = status(as("a"))
	require.Equal(t, `{org=~"x|y"}`, s.Scope)
	s, _ = status(request())
	require.Equal(t, Anonymous, s.Name)
	_, code := status(as("wrong"))
	require.Equal(t, http.StatusUnauthorized, code)
	require.Equal(t, http.StatusUnauthorized, login(request()))
	require.Equal(t, http.StatusSeeOther, login(as("a")))

	g.Set(nil)
	s, _ = status(as("wrong"))
	require.Equal(t, userStatus{Roles: roleNames}, s)
	require.Equal(t, http.StatusSeeOther, login(request()))
}

func TestOffAllocatesNothing(t *testing.T) {
	r, served := as("wrong"), 0
	h := newGuard(nil).Protect(MainPort, query, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served++ }))
	require.Zero(t, testing.AllocsPerRun(9, func() { h.ServeHTTP(nil, r) }))
	require.Equal(t, 10, served)
}

func BenchmarkProtect(b *testing.B) {
	for _, count := range []int{0, 1, 10_000} {
		var users *Users
		if count > 0 {
			var text strings.Builder
			for i := range count {
				fmt.Fprintf(&text, "- %s\n", user(fmt.Sprint("u", i), fmt.Sprintf("roles: [read], scope: {labels: {team: t%d}}", i)))
			}
			users = mustLoad(b, "users:\n"+text.String())
		}
		h, r := newGuard(users).Protect(MainPort, query, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})), as("u0")
		b.Run(fmt.Sprint("users=", count), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				h.ServeHTTP(nil, r)
			}
		})
	}
}

// The web configuration allows only certain certificates, but the handshake also admits clients without one.
func TestClientWithoutARequiredCertificate(t *testing.T) {
	opts := Options{LacksCertificate: func(*http.Request) bool { return true }}
	opts.Audience = everybody
	open := NewGuard(nil, opts)
	guarded := NewGuard(mustLoad(t, "anonymous: {roles: [read, write]}\n"+listOf(user("a", "roles: [read]"))), opts)

	for _, g := range []*Guard{open, guarded} {
		for _, route := range Routes() {
			r := request()
			r.Method, _, _ = strings.Cut(route.Pattern, " ")
			want := http.StatusServiceUnavailable // After 401 or 403, a sender would drop its samples.
			switch {
			case r.Method == http.MethodOptions || slices.Contains(healthChecks, route.Pattern):
				want = http.StatusOK
			case r.Method == http.MethodGet && g == guarded:
				want = http.StatusUnauthorized
			}
			require.Equal(t, want, call(g, route.Port, route.Pattern, r).Code, route.Pattern)
		}
		require.False(t, g.MayReadStatus(request()))
	}

	require.Equal(t, "503", outcome(open, as("a")))
	require.Equal(t, "a{}", outcome(guarded, as("a")))
	require.Equal(t, "401", outcome(guarded, as("b")))
	require.Equal(t, http.StatusOK, call(guarded, MainPort, "GET /login", as("a")).Code)
}
