//go:build !race

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// ask returns the body of an answer, of which nothing was kept from earlier ones.
func ask(t *testing.T, addr, path string) string {
	t.Helper()
	req, err := http.NewRequest(http.MethodGet, "http://"+addr+path, http.NoBody)
	require.NoError(t, err)
	req.Header.Set("Cache-Control", "no-store")
	resp, err := client.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, resp.StatusCode, "%s: %s", path, text)
	return string(text)
}

// write sends samples as text.
func write(t *testing.T, addr, text string) {
	t.Helper()
	resp, err := client.Post("http://"+addr+"/api/v1/import/prometheus", "text/plain", strings.NewReader(text))
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, resp.StatusCode, "%s", body)
}

// Regions and standbys of the previous release work together with those of this build.
func TestRegionsOfAnEarlierBuild(t *testing.T) {
	testenv.Long(t)
	apart(t)
	type end struct{ region, program, addr, backup string }
	old := end{"shanghai", previousRelease.build(t), loopback.Address(), loopback.Address()}
	now := end{"beijing", binary, loopback.Address(), loopback.Address()}
	dir := t.TempDir()
	node := func(program, addr, region, config string) {
		name := filepath.Join(dir, strings.ReplaceAll(addr, ":", "-"))
		require.NoError(t, os.WriteFile(name+".yml", []byte("barograph: {self_scrape: {enabled: false}, "+config+"}"), 0o600))
		launch(t, "http://"+addr+"/-/ready", name+".log", program, "serve", "--storage.path="+name, "--web.listen-address="+addr,
			"--cluster.region="+region, "--config.file="+name+".yml")
	}
	for _, pair := range [][2]end{{old, now}, {now, old}} {
		own, other := pair[0], pair[1]
		node(own.program, own.addr, own.region, fmt.Sprintf("regions: [{name: %s, urls: ['http://%s']}]", other.region, other.addr))
		at := time.Now()
		write(t, own.addr, fmt.Sprintf("m{at=%q} 1 %d\nm{at=%q} 2 %d\n", own.region, at.Add(-time.Hour).UnixMilli(), own.region, at.UnixMilli()))
	}
	for _, pair := range [][2]end{{old, now}, {now, old}} {
		own, other := pair[0], pair[1]
		eventually(t, time.Minute, own.region+" answers for both", func() bool {
			text := ask(t, own.addr, "/api/v1/query?region=all&query="+url.QueryEscape("sum by (region) (sum_over_time(m[2h]))"))
			return strings.Count(text, `"3"]`) == 2 && !strings.Contains(text, "warnings")
		})
		node(own.program, own.backup, other.region, fmt.Sprintf("follow: {urls: ['http://%s'], every: 1s}", other.addr))
		eventually(t, time.Minute, other.region+" has a copy", func() bool {
			return strings.Contains(ask(t, own.backup, "/api/v1/query?query="+url.QueryEscape("sum_over_time(m[2h])")), `"3"]`)
		})
	}
}

const keptRules = `
groups:
- name: kept
  interval: 1s
  rules:
  - {record: "m:sum", expr: sum(m)}
  - {alert: Fires, expr: m > 0}
  - {alert: Waits, expr: m > 0, for: 1h}
`

// A data directory of the release before regions is opened with regions. Each series and alert is as before.
func TestRegionsWithOldData(t *testing.T) {
	testenv.Long(t)
	apart(t)
	dir, addr := t.TempDir(), loopback.Address()
	config := filepath.Join(dir, "barograph.yml")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "rules.yml"), []byte(keptRules), 0o600))
	require.NoError(t, os.WriteFile(config, []byte("rule_files: [rules.yml]"), 0o600))
	run := func(program string, args ...string) *process {
		return launch(t, "http://"+addr+"/-/ready", filepath.Join(dir, "log"), program, append([]string{
			"serve", "--storage.path=" + filepath.Join(dir, "data"), "--web.listen-address=" + addr, "--config.file=" + config,
		}, args...)...)
	}
	p := run(release01.build(t))
	now := time.Now()
	var text strings.Builder
	for i := range 3 * 24 * 60 {
		at := now.Add(-time.Duration(i) * time.Minute).UnixMilli()
		fmt.Fprintf(&text, "m{i=\"1\"} %d %d\nm{i=\"2\",region=\"own\"} %g %d\n", 1+i%90, at, 1+float64(i%7)/10, at)
	}
	write(t, addr, text.String())
	active := func() (all []string) {
		got, err := newAPI(t, addr).Alerts(t.Context())
		require.NoError(t, err)
		for _, one := range got.Alerts {
			all = append(all, fmt.Sprint(one.Labels, one.State, one.ActiveAt))
		}
		slices.Sort(all)
		return all
	}
	eventually(t, time.Minute, "alerts are active", func() bool { return len(active()) == 4 })
	alerts, all, before := active(), "", ""
	eventually(t, time.Minute, "rules have results", func() bool {
		until := time.Now().Add(-arrives - 2*time.Second).UnixMilli() // Later results may still be written.
		all = fmt.Sprintf("/api/v1/query?query=%s&time=%d.%03d", url.QueryEscape(`{__name__=~"m|m:sum|ALERTS|ALERTS_FOR_STATE"}[4d]`), until/1000, until%1000)
		before = ask(t, addr, all)
		return strings.Count(before, "__name__") == 2+1+4+4
	})
	require.Zero(t, p.terminate())

	require.NoError(t, os.WriteFile(config, []byte("rule_files: [rules.yml]\nbarograph: {regions: [{name: beijing, urls: ['http://127.0.0.1:1']}]}"), 0o600))
	run(binary, "--cluster.region=shanghai")
	require.Equal(t, before, ask(t, addr, all))
	eventually(t, time.Minute, "the alerts are as before", func() bool { return slices.Equal(alerts, active()) })
	require.Contains(t, ask(t, addr, "/api/v1/query?region=shanghai,beijing&query=m"), `"exported_region":"own","i":"2","region":"shanghai"`)
	require.Equal(t, alerts, active())
}
