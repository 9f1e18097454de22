package browser

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/fetch"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/trust/trusttest"
	"github.com/barograph-db/barograph/cmd/barograph/web/access/oidc/oidctest"
)

const (
	// signInHash is the bcrypt hash of signInPassword.
	signInHash     = "$2b$04$ZLFHkfMEmnB/oTC6M6nqIOwb/8hi1OQRlvDeUDLeBvk1v1P2tYV4O"
	signInPassword = "secret"
)

// newPromptTab returns a tab whose user answers the browser's prompts with the passwords of the user ops, one after the other. An
// empty one cancels the prompt.
func newPromptTab(t *testing.T, passwords ...string) *tab {
	var answering sync.WaitGroup
	t.Cleanup(answering.Wait) // This runs after the tab has been closed.
	w := newTab(t, desk)
	paused, prompts := chromedp.Events(w.ctx, fetch.RequestPaused), chromedp.Events(w.ctx, fetch.AuthRequired)
	call(w, fetch.Enable, fetch.EnableParams{Patterns: []*fetch.RequestPattern{{URLPattern: "*/login*"}}, HandleAuthRequests: new(true)})

	// If one of these calls fails, the page does not arrive, which fails the test.
	answering.Go(func() {
		for request, err := range paused {
			if err != nil {
				return
			}
			_, _ = chromedp.Call(w.ctx, fetch.ContinueRequest, fetch.ContinueRequestParams{RequestID: request.RequestID})
		}
	})
	answering.Go(func() {
		for prompt, err := range prompts {
			if err != nil || len(passwords) == 0 {
				return
			}
			answer := &fetch.AuthChallengeResponse{Response: fetch.AuthChallengeResponseResponseCancelAuth}
			if passwords[0] != "" {
				answer = &fetch.AuthChallengeResponse{Response: fetch.AuthChallengeResponseResponseProvideCredentials, Username: "ops", Password: passwords[0]}
			}
			passwords = passwords[1:]
			_, _ = chromedp.Call(w.ctx, fetch.ContinueWithAuth, fetch.ContinueWithAuthParams{RequestID: prompt.RequestID, AuthChallengeResponse: answer})
		}
	})
	return w
}

// forgiveStatus deletes the errors in the console, which must all be responses with a status.
func (w *tab) forgiveStatus(status int) {
	w.t.Helper()
	w.painted()
	for _, text := range w.forgive() {
		require.Contains(w.t, text, fmt.Sprint("status of ", status))
	}
}

// signInProxy returns the URL of a proxy that serves a node with TLS below a prefix, and adds a bearer token or a client certificate
// if it has one. That is how single sign-on works, and a headless browser can't be given a certificate.
func signInProxy(t *testing.T, node string, config *tls.Config, token string) string {
	const prefix = "/behind/proxy"
	transport := &http.Transport{TLSClientConfig: config}
	server := httptest.NewServer(http.StripPrefix(prefix, &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "https", Host: node})
			if token != "" {
				r.Out.Header.Set("Authorization", "Bearer "+token)
			}
		},
		Transport: transport, ErrorLog: log.New(io.Discard, "", 0),
	}))
	t.Cleanup(transport.CloseIdleConnections)
	t.Cleanup(server.Close)
	return server.URL + prefix
}

func TestSignIn(t *testing.T) {
	t.Parallel()
	provider, ca := oidctest.New(t), trusttest.NewCA(t, "ours")
	n := prepare(t, "n1", fmt.Sprintf(`
barograph:
  access:
    users:
    - {name: ops, password: '%s', roles: [read]}
    - {name: sre, roles: [read]}
    - {name: laptop, certificate_name: laptop.example.org, roles: [read]}
    jwt: {issuer: '%s', audience: %s, claim: groups, users: [{value: on-call, user: sre}]}
`, signInHash, provider.URL, oidctest.Audience))

	address, files := strings.TrimPrefix(n.url, "http://"), trusttest.FilesIn(n.dir)
	host, _, _ := net.SplitHostPort(address)
	ca.Issue(files, "node", func(c *x509.Certificate) { c.IPAddresses = []net.IP{net.ParseIP(host)} })
	web := filepath.Join(n.dir, "web.yml")
	require.NoError(t, os.WriteFile(web, fmt.Appendf(nil,
		"tls_server_config: {cert_file: %s, key_file: %s, client_ca_file: %s, client_auth_type: VerifyClientCertIfGiven}", files.Cert, files.Key, files.CA), 0o600))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.PEM)
	withToken := func(token string) string { return signInProxy(t, address, &tls.Config{RootCAs: roots}, token) }
	withCertificate := func(name string) string {
		own := trusttest.FilesIn(t.TempDir())
		ca.Issue(own, name)
		pair, err := tls.LoadX509KeyPair(own.Cert, own.Key)
		require.NoError(t, err)
		return signInProxy(t, address, &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}, "")
	}
	n.args, n.url = append(n.args, "--web.config.file="+web), withToken("")
	n.start()
	n.ready()

	const link = "query?g0.expr=1233%2B1+%23+a%26b&g0.tab=0#part%201"
	arrives := func(w *tab, root, user string) {
		w.t.Helper()
		w.until(fmt.Sprintf("document.querySelector('.topbar-user').innerText === %q", user))
		w.until("/1,?234|1\\.23/.test(document.querySelector('.query-result').innerText)")
		require.Equal(w.t, root+"/"+link, w.eval("location.href"))
	}

	t.Run("password", func(t *testing.T) {
		w := newPromptTab(t, "wrong", "", "", signInPassword)
		w.open(n.url + "/" + link)
		w.clickText("main a", "Sign in")
		w.shows("The sign-in has failed: the user name or password is wrong.")
		w.looks("sign-in-failed")
		w.clickText("main a", "Continue without signing in")
		w.shows("Sign in to view the Query page.")
		w.clickText("header a", "Sign in")
		w.clickText("main a", "Try again")
		arrives(w, n.url, "ops")
		w.forgiveStatus(http.StatusUnauthorized)

		w.open(n.url + "/login?next=" + url.QueryEscape("../../elsewhere"))
		require.Equal(t, n.url+"/", w.eval("location.href"))
	})

	onCall := oidctest.Claims{"groups": []string{"on-call"}}
	expired := oidctest.Claims{"groups": []string{"on-call"}, "exp": 1}
	for name, c := range map[string]struct{ valid, user, invalid, reason string }{
		"JWT":         {withToken(provider.Token(onCall)), "sre", withToken(provider.Token(expired)), "expired"},
		"certificate": {withCertificate("laptop.example.org"), "laptop", withCertificate("other.example.org"), "belongs to no user"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newPromptTab(t, "")
			w.open(c.valid + "/login?next=" + url.QueryEscape(link))
			arrives(w, c.valid, c.user)

			w.open(c.invalid + "/login")
			w.shows(c.reason)
			w.shows("Try again")
			w.forgiveStatus(http.StatusUnauthorized)
		})
	}
}
