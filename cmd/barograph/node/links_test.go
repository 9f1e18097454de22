package node

import (
	"crypto/tls"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/trust/trusttest"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// links is an Alertmanager that keeps the source link of the last alert.
type links struct {
	*httptest.Server
	mu   sync.Mutex
	last string
}

func newLinks(t *testing.T) *links {
	l := &links{}
	l.Server = httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var alerts []struct{ GeneratorURL string }
		if json.NewDecoder(r.Body).Decode(&alerts) == nil && len(alerts) > 0 {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.last = alerts[0].GeneratorURL
		}
	}))
	t.Cleanup(l.Close)
	return l
}

func (l *links) get() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last
}

// The link in an alert opens the page with the alert's query, also with TLS and under a route prefix.
func TestLinksInAlerts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, prefix := range map[string]string{"plain": "", "prefix": "/barograph"} {
		t.Run(name, func(t *testing.T) {
			for _, secure := range []bool{false, true} {
				l := newLinks(t)
				cfg := testConfig(t, "rule_files: [r.yml]\nalerting: {alertmanagers: [{static_configs: [{targets: ['"+strings.TrimPrefix(l.URL, "http://")+"']}]}]}")
				dir := filepath.Dir(cfg.ConfigFile)
				require.NoError(t, os.WriteFile(filepath.Join(dir, "r.yml"),
					[]byte("groups: [{name: g, interval: 1s, query_offset: 8s, rules: [{alert: A, expr: 'vector(42) > 1'}]}]"), 0o600))
				cfg.Name, cfg.Web.RoutePrefix = "127.0.0.1", prefix
				if cfg.Web.ConfigFile = filepath.Join(dir, "web.yml"); secure {
					f := trusttest.FilesIn(dir)
					trusttest.NewCA(t, "ours").Issue(f, "node")
					require.NoError(t, os.WriteFile(cfg.Web.ConfigFile, []byte("tls_server_config: {cert_file: "+f.Cert+", key_file: "+f.Key+"}"), 0o600))
				} else {
					require.NoError(t, os.WriteFile(cfg.Web.ConfigFile, nil, 0o600))
				}
				r := start(t, cfg)
				eventually(t, func() bool { return l.get() != "" })
				want := "http://"
				if secure {
					want = "https://"
				}
				require.Equal(t, want+r.node.Addresses()[0].String()+prefix+"/graph?g0.expr=vector%2842%29+%3E+1&g0.tab=1&g0.alert=6964ee7008630f55", l.get())
				r.url = ""
				r.client.Transport = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
				resp, text := r.do(http.MethodGet, l.get(), "")
				require.Equal(t, http.StatusOK, resp.StatusCode)
				require.Contains(t, text, "<title>Barograph</title>")
			}
		})
	}
}
