package node

import (
	"crypto/x509"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/bcrypt"

	"github.com/barograph-db/barograph/cluster/trust/trusttest"
)

// startRegion runs a node that is a region.
func startRegion(t *testing.T, name, text string, change ...func(*Config)) *running {
	cfg := testConfig(t, text)
	cfg.Cluster.Region = name
	for _, c := range change {
		c(&cfg)
	}
	return start(t, cfg)
}

const quiet = "self_scrape: {enabled: false}"

// TestRegions asks two nodes with different samples as one.
func TestRegions(t *testing.T) {
	sh := startRegion(t, "shanghai", "barograph: {"+quiet+"}")
	bj := startRegion(t, "beijing", fmt.Sprintf("global: {external_labels: {region: beijing, dc: 1}}\nbarograph: {%s, regions: [{name: shanghai, urls: ['%s/']}]}", quiet, sh.url))
	for r, text := range map[*running]string{
		sh: "m{job=\"a\"} 1\nm{job=\"b\",region=\"pudong\"} 2\n", bj: "m{job=\"a\"} 4\n",
	} {
		resp, text := r.do(http.MethodPost, "/api/v1/import/prometheus", text)
		require.Equal(t, http.StatusOK, resp.StatusCode, text)
	}
	ask := func(path string, form ...string) string {
		resp, text := bj.do(http.MethodGet, path, "")
		if len(form) > 0 {
			resp, text = bj.do(http.MethodPost, path, form[0], "Content-Type", "application/x-www-form-urlencoded")
		}
		require.Equal(t, http.StatusOK, resp.StatusCode, text)
		require.NotContains(t, text, "warnings")
		return text
	}
	query := func(expr string) string { return "/api/v1/query?query=" + url.QueryEscape(expr) }

	require.Contains(t, ask(query("sum(m)")), `"4"]`, "local, as without regions")
	require.Contains(t, ask(query("sum(m)")+"&region=all"), `"7"]`)
	require.Contains(t, ask("/api/v1/query", "region=all&query=sum(m)"), `"7"]`)
	require.Contains(t, ask("/region/all"+query("sum(m)")), `"7"]`)
	require.Contains(t, ask("/prometheus/region/beijing%2Cshanghai"+query("sum(m)")), `"7"]`)
	require.Contains(t, ask(query("sum(m)")+"&region=shanghai"), `"3"]`)
	require.Contains(t, ask(query(`sum(m{region="shanghai"})`)+"&region=all"), `"3"]`)
	require.Contains(t, ask(query(`m{exported_region="pudong"}`)+"&region=all"),
		`{"metric":{"__name__":"m","exported_region":"pudong","job":"b","region":"shanghai"}`)
	require.Contains(t, ask("/api/v1/labels?region=all"), `["__name__","exported_region","job","region"]`)
	require.Contains(t, ask("/api/v1/label/region/values?region=all"), `["beijing","shanghai"]`)
	require.Contains(t, ask("/region/all/api/v1/label/exported_region/values"), `["pudong"]`)
	require.Equal(t, 3, strings.Count(ask("/api/v1/series?match[]=m&region=all"), "__name__"))
	require.Contains(t, ask("/api/v1/status/tsdb?region=all"), `"numSeries":3`)
	federated := ask("/federate?match[]=m&region=all")
	require.Contains(t, federated, `m{job="a",region="shanghai",instance=""} 1`)
	require.NotContains(t, federated, "dc", "this region's external labels are not the others'")
	require.Contains(t, ask("/region/all/api/v1/rules"), "groups", "what does not read series is this node's")

	for path, text := range map[string]string{
		query("m") + "&region=nowhere": `region \"nowhere\" is unknown; the regions are beijing, shanghai`,
		"/region/x" + query("m"):       `region \"x\" is unknown`,
	} {
		resp, body := bj.do(http.MethodGet, path, "")
		require.Equal(t, http.StatusBadRequest, resp.StatusCode, body)
		require.Contains(t, body, text)
	}
	resp, _ := bj.do(http.MethodPost, "/region/all/api/v1/import/prometheus", "n 1\n")
	require.Equal(t, http.StatusNotFound, resp.StatusCode, "regions only read from each other")
	require.Equal(t, http.StatusNotFound, sh.status(http.MethodGet, "/region/all/api/v1/query?query=m"), "it knows no others")
	_, text := sh.do(http.MethodGet, query("sum(m)")+"&region=all", "")
	require.Contains(t, text, `"3"]`, "as before there were regions")
}

