package webconfig

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/exporter-toolkit/web"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/simnet"
	"github.com/barograph-db/barograph/cluster/trust/trusttest"
	"github.com/barograph-db/barograph/cmd/barograph/web/refused"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const (
	// secretHash is the hash of the password "secret".
	secretHash = "$2a$04$CxEv/SZZuPQT3r2Dk4ONHu6NQmsoOGtK1RKOv58KxjxnM3q9m3xOu"
	withUser   = "basic_auth_users: {ops: '" + secretHash + "'}\n"
	// withTLS ends within tls_server_config, so that further keys can follow.
	withTLS     = "tls_server_config:\n  cert_file: web.crt\n  key_file: web.key\n"
	withClients = withTLS + "  client_ca_file: ca.crt\n  client_auth_type: RequireAndVerifyClientCert\n"
)

// fixture is a server on a simulated network, with its files.
type fixture struct {
	t       testing.TB
	dir     string
	ca      *trusttest.CA
	store   *Store
	network *simnet.Network

	mu  sync.Mutex
	log bytes.Buffer
}

func (f *fixture) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.log.Write(p)
}

func (f *fixture) logged(text string) int {
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Count(f.log.String(), text)
}

func newFixture(t testing.TB) *fixture {
	f := &fixture{t: t, dir: t.TempDir(), ca: trusttest.NewCA(t, "ours")}
	f.issue(f.ca, "web")
	f.write("ca.crt", string(f.ca.PEM))
	return f
}

// serving runs a test against a server that was started with a file.
func serving(t *testing.T, file string, test func(*testing.T, *fixture)) {
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t)
		defer f.serve(file)()
		test(t, f)
	})
}

func (f *fixture) serve(file string) (stop func()) {
	f.t.Helper()
	var err error
	f.store, err = Open(Options{Path: f.write("web.yml", file), Logger: slog.New(slog.NewTextHandler(f, nil))})
	require.NoError(f.t, err)
	f.network = simnet.New(1)
	l, err := f.network.Host("node").Listen(f.t.Context(), ":443")
	require.NoError(f.t, err)

	srv := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/panic" {
			panic("on purpose")
		}
		if f.store.LacksCertificate(r) {
			w.WriteHeader(http.StatusTeapot)
		}
	})}
	ctx, cancel := context.WithCancel(f.t.Context())
	var running sync.WaitGroup
	running.Go(func() { f.store.Run(ctx) })
	running.Go(func() { _ = f.store.Serve(f.store.Listener(l), srv) })
	return func() {
		cancel()
		require.NoError(f.t, srv.Close())
		running.Wait()
		f.store.Close()
	}
}

func (f *fixture) path(name string) string { return filepath.Join(f.dir, name) }

func (f *fixture) write(name, text string) string {
	f.t.Helper()
	require.NoError(f.t, os.WriteFile(f.path(name), []byte(text), 0o600))
	return f.path(name)
}

func (f *fixture) read(name string) string {
	f.t.Helper()
	text, err := os.ReadFile(f.path(name))
	require.NoError(f.t, err)
	return string(text)
}

// issue writes NAME.crt and NAME.key.
func (f *fixture) issue(ca *trusttest.CA, name string, edit ...func(*x509.Certificate)) {
	files := trusttest.Files{Cert: f.path(name + ".crt"), Key: f.path(name + ".key"), CA: f.path("issuer.crt")}
	ca.Issue(files, name, append(edit, func(c *x509.Certificate) { c.DNSNames = []string{name} })...)
}

func validFor(d time.Duration) func(*x509.Certificate) {
	return func(c *x509.Certificate) { c.NotAfter = time.Now().Add(d) }
}

// client keeps its connection and its TLS session. It presents NAME.crt, unless the name is empty.
type client struct {
	*http.Client
	t        testing.TB
	url      string
	password string
	last     *http.Response
}

