package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/grafana/regexp"
	"github.com/prometheus/prometheus/model/relabel"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
)

// folder writes files into a new folder, and makes it the working directory.
func folder(t *testing.T, files map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, text := range files {
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	}
}

// typed makes text the standard input.
func typed(t *testing.T, text string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "stdin")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	f, err := os.Open(path)
	require.NoError(t, err)
	before := os.Stdin
	os.Stdin = f
	t.Cleanup(func() {
		os.Stdin = before
		f.Close()
	})
}

func TestCheckConfigWithWebConfig(t *testing.T) {
	folder(t, map[string]string{
		"open.yml":  "",
		"users.yml": "barograph: {access: {anonymous: {roles: [read]}}}",
		"web.yml":   "basic_auth_users: {a: $2y$04$" + strings.Repeat("a", 53) + "}",
	})
	code, _, errOut := do("check", "config", "--web.config.file=web.yml", "open.yml")
	require.Zero(t, code, errOut)
	code, _, errOut = do("check", "config", "--web.config.file=web.yml", "users.yml")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "can't be combined with basic_auth_users")
}

func TestCheckConfigReportsPanic(t *testing.T) {
	// The warnings print the regex of each rule, which panics if it lacks its anchors.
	original := relabel.DefaultRelabelConfig.Regex
	relabel.DefaultRelabelConfig.Regex = relabel.Regexp{Regexp: regexp.MustCompile("")}
	t.Cleanup(func() { relabel.DefaultRelabelConfig.Regex = original })

	folder(t, map[string]string{"a.yml": "receive_relabel_configs: [{target_label: a}]", "b.yml": ""})
	code, out, errOut := do("check", "config", "a.yml", "b.yml")
	require.Equal(t, 1, code)
	require.Regexp(t, "^a.yml: .* has caused a panic", errOut)
	require.Equal(t, "b.yml: the configuration is valid\n", out)
}

func TestCheckConfigWithoutDashboardFolder(t *testing.T) {
	folder(t, map[string]string{"a.yml": "barograph: {ui: {dashboards: boards}}"})
	code, out, errOut := do("check", "config", "a.yml")
	require.Zero(t, code, errOut)
	require.Regexp(t, "warning: barograph.ui.dashboards: .*boards: no such file", out)
}

func TestCheckConfigOfNothing(t *testing.T) {
	code, _, errOut := do("check", "config", "")
	require.Equal(t, 1, code)
	require.Equal(t, "barograph: the name of the configuration file is empty\n", errOut)
}

func TestCheckStandardInput(t *testing.T) {
	folder(t, map[string]string{"r.yml": "groups: []"})
	typed(t, "rule_files: [r.yml, none.yml]\n")
	code, _, errOut := do("check", "config", "-")
	require.Equal(t, 1, code)
	require.Equal(t, "-: rule_files: \"none.yml\" does not exist\n", errOut)

	for _, args := range [][]string{{"check", "rules"}, {"check", "rules", "-"}} {
		typed(t, "groups: [{name: a, rules: [{record: x, expr: up}]}]\n---\ngroups: [{name: b, rules: [{alert: Down, expr: up == 0}]}]\n")
		code, out, errOut := do(args...)
		require.Equal(t, 0, code, errOut)
		require.Equal(t, cli.Stdin+": 2 rules found\n", out)
		typed(t, "groups: [{name: a, rules: [{record: x}]}]\n")
		code, _, _ = do(args...)
		require.Equal(t, 1, code)
	}
}

