package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
)

// watchedBy returns the URL of a proxy for a node. It shows each request to watch, which may respond itself by returning true.
func watchedBy(t *testing.T, p *process, watch func(http.ResponseWriter, *http.Request) bool) string {
	t.Helper()
	node, err := url.Parse(p.url)
	require.NoError(t, err)
	forward := httputil.NewSingleHostReverseProxy(node)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !watch(w, r) {
			forward.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL
}

// nodeWithHistory has an hour of two series on each of the days 40, 3 and 2 before today.
func nodeWithHistory(t *testing.T) *process {
	t.Helper()
	p, blocks := serving(t, t.TempDir(), "--storage.retention=1y"), t.TempDir()
	counter := func(i int) float64 { return float64(i) }
	for _, day := range []int{40, 3, 2} {
		addBlock(t, blocks,
			every15s(daysAgo(day), time.Hour, counter, "__name__", "took_bucket", "le", "1", "replica", "a"),
			every15s(daysAgo(day), time.Hour, counter, "__name__", "other"))
	}
	p.mustImport("--keep-bounds", blocks)
	return p
}

const samplesPerDay = 240 // of a series of nodeWithHistory

func TestImportFromURL(t *testing.T) {
	from, to := nodeWithHistory(t), serving(t, t.TempDir(), "--storage.retention=10d,5m:1y")

	for range 2 {
		code, out, errOut := do("import", "--url="+to.url, "--match=took_bucket", "--drop-label=replica", "--label=site=east", from.url+"/api/v1/read")
		require.Zero(t, code, errOut)
		require.Contains(t, out, fmt.Sprint("sent ", 3*samplesPerDay, " samples"))
		require.Contains(t, out, "only in downsampled form")
		require.Contains(t, out, "by the chunk API of Barograph")
		require.Equal(t, []string{fmt.Sprint(3 * samplesPerDay)}, to.valuesAt(`count_over_time(took_bucket{le="1.0",site="east",replica=""}[50d])`, time.Now()))
	}
	require.Empty(t, to.valuesAt(`count_over_time(other[50d])`, time.Now()))

	short := serving(t, t.TempDir(), "--storage.retention=10d")
	code, _, errOut := do("import", "--url="+short.url, "--match=other", from.url)
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "older than the server's retention")
	require.Equal(t, []string{fmt.Sprint(2 * samplesPerDay)}, short.valuesAt(`count_over_time(other[50d])`, time.Now()))
}

func TestImportFromURLIsResumed(t *testing.T) {
	from, to := nodeWithHistory(t), serving(t, t.TempDir(), "--storage.retention=1y")
	stored := func() string { return strings.Join(to.valuesAt(`count_over_time(other[50d])`, time.Now()), "") }

	// The source revokes the credentials once the first day has arrived.
	revoking := watchedBy(t, from, func(w http.ResponseWriter, _ *http.Request) bool {
		revoked := stored() != ""
		if revoked {
			http.Error(w, "the token has expired", http.StatusUnauthorized)
		}
		return revoked
	})
	code, _, errOut := do("import", "--url="+to.url, "--match=other", revoking)
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "the token has expired (set BAROGRAPH_SOURCE_TOKEN")
	_, resume, found := strings.Cut(strings.TrimSpace(errOut), "run the same command with ")
	require.True(t, found, errOut)

	code, out, errOut := do("import", "--url="+to.url, "--match=other", resume, from.url)
	require.Zero(t, code, errOut)
	require.Contains(t, out, fmt.Sprint("sent ", 2*samplesPerDay, " samples"))
	require.Equal(t, fmt.Sprint(3*samplesPerDay), stored())
}

func TestImportKeepsTheCredentialsOfTwoServersApart(t *testing.T) {
	from, to := nodeWithHistory(t), serving(t, t.TempDir(), "--storage.retention=1y")
	var seen sync.Map
	noting := func(server string, p *process) string {
		return watchedBy(t, p, func(_ http.ResponseWriter, r *http.Request) bool {
			seen.Store(fmt.Sprintf("%s: %q %q %q", server, r.Header.Get("Authorization"), r.Header.Get("X-Scope-OrgID"), r.Header.Get("X-Key")), true)
			r.Header.Del("X-Scope-OrgID")
			return false
		})
	}
	source, target, elsewhere := noting("source", from), noting("target", to), noting("elsewhere", from)
	redirecting := watchedBy(t, from, func(w http.ResponseWriter, r *http.Request) bool {
		http.Redirect(w, r, elsewhere+r.URL.RequestURI(), http.StatusTemporaryRedirect)
		return true
	})

	t.Setenv(cli.EnvToken, "ours")
	t.Setenv(cli.EnvTenant, "our-tenant")
	imports := func(args ...string) {
		code, _, errOut := do(append([]string{"import", "--url=" + target, "--match=other", fmt.Sprint("--start=", daysAgo(2).Unix())}, args...)...)
		require.Zero(t, code, errOut)
	}
	imports(source)
	t.Setenv("BAROGRAPH_SOURCE_TOKEN", "theirs")
	imports("--source.tenant=their-tenant", "--source.header=X-Key: key", source)
	imports("--source.tenant=their-tenant", "--source.header=X-Key: key", redirecting)

	var all []string
	for request := range seen.Range {
		all = append(all, request.(string))
	}
	require.ElementsMatch(t, []string{
		`target: "Bearer ours" "our-tenant" ""`, `source: "" "" ""`, `source: "Bearer theirs" "their-tenant" "key"`, `elsewhere: "" "" ""`,
	}, all)
}