func (f *fixture) client(name string) *client {
	f.t.Helper()
	config := &tls.Config{ServerName: "web", RootCAs: x509.NewCertPool(), ClientSessionCache: tls.NewLRUClientSessionCache(1)}
	config.RootCAs.AppendCertsFromPEM(f.ca.PEM)
	if name != "" {
		cert, err := tls.LoadX509KeyPair(f.path(name+".crt"), f.path(name+".key"))
		require.NoError(f.t, err)
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }
	}
	transport := &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: true, DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
		return f.network.Host("client").Dial(ctx, addr)
	}}
	f.t.Cleanup(transport.CloseIdleConnections)
	c := &client{Client: &http.Client{Transport: transport}, t: f.t, url: "http://node:443"}
	if f.store.TLS() {
		c.url = "https://node:443"
	}
	return c
}

// get returns the status of a request, or 0 if it fails.
func (c *client) get(path string) int {
	c.t.Helper()
	r, err := http.NewRequest(http.MethodGet, c.url+path, nil)
	require.NoError(c.t, err)
	if c.password != "" {
		r.SetBasicAuth("ops", c.password)
	}
	if c.last, err = c.Do(r); err != nil {
		return 0
	}
	defer c.last.Body.Close()
	_, _ = io.Copy(io.Discard, c.last.Body)
	return c.last.StatusCode
}

func TestCertificateBeforeItsKey(t *testing.T) {
	serving(t, withTLS, func(t *testing.T, f *fixture) {
		presented := func() string {
			c := f.client("")
			require.Equal(t, http.StatusOK, c.get("/"))
			return c.last.TLS.PeerCertificates[0].SerialNumber.String()
		}
		first, oldKey := presented(), f.read("web.key")
		f.issue(f.ca, "web")
		newKey := f.read("web.key")
		f.write("web.key", oldKey)

		require.Equal(t, first, presented())
		require.ErrorContains(t, f.store.Status().Err, "private key does not match")
		require.ErrorContains(t, f.store.Reload(), "--web.config.file=")
		time.Sleep(time.Minute)
		require.Equal(t, 1, f.logged("the previous one stays in force"))

		f.write("web.key", newKey)
		require.NotEqual(t, first, presented())
		require.NoError(t, f.store.Status().Err)
		require.Equal(t, 1, f.logged("TLS is enabled."))
		require.Zero(t, f.logged("TLS is disabled."))
	})
}

func TestUsersStayUntilTheyAreReplaced(t *testing.T) {
	serving(t, "", func(t *testing.T, f *fixture) {
		c := f.client("")
		require.Equal(t, http.StatusOK, c.get("/"))
		f.write("web.yml", withUser)
		require.Equal(t, http.StatusUnauthorized, c.get("/"), "at once, on an open connection")

		for text, want := range map[string]string{
			"":                      "lost all its basic_auth_users",
			"basic_auth_users:\n":   "lost all its basic_auth_users",
			"basic_auth_users: {o":  "",
			withUser[:30] + "'}\n":  "not a bcrypt hash",
			withUser + "unknown: 1": "unknown",
			withUser + "http_server_config: {headers: {Server: x}}": `"Server" can not be configured`,
		} {
			f.write("web.yml", text)
			c.password = ""
			require.Equal(t, http.StatusUnauthorized, c.get("/"), text)
			c.password = "secret"
			require.Equal(t, http.StatusOK, c.get("/"), text)
			require.ErrorContains(t, f.store.Reload(), want, text)
		}
		require.NoError(t, os.Remove(f.path("web.yml")))
		require.Equal(t, http.StatusOK, c.get("/"))
		require.ErrorIs(t, f.store.Status().Err, os.ErrNotExist)

		// The node has other users now, which must get through even while the file is missing.
		f.store.SetGuarded(true)
		c.password = "a token"
		require.Equal(t, http.StatusOK, c.get("/"))
		f.write("web.yml", "")
		require.NoError(t, f.store.Reload())
		f.write("web.yml", withUser)
		require.Equal(t, http.StatusOK, c.get("/"))
		require.ErrorIs(t, f.store.Status().Err, errTwoListsOfUsers)

		f.store.SetGuarded(false)
		require.Equal(t, http.StatusUnauthorized, c.get("/"))
	})
}