// The verdict on a configuration, and on the files that it names, is promtool's.
func TestCheckConfigLooksAtNamedFiles(t *testing.T) {
	folder(t, map[string]string{
		"am.json": `[{"targets": ["127.0.0.1:9093"]}]`, "typo.json": `[{"target": ["127.0.0.1:9093"]}]`, "cut.json": "[\n{",
		"url.yml": "- targets: ['http://am']", "r.yml": "groups: []",
	})
	sd := func(file string) string {
		return "alerting: {alertmanagers: [{file_sd_configs: [{files: [" + file + "]}]}]}"
	}
	job := func(keys string) string { return "scrape_configs: [{job_name: a, " + keys + "}]" }
	for text, want := range map[string]string{
		"rule_files: [r.yml, later/*.yml]": "",
		"rule_files: [rulse.yml]":          `rule_files: "rulse.yml" does not exist`,
		"rule_files:\n- r.yml\n-\n":        "rule_files: an entry is empty",
		"rule_files: [r.yml, '']":          "rule_files: an entry is empty",
		"global: {}\n---\n":                "",
		sd("am.json"):                      "",
		sd("later.json"):                   "",
		sd("typo.json"):                    `typo.json: json: unknown field "target"`,
		sd("cut.json"):                     "cut.json:2:1: the file is truncated",
		sd("url.yml"):                      `url.yml: target "http://am" is not HOST:PORT`,
		"alerting: {alertmanagers: [{scheme: HTTPS, static_configs: [{targets: ['a:1']}]}]}":                                                             "",
		"alerting: {alertmanagers: [{static_configs: [{targets: ['http://bad']}], relabel_configs: [{source_labels: [a], target_label: b}]}]}":           `target "http://bad" is not HOST:PORT`,
		"alerting: {alertmanagers: [{static_configs: [{targets: ['http://bad']}], relabel_configs: [{target_label: __address__, replacement: 'a:1'}]}]}": "",
		job("file_sd_configs: [{files: [am.json, later.json]}]"):                                                                                         "",
		job("file_sd_configs: [{files: [typo.json]}]"):                                                                                                   `typo.json: json: unknown field "target"`,
		job("file_sd_configs: [{files: [url.yml]}]"):                                                                                                     `url.yml: target 1 of group url.yml:0: target "http://am" is not HOST:PORT`,
		job("basic_auth: {username: a, password_file: none}"):                                                                                            "",
		job("authorization: {credentials_file: none}"):                                                                                                   `job "a": authorization.credentials_file: stat none: no such file`,
		job("bearer_token_file: none"):                                                                                                                   `job "a": authorization.credentials_file: stat none: no such file`,
		job("tls_config: {cert_file: none, key_file: am.json}"):                                                                                          `job "a": tls_config.cert_file: stat none: no such file`,
		job("tls_config: {cert_file: am.json}"):                                                                                                          "c.yml:1: ",
		job("static_configs: [{targets: [x], labels: {__scrape_timeout__: 2m}}]"):                                                                        "the timeout of 2m0s is longer than the interval of 1m0s",
		job("static_configs: [{targets: ['http://x/']}], relabel_configs: [{action: drop, source_labels: [a]}]"):                                         "",
	} {
		require.NoError(t, os.WriteFile("c.yml", []byte(text), 0o600))
		code, out, errOut := do("check", "config", "c.yml")
		require.Equal(t, want == "", code == 0, "%s: %s", text, errOut)
		require.Contains(t, errOut, want)
		require.Equal(t, strings.Contains(text, "later.json"), strings.Contains(out, "later.json: there is no such file"), out)
		content, said := promtool(t, "check", "config", "c.yml")
		require.Equal(t, want == "", content, "%s: %s", text, said)
	}
}

func TestCheckReadsSecretFiles(t *testing.T) {
	const cause = "unmarked: the text has a NUL character, so it is probably UTF-16"
	folder(t, map[string]string{"unmarked": "p\x00w\x00", "marked": "\xff\xfep\x00w\x00"})
	for _, text := range []string{
		"scrape_configs: [{job_name: a, basic_auth: {username: a, password_file: FILE}}]",
		"scrape_configs: [{job_name: a, bearer_token_file: FILE}]",
		"scrape_configs: [{job_name: a, http_headers: {X-Key: {files: [FILE]}}}]",
		"scrape_configs: [{job_name: a, http_sd_configs: [{url: 'http://a', authorization: {credentials_file: FILE}}]}]",
		"remote_write: [{url: 'http://a', oauth2: {client_id: a, token_url: 'http://a', client_secret_file: FILE}}]",
		"barograph: {regions: [{name: eu, urls: ['http://a'], basic_auth: {username_file: FILE}}]}",
	} {
		require.NoError(t, os.WriteFile("c.yml", []byte(strings.Replace(text, "FILE", "marked", 1)), 0o600))
		code, _, errOut := do("check", "config", "c.yml")
		require.Zero(t, code, errOut)

		require.NoError(t, os.WriteFile("c.yml", []byte(strings.Replace(text, "FILE", "unmarked", 1)), 0o600))
		code, _, errOut = do("check", "config", "c.yml")
		require.Equal(t, 1, code, text)
		require.Contains(t, errOut, cause)
	}

	const routing = "route: {receiver: a}\nreceivers: [{name: a, webhook_configs: [{url_file: unmarked}]}]"
	require.NoError(t, os.WriteFile("am.yml", []byte(routing), 0o600))
	_, out, _ := do("check", "alertmanager", "am.yml")
	require.Contains(t, out, cause)
}