func TestImportNamesTheWrongKindOfInput(t *testing.T) {
	dir := t.TempDir()
	file := func(content string) string {
		f, err := os.CreateTemp(dir, "input")
		require.NoError(t, err)
		require.NoError(t, f.Close())
		require.NoError(t, os.WriteFile(f.Name(), []byte(content), 0o600))
		return f.Name()
	}
	victoria := filepath.Join(dir, "victoria")
	for _, name := range []string{"data", "indexdb"} {
		require.NoError(t, os.MkdirAll(filepath.Join(victoria, name), 0o700))
	}
	unfinished := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(unfinished, "barograph-export.json"), []byte(`{"version":1,"end":1000}`), 0o600))
	const export = `{"metric":{"__name__":"up"},"values":[1],"timestamps":[1]}` + "\n"
	webPage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html>Log in</html>") }))
	defer webPage.Close()
	node := serving(t, t.TempDir())

	for _, c := range []struct {
		want string
		args []string
	}{
		{"seems to have the data of VictoriaMetrics", []string{victoria}},
		{"seems to be a JSON export of VictoriaMetrics", []string{file(export)}},
		{"seems to be a JSON export of VictoriaMetrics", []string{file(zipped(t, export))}},
		{"native export of VictoriaMetrics", []string{file(strings.Repeat("\x00", 16))}},
		{"is unfinished; run barograph export again", []string{unfinished}},
		{"the file is JSON", []string{file(`{"name":"up"}`)}},
		{"the file is a web page", []string{file("<!DOCTYPE html>\n")}},
		{"the file is an archive", []string{file(zipped(t, "data/"+strings.Repeat("\x00", 252)+"ustar"))}},
		{"a part of a Prometheus block", []string{file("\xba\xaa\xd7\x00\x02")}},
		{"write http://prometheus:9090", []string{"prometheus:9090"}},
		{"copy a Thanos or Mimir bucket to a directory", []string{"s3://bucket"}},
		{"the server to import into goes in --url", []string{file("up 1\n"), node.url}},
		{"ends in /prometheus", []string{webPage.URL}},
		{"--match works only with the URL", []string{"--match=up", dir}},
		{"--tenant-label works only with data directories", []string{"--tenant-label=t", webPage.URL}},
		{"is not a series selector", []string{"--match=sum(up)", webPage.URL}},
		{"must be a name, a colon and a value", []string{"--source.header=secret", webPage.URL}},
	} {
		code, _, errOut := do(append([]string{"import", "--url=" + node.url}, c.args...)...)
		require.Equal(t, 1, code, c.args)
		require.Contains(t, errOut, c.want)
	}
}

func TestImportSaysThatItRetries(t *testing.T) {
	var asked atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/v1/import/chunks" && asked.Add(1) == 1 {
			http.Error(w, "starting", http.StatusServiceUnavailable)
			return
		}
		http.Error(w, "denied", http.StatusForbidden)
	}))
	defer server.Close()

	code, _, errOut := do("import", "--url="+server.URL, server.URL+"/source")
	require.Equal(t, 1, code)
	require.Regexp(t, "warning: .*starting.*; retrying", errOut)
}

func TestImportContinuesTheSeriesOfRemoteWrite(t *testing.T) {
	importContinuesTheSeriesOfRemoteWrite(t, oneNode)
}

// An import keeps the external labels with which the source's series have already arrived, and only those.
func importContinuesTheSeriesOfRemoteWrite(t *testing.T, deploy deployment) {
	config := filepath.Join(t.TempDir(), "prometheus.yml")
	require.NoError(t, os.WriteFile(config, []byte("global: {external_labels: {cluster: dc1, env: prod, replica: a}}"), 0o600))
	from := serving(t, t.TempDir(), "--config.file="+config)
	put := func(p *process, text string) {
		file := filepath.Join(t.TempDir(), "samples.prom")
		require.NoError(t, os.WriteFile(file, []byte(text+" 7\n"), 0o600))
		p.mustImport(file)
	}
	put(from, `sessions{instance="app"}`)
	put(from, `stored{instance="app",env="prod"}`)

	const labelled = `{instance="app",cluster="dc1",env="prod",replica=""}`
	const bare = `{instance="app",cluster="",env="",replica=""}`
	for name, c := range map[string]struct {
		onServer, want, series string
		flags                  []string
	}{
		"remote write":     {onServer: `sessions{instance="app",cluster="dc1",env="prod"}`, want: labelled, series: "1"},
		"another sender":   {onServer: `sessions{instance="app",cluster="dc2",env="prod"}`, want: bare, series: "2"},
		"another instance": {onServer: `sessions{instance="db",env="prod"}`, want: bare, series: "2"},
		"a stored label":   {onServer: `stored{instance="app",env="prod"}`, want: bare, series: "1"},
		"on request":       {onServer: `sessions{instance="app",cluster="dc1"}`, want: bare, series: "2", flags: []string{"--no-keep-external-labels"}},
	} {
		t.Run(name, func(t *testing.T) {
			to := deploy(t)
			put(to, c.onServer)
			for range 2 {
				to.mustImport(append(c.flags, "--match=sessions", from.url)...)
			}
			afterwards := time.Now().Add(time.Minute)
			require.Equal(t, []string{"7"}, to.valuesAt("sessions"+c.want, afterwards))
			require.Equal(t, []string{c.series}, to.valuesAt("count(sessions)", afterwards))
		})
	}
}