func TestVerificationOfClientsStays(t *testing.T) {
	const file = withClients + "  client_allowed_sans: [agent]\n"
	serving(t, file, func(t *testing.T, f *fixture) {
		f.issue(f.ca, "agent")
		f.issue(f.ca, "other")
		check := func(what string) {
			require.Error(t, f.store.Reload(), what)
			require.Equal(t, http.StatusOK, f.client("agent").get("/"), what)
			require.Zero(t, f.client("other").get("/"), what)
			require.Zero(t, f.client("").get("/"), what)
		}
		for end := range len(file) - 1 { // It is still whole without its last line feed.
			f.write("web.yml", file[:end])
			check(file[:end])
		}
		f.write("web.yml", strings.Replace(file, "  client_ca_file: ca.crt\n", "", 1))
		check("the system's CAs")
		f.write("web.yml", file)
		f.write("ca.crt", "")
		check("an empty CA file")
		f.write("ca.crt", string(trusttest.NewCA(t, "another").PEM)+string(f.ca.PEM[:200]))
		check("a CA file that is cut off")

		f.write("ca.crt", "\uFEFF"+string(f.ca.PEM))
		require.NoError(t, f.store.Reload())
		require.Equal(t, http.StatusOK, f.client("agent").get("/"))
	})
}

func TestCertificatesBecomeOptionalOnlyBesideUsers(t *testing.T) {
	serving(t, withClients, func(t *testing.T, f *fixture) {
		f.write("web.yml", strings.Replace(withClients, "RequireAndVerifyClientCert", "VerifyClientCertIfGiven", 1))
		require.ErrorContains(t, f.store.Reload(), "nothing else keeps clients out")
		require.Zero(t, f.client("").get("/"))
		f.store.SetGuarded(true)
		require.Equal(t, http.StatusOK, f.client("").get("/"))
	})
}

func TestCertificateWaitsUntilItIsValid(t *testing.T) {
	serving(t, withTLS, func(t *testing.T, f *fixture) {
		start := time.Now().Add(time.Minute)
		f.issue(f.ca, "web", func(c *x509.Certificate) { c.NotBefore = start })
		require.Equal(t, http.StatusOK, f.client("").get("/"))
		require.ErrorIs(t, f.store.Status().Err, errNotYetValid)

		time.Sleep(time.Minute + 2*checkInterval)
		require.NoError(t, f.store.Status().Err)
		require.WithinDuration(t, start, f.store.Status().Chain[0].NotBefore, time.Second)
	})
}

func TestChangesThatNeedARestart(t *testing.T) {
	const header = "http_server_config: {headers: {X-Frame-Options: deny}}\n"
	for want, files := range map[string]struct{ before, after string }{
		"turn TLS on":           {"", withClients},
		"turn TLS off":          {withTLS, ""},
		"change the rate_limit": {"", "rate_limit: {interval: 1h, burst: 0}\n"},
	} {
		serving(t, files.before, func(t *testing.T, f *fixture) {
			f.write("web.yml", header+files.after)
			require.NoError(t, f.store.Reload())
			require.Equal(t, want, f.store.Status().Pending)
			require.Equal(t, 1, f.logged("needs a restart"))

			c := f.client("")
			require.Equal(t, http.StatusOK, c.get("/"))
			require.Equal(t, "deny", c.last.Header.Get("X-Frame-Options"), "the rest applies")

			f.write("web.yml", files.before)
			time.Sleep(2 * checkInterval)
			require.Empty(t, f.store.Status().Pending)
		})
	}
}

