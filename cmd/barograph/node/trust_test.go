package node

import (
	"crypto/x509"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/trust/trusttest"
	"github.com/barograph-db/barograph/cmd/barograph/config"
)

// ofCluster returns the configuration of a node that creates a cluster, with certificates and gossip keys.
func ofCluster(t *testing.T, ca *trusttest.CA) (Config, trusttest.Files) {
	cfg := testConfig(t, "")
	cfg.Cluster.Name, cfg.Cluster.GossipAddress, cfg.Cluster.RPCAddress = "test", "127.0.0.1:0", "127.0.0.1:0"
	f := trusttest.FilesIn(t.TempDir())
	ca.Issue(f, "node")
	trusttest.Keys(t, f.GossipKeys, "a")
	cfg.Cluster.TLSCertFile, cfg.Cluster.TLSKeyFile, cfg.Cluster.TLSCAFile = f.Cert, f.Key, f.CA
	cfg.Cluster.GossipKeyFile = f.GossipKeys
	return cfg, f
}

// A node does not start with inconsistent TLS flags or bad files, and the error names the flag or file.
func TestTrustErrors(t *testing.T) {
	ca := trusttest.NewCA(t, "ours")
	for name, c := range map[string]struct {
		spoil func(*Config, trusttest.Files)
		want  string
	}{
		"half":         {func(c *Config, _ trusttest.Files) { c.Cluster.TLSKeyFile = "" }, "set --cluster.tls-cert-file, --cluster.tls-key-file and --cluster.tls-ca-file together"},
		"no authority": {func(c *Config, _ trusttest.Files) { c.Cluster.TLSCAFile = "" }, "together, or none of them"},
		"only a name":  {func(c *Config, _ trusttest.Files) { c.Cluster = config.ClusterFlags{Name: "x", TLSServerName: "y"} }, "--cluster.tls-server-name requires"},
		"no cluster":   {func(c *Config, _ trusttest.Files) { c.Cluster.Name = "" }, "require --cluster.name"},
		"no file":      {func(c *Config, f trusttest.Files) { require.NoError(t, os.Remove(f.GossipKeys)) }, "gossip keys: open"},
		"expired": {func(_ *Config, f trusttest.Files) {
			ca.Issue(f, "node", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Second) })
		}, "expired at"},
	} {
		cfg, f := ofCluster(t, ca)
		c.spoil(&cfg, f)
		_, err := New(cfg)
		require.ErrorContains(t, err, c.want, name)
	}
}

func TestRenewalBesideAnInvalidFile(t *testing.T) {
	ca := trusttest.NewCA(t, "ours")
	cfg, files := ofCluster(t, ca)
	put(t, cfg, "barograph.yml", "rule_files: ['*.rules']")
	r := start(t, cfg)
	renew := func(days int, wantError string) {
		t.Helper()
		expiry := time.Now().AddDate(0, 0, days)
		ca.Issue(files, "node", func(c *x509.Certificate) { c.NotAfter = expiry })
		_, err := r.node.reloadFiles(automatic)
		require.ErrorContains(t, err, wantError)
		require.Equal(t, expiry.Unix(), r.node.trust.ServerTLS().Certificates[0].Leaf.NotAfter.Unix())
	}

	put(t, cfg, "typo.rules", "groups: [{name: g, rules: [{alert: A, expr: 'up =='}]}]")
	renew(90, "typo.rules")

	trusttest.Keys(t, files.GossipKeys, "bb")
	renew(180, "is a duplicate")
	require.Equal(t, byte('a'), r.node.trust.GossipKeys()[0][0])
}

// If a reload finds an invalid certificate or key, it does not apply the configuration file either.
func TestTrustReload(t *testing.T) {
	cfg, f := ofCluster(t, trusttest.NewCA(t, "ours"))
	cfg.Web.EnableLifecycle = true
	r := start(t, cfg)
	require.NoError(t, os.WriteFile(cfg.ConfigFile, []byte(`
global: {external_labels: {dc: b}}
alerting: {alertmanagers: [{static_configs: [{targets: ['am.invalid:9093']}]}]}
`), 0o600))
	trusttest.Keys(t, f.GossipKeys, "aa")
	resp, text := r.do(http.MethodPost, "/-/reload", "")
	require.Equal(t, http.StatusInternalServerError, resp.StatusCode)
	require.Contains(t, text, "the key on line 2 is a duplicate")
	_, text = r.do(http.MethodGet, "/api/v1/status/config", "")
	require.NotContains(t, text, "dc: b")
	_, text = r.do(http.MethodGet, "/api/v1/alertmanagers", "")
	require.NotContains(t, text, "am.invalid")
	trusttest.Keys(t, f.GossipKeys, "ba")
	require.Equal(t, http.StatusOK, r.status(http.MethodPost, "/-/reload"))
	_, text = r.do(http.MethodGet, "/api/v1/alertmanagers", "")
	require.Contains(t, text, "am.invalid")
	_, text = r.do(http.MethodGet, "/metrics", "")
	require.Contains(t, text, "\nbarograph_trust_gossip_keys 2\n")
	require.Contains(t, text, `barograph_trust_certificate_expiry_timestamp_seconds{certificate="own"}`)
	require.Equal(t, http.StatusForbidden, r.status(http.MethodPost, "/api/v1/cluster/remove?node=test"), "removing a node must require --web.enable-admin-api")
	require.Equal(t, http.StatusOK, r.status(http.MethodGet, "/api/v1/cluster/status"))
}