func TestCheckAlertmanager(t *testing.T) {
	const valid = "route: {receiver: a}\ntemplates: [none.tmpl]\nreceivers:\n- name: a\n  feishu_configs: [{url: 'http://localhost/hook'}]\n"
	folder(t, map[string]string{"valid.yml": valid, "typo.yml": strings.Replace(valid, "feishu", "feishoo", 1)})
	code, out, errOut := do("check", "alertmanager", "typo.yml", "valid.yml")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, `typo.yml:5: unknown key "feishoo_configs"`)
	require.Contains(t, out, "valid.yml: the configuration is valid, with 1 route, 1 receiver and 0 inhibition rules\nvalid.yml: warning: templates: no file matches")
}

func TestCheckConfigWithoutFile(t *testing.T) {
	code, _, errOut := do("check", "config", "/does/not/exist")
	require.Equal(t, 1, code)
	require.Equal(t, "/does/not/exist: no such file or directory\n", errOut)
}

func TestCheckConfig(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	good := write("good.yml", "scrape_configs: [{job_name: a}]\nremote_read: [{url: 'http://localhost/'}]\n")
	bad := write("bad.yml", "global:\n  one: 1\nbarograph:\n  two: 2\n")

	code, out, errOut := do("check", "config", good)
	require.Equal(t, 0, code, errOut)
	require.Equal(t, good+": the configuration is valid\n"+good+": note: remote_read is accepted, but has no effect in this version\n", out)

	code, _, errOut = do("check", "config", good, bad, filepath.Join(dir, "none.yml"))
	require.Equal(t, 1, code)
	require.Contains(t, errOut, bad+`:2: unknown key "one" in global`+"\n"+bad+`:4: unknown key "two" in barograph`+"\n")
	require.Contains(t, errOut, "none.yml: ")
}

func TestCheckRules(t *testing.T) {
	code, out, errOut := do("check", "rules", "testdata/rules/site.rules.yml", "testdata/rules/clash.rules.yml")
	require.Equal(t, 0, code, errOut)
	require.Equal(t, "testdata/rules/site.rules.yml: 5 rules found\n"+
		"testdata/rules/clash.rules.yml: 2 rules found\n"+
		"testdata/rules/clash.rules.yml: warning: there is more than one rule twice{}\n", out)
	code, out, errOut = do("check", "rules", "testdata/rules/broken.rules.yml", "testdata/rules/none.yml")
	require.Equal(t, 1, code)
	require.Empty(t, out)
	require.Contains(t, errOut, `testdata/rules/broken.rules.yml:5:15: group "broken", rule 1, "x": could not parse expression: `)
	require.Contains(t, errOut, "testdata/rules/none.yml: open testdata/rules/none.yml: no such file or directory\n")
	for f, good := range map[string]bool{"site": true, "clash": true, "broken": false} {
		content, said := promtool(t, "check", "rules", "testdata/rules/"+f+".rules.yml")
		require.Equal(t, good, content, said)
	}
}

func filesWithPitfalls(t *testing.T) {
	t.Helper()
	folder(t, map[string]string{
		"prometheus.yml": "rule_files: [a.rules]",
		"a.rules": `groups: [{name: g, rules: [{alert: Server, expr: prometheus_ready == 0}, {alert: Slow, expr: 'took_bucket{le="1"}'},
  {alert: Typo, expr: upp or up or ALERTS}]}]`,
		"board.json": "\ufeff" + `{"panels": [{"title": "Took", "targets": [{"expr": "took_bucket{le=\"1\",job=\"$job\"}"}, {"expr": "upp"}]}]}`,
	})
}