func TestAccessEndsOnOpenConnections(t *testing.T) {
	for name, withdraw := range map[string]func(*fixture){
		"expiry": func(*fixture) { time.Sleep(time.Hour) },
		"name":   func(f *fixture) { f.write("web.yml", withClients+"  client_allowed_sans: [kept]\n") },
		"CA":     func(f *fixture) { f.write("ca.crt", string(f.ca.PEM)) },
	} {
		t.Run(name, func(t *testing.T) {
			serving(t, withClients+"  client_allowed_sans: [kept, withdrawn]\n", func(t *testing.T, f *fixture) {
				former := trusttest.NewCA(t, "former")
				f.write("ca.crt", string(slices.Concat(f.ca.PEM, former.PEM)))
				f.issue(f.ca, "kept")
				f.issue(former, "withdrawn", validFor(time.Hour))
				kept, open, resuming := f.client("kept"), f.client("withdrawn"), f.client("withdrawn")
				for _, c := range []*client{kept, open, resuming, resuming} {
					resuming.CloseIdleConnections()
					require.Equal(t, http.StatusOK, c.get("/"))
				}
				require.True(t, resuming.last.TLS.DidResume)
				resuming.CloseIdleConnections()
				synctest.Wait()

				withdraw(f)
				time.Sleep(2 * checkInterval)
				require.Zero(t, open.get("/"))
				require.Zero(t, resuming.get("/"))
				require.Equal(t, http.StatusOK, kept.get("/"))
				require.InDelta(t, 1, testutil.ToFloat64(f.store.metrics.withdrawn), 0, "only that connection was closed")
			})
		})
	}
}

// A client that was not asked for its certificate would get 401 once users are known by theirs.
func TestClientsReconnectToPresentACertificate(t *testing.T) {
	serving(t, withTLS, func(t *testing.T, f *fixture) {
		f.issue(f.ca, "agent")
		agent, probe := f.client("agent"), f.client("")
		require.Equal(t, http.StatusOK, agent.get("/"))
		f.write("web.yml", withTLS+"  client_ca_file: ca.crt\n  client_auth_type: VerifyClientCertIfGiven\n  client_allowed_sans: [agent]\n")
		time.Sleep(2 * checkInterval)
		require.Equal(t, http.StatusOK, agent.get("/"))
		require.Equal(t, http.StatusTeapot, probe.get("/"), "the handler decides about a client without a certificate")
	})
}

func TestPlainHTTPOnATLSPort(t *testing.T) {
	serving(t, withTLS, func(t *testing.T, f *fixture) {
		c := f.client("")
		c.url = "http://node:443"
		require.Equal(t, http.StatusServiceUnavailable, c.get("/"))
		for range 20 {
			resp, err := c.Post(c.url+"/api/v1/write", "", bytes.NewReader(make([]byte, 1<<20)))
			require.NoError(t, err)
			require.NoError(t, resp.Body.Close())
			require.Equal(t, http.StatusServiceUnavailable, resp.StatusCode)
		}
		require.Equal(t, http.StatusServiceUnavailable, c.get("/"))

		require.Contains(t, f.store.Status().PlainSender, `(user agent "Go-http-client/1.1", path "/api/v1/write")`)
		require.Equal(t, warningBurst, f.logged("Rejected a plain HTTP request"))
		require.InDelta(t, 22, testutil.ToFloat64(f.store.metrics.plainHTTP), 0)
		time.Sleep(refused.Memory + time.Second)
		require.Empty(t, f.store.Status().PlainSender)
	})
}

func TestFailuresAreCountedAndLogged(t *testing.T) {
	serving(t, withClients, func(t *testing.T, f *fixture) {
		const attempts = 20
		f.issue(f.ca, "agent")
		for range attempts {
			probe, err := f.network.Host("client").Dial(t.Context(), "node:443")
			require.NoError(t, err)
			require.NoError(t, probe.Close())
			require.Zero(t, f.client("").get("/"))
			require.Zero(t, f.client("agent").get("/panic"))
		}
		require.Equal(t, warningBurst, f.logged("A TLS handshake failed"))
		require.InDelta(t, attempts, testutil.ToFloat64(f.store.metrics.failedHandshakes), 0)
		require.Equal(t, attempts, f.logged("ended in a panic"))
	})
}