// TestRegionWithUsers has TLS and users, as for any client.
func TestRegionWithUsers(t *testing.T) {
	files := trusttest.FilesIn(t.TempDir())
	trusttest.NewCA(t, "authority").Issue(files, "sh", func(c *x509.Certificate) { c.DNSNames = []string{"sh"} })
	hash, err := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
	require.NoError(t, err)
	sh := startRegion(t, "shanghai", "barograph: {"+quiet+"}", func(c *Config) {
		c.Web.ConfigFile = filepath.Join(t.TempDir(), "web.yml")
		require.NoError(t, os.WriteFile(c.Web.ConfigFile, []byte(fmt.Sprintf(
			"tls_server_config: {cert_file: %s, key_file: %s}\nbasic_auth_users: {beijing: '%s'}", files.Cert, files.Key, hash)), 0o600))
	})
	ca := files.CA
	entry := func(file string) string {
		return fmt.Sprintf("barograph: {%s, regions: [{name: shanghai, urls: ['%s'], tls_config: {ca_file: %s, server_name: sh}, basic_auth: {username: beijing, password_file: %s}}]}",
			quiet, strings.Replace(sh.url, "http:", "https:", 1), ca, file)
	}
	cfg := testConfig(t, entry("right"))
	cfg.Cluster.Region = "beijing"
	put(t, cfg, "right", "secret")
	put(t, cfg, "wrong", "guess")
	bj := start(t, cfg)
	const (
		strict = "/region/all/api/v1/query?query=m"
		query  = "/partial" + strict
	)
	_, text := bj.do(http.MethodGet, query, "")
	require.NotContains(t, text, "warnings")

	require.NoError(t, os.WriteFile(cfg.ConfigFile, []byte(entry("wrong")), 0o600))
	require.NoError(t, bj.node.Reload())
	_, text = bj.do(http.MethodGet, query, "")
	require.Contains(t, text, "region shanghai is left out")
	require.Contains(t, text, "401 Unauthorized: check the credentials")
	require.NotContains(t, text, "guess")
	for _, path := range []string{strict, query + "&partial_response=false", "/region/all/federate?match[]=m", "/region/all/api/v1/metadata"} {
		resp, text := bj.do(http.MethodGet, path, "")
		require.Equal(t, http.StatusServiceUnavailable, resp.StatusCode, path)
		require.Regexp(t, "region shanghai: .*; add partial_response=true", text)
	}
	require.Equal(t, http.StatusOK, bj.status(http.MethodGet, "/partial/region/all/federate?match[]=m"))
	require.Equal(t, http.StatusNotFound, bj.status(http.MethodPost, "/partial/api/v1/import/prometheus"))

	ca = "none"
	require.NoError(t, os.WriteFile(cfg.ConfigFile, []byte(entry("right")), 0o600))
	require.NoError(t, bj.node.Reload())
	_, text = bj.do(http.MethodGet, query, "")
	require.Contains(t, text, "region shanghai is left out")
	require.Contains(t, text, "none: no such file or directory; correct barograph.regions and reload")

	ca = files.CA
	require.NoError(t, os.WriteFile(cfg.ConfigFile, []byte(entry("right")), 0o600))
	require.NoError(t, bj.node.Reload())
	_, text = bj.do(http.MethodGet, query, "")
	require.NotContains(t, text, "warnings")
}