func TestCheckWarnsOfPitfalls(t *testing.T) {
	filesWithPitfalls(t)
	for _, args := range [][]string{{"check", "rules", "a.rules"}, {"check", "config", "prometheus.yml"}} {
		code, out, errs := do(args...)
		require.Zero(t, code, errs)
		require.Contains(t, out, "a.rules: warning: rule Server: prometheus_ready is a metric of Prometheus itself")
		require.Contains(t, out, `a.rules: warning: rule Slow: le="1" does not match`)
		require.NotContains(t, out, "Typo")
	}
	code, out, errs := do("check", "dashboards", "a.rules", "missing.json", "board.json")
	require.Equal(t, 1, code)
	require.Contains(t, errs, "a.rules: not a dashboard")
	require.Contains(t, errs, "missing.json")
	require.Contains(t, out, `board.json: warning: panel "Took": le="1" does not match`)
}

func TestCheckAsksANode(t *testing.T) {
	filesWithPitfalls(t)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		data := `[]`
		if r.URL.Path == "/api/v1/status/empty" {
			data = `{"selectors": [{"text": "There is no such metric."}]}`
		} else if selector := r.FormValue("match[]"); selector == "up" || selector == "prometheus_ready" {
			data = `[{"__name__": "` + selector + `"}]`
		}
		_, _ = io.WriteString(w, `{"status": "success", "data": `+data+`}`)
	}))
	defer s.Close()
	code, out, errs := do("check", "rules", "--url="+s.URL, "a.rules")
	require.Zero(t, code, errs)
	require.Contains(t, out, "rule Typo: upp matches no series. There is no such metric.")
	require.Contains(t, out, `rule Slow: le="1" does not match`)
	require.Equal(t, 2, strings.Count(out, "warning"), out)
	_, out, _ = do("check", "dashboards", "--url="+s.URL, "board.json")
	require.Contains(t, out, `panel "Took": upp matches no series.`)

	unreachable := "http://" + loopback.Address()
	code, _, errs = do("check", "rules", "--url="+unreachable, "a.rules")
	require.Equal(t, 1, code)
	require.Contains(t, errs, unreachable)
}

func TestPreviewCountsMatchedSeries(t *testing.T) {
	p := servingWithoutOwnMetrics(t, "")
	dir := t.TempDir()
	samples, config := filepath.Join(dir, "samples.prom"), filepath.Join(dir, "next.yml")
	old := time.Now().AddDate(0, 0, -20).UnixMilli()
	require.NoError(t, os.WriteFile(samples, fmt.Appendf(nil, "revenue{app=\"prod\"} 1 %[1]d\nold 1 %[1]d\nrecent 1\n", old), 0o600))
	p.mustImport(samples)

	require.NoError(t, os.WriteFile(config, []byte(`barograph: {retention: {rules: [
  {match: '{app="prod"}', keep: 30d}, {match: '{env="prod"}', keep: 30d}, {match: '{__name__=~".+"}', keep: 7d}]}}`), 0o600))
	code, out, errOut := do("check", "config", "--url="+p.url, config)
	require.Zero(t, code, errOut)
	require.Regexp(t, `1\. {app="prod"} keeps 30d: it has no series with samples before [-\d]+; it matches 1 series\n`, out)
	require.Contains(t, out, `2. {env="prod"} keeps 30d: it matches no series`+"\n")
	require.Regexp(t, `3\. .* keeps 1w: 1 series loses its samples before [-\d]+, for example of "old"; it matches 2 series\n`, out)
	require.Contains(t, out, "warning: retention rule 2 matches no series")
	require.Equal(t, 1, strings.Count(out, "warning: retention rule"))
}

func TestPreviewShowsTheRetentionOfTheFile(t *testing.T) {
	p := servingWithoutOwnMetrics(t, "", "--storage.retention=60d")
	for setting, want := range map[string]string{"time: 2y, ": "2y", "": "60d"} {
		code, out, errOut := do("check", "config", "--url="+p.url, fileWith(t, "barograph: {retention: {"+setting+"rules: [{match: up, keep: 7d}]}}"))
		require.Zero(t, code, errOut)
		require.Contains(t, out, "Series that match no rule are kept for "+want+".")
	}
}