func TestSettingsOfTheToolkitApply(t *testing.T) {
	const file = "rate_limit: {interval: 1h, burst: 2}\nhttp_server_config: {http2: false}\nbasic_auth_users:\n" +
		"  {123: &h '" + secretHash + "', '<<': *h, 'on': *h, ops: *h}\n"
	serving(t, file+withTLS+"  max_version: TLS12\n", func(t *testing.T, f *fixture) {
		c := f.client("")
		require.Equal(t, http.StatusUnauthorized, c.get("/"))
		c.password = "secret"
		require.Equal(t, http.StatusOK, c.get("/"))
		require.Equal(t, "HTTP/1.1", c.last.Proto)
		require.EqualValues(t, tls.VersionTLS12, c.last.TLS.Version)
		require.Equal(t, http.StatusTooManyRequests, c.get("/"))

		info, err := os.Stat(f.store.copy.Path())
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode().Perm())
	})
}

// Release 0.7.0 started with the files that exporter-toolkit accepts.
func TestCheckAgreesWithTheToolkit(t *testing.T) {
	f := newFixture(t)
	f.issue(f.ca, "expired", validFor(-time.Minute))
	f.write("empty.crt", "")
	f.write("both.pem", f.read("web.key")+f.read("web.crt"))
	inline := func(key, name string) string {
		return "  " + key + ": |\n    " + strings.ReplaceAll(f.read(name), "\n", "\n    ") + "\n"
	}
	const section = "tls_server_config:\n"

	for text, valid := range map[string]bool{
		"": true, "# comment\n": true, "{}": true, section: true, section + "  min_version: TLS13\n": true,
		withUser + withClients: true,
		section + "  cert_file: expired.crt\n  key_file: expired.key\n":                                                                true,
		section + "  cert_file: both.pem\n  key_file: " + f.path("both.pem") + "\n":                                                    true,
		section + inline("cert", "web.crt") + inline("key", "web.key"):                                                                 true,
		withTLS + "  cert: ignored\n" + inline("client_ca", "ca.crt") + "  client_auth_type: RequireClientCert":                        true,
		withTLS + "  client_ca_file: empty.crt\n  client_auth_type: VerifyClientCertIfGiven\n":                                         true,
		withTLS + "  client_allowed_sans: [a]\n  prefer_server_cipher_suites: true\n":                                                  true,
		withTLS + "  cipher_suites: [TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256]\n  curve_preferences: [X25519]":                          true,
		"http_server_config: {headers: {Content-Security-Policy: \"default-src 'self'\"}}\nrate_limit: {interval: 1.5ms, burst: 10}\n": true,

		section + "  cert_file: web.crt\n":                          false,
		section + "  cert_file: web.crt\n  key_file: expired.key\n": false,
		section + "  cert_file: missing.crt\n  key_file: web.key\n": false,
		section + "  cert_file: empty.crt\n  key_file: web.key\n":   false,
		withTLS + "  client_ca_file: ca.crt\n":                      false,
		withTLS + "  client_ca_file: empty.crt\n":                   false,
		withTLS + "  client_auth_type: Always\n":                    false,
		"http_server_config: {headers: {X-Frame-Options: allow}}":   false,
		"basic_auth_users: {ops: secret}":                           false,
	} {
		path := f.write("web.yml", text)
		require.Equal(t, valid, web.Validate(path) == nil, text)
		err := Check(path)
		require.Equal(t, valid, err == nil, "%s: %v", text, err)
	}
}

func TestSuccessorInTheSameProcessKeepsTheUsers(t *testing.T) {
	f := newFixture(t)
	path := f.write("web.yml", withUser)
	first, err := Open(Options{Path: path})
	require.NoError(t, err)
	first.Close()

	f.write("web.yml", "")
	second, err := Open(Options{Path: path, Previous: first})
	require.NoError(t, err)
	defer second.Close()
	require.Error(t, second.Reload())
	require.True(t, second.HasUsers())
}

func TestPrivateFiles(t *testing.T) {
	for _, create := range []func() (privateFile, error){newPrivateFile, newTemporaryFile} {
		f, err := create()
		require.NoError(t, err)
		path := f.Path()
		require.NoError(t, f.Replace([]byte(withUser), web.Validate))
		require.Error(t, f.Replace([]byte("unknown: 1"), web.Validate))

		text, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, withUser, string(text))
		f.Close()
	}
}
