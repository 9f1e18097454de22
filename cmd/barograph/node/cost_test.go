package node

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/retentionrules"
	"github.com/barograph-db/barograph/querier/usage"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const noSelfScrape = "barograph: {self_scrape: {enabled: false}}\n"

// ok returns the body of a successful response.
func (r *running) ok(method, path, body string, header ...string) string {
	r.t.Helper()
	resp, text := r.do(method, path, body, header...)
	require.Less(r.t, resp.StatusCode, 300, "%s: %s", path, text)
	return text
}

// countingConfig is testConfig for a node that began to count queries a day ago.
func countingConfig(t *testing.T, text string) Config {
	t.Helper()
	const version, commits, scopes = 1, 0, 0 // See docs/internals/formats/usage.md.
	command := append(binary.AppendVarint([]byte{version}, time.Now().Add(-24*time.Hour).Unix()), commits, scopes)

	cfg := testConfig(t, text)
	cfg.seedStates = func(s states) { s.usage.Apply(command) }
	return cfg
}

// usage returns the report once the node counts, and its metrics by name.
func (r *running) usage(header ...string) (usage.Report, map[string]usage.Metric) {
	r.t.Helper()
	var answer struct{ Data usage.Report }
	eventually(r.t, func() bool {
		answer.Data = usage.Report{}
		require.NoError(r.t, json.Unmarshal([]byte(r.ok(http.MethodGet, usage.Path, "", header...)), &answer))
		return answer.Data.Doubt == ""
	})
	byName := map[string]usage.Metric{}
	for _, m := range answer.Data.Metrics {
		byName[m.Name] = m
	}
	return answer.Data, byName
}

func TestWhatCountsAsUse(t *testing.T) {
	t.Parallel()
	cfg := countingConfig(t, `
rule_files: [rules.yml]
remote_write: [{url: 'http://127.0.0.1:1/', write_relabel_configs: [{source_labels: [__name__], regex: forwarded, action: keep}]}]
barograph: {self_scrape: {enabled: false}, ui: {dashboards: .}}`)
	for name, text := range map[string]string{
		"rules.yml": `groups: [{name: g, rules: [{alert: A, expr: in_rule > 5, annotations: {a: '{{ query "in_template" }}'}}]}]`,
		"d.json":    `{"title": "Mine", "panels": [{"targets": [{"expr": "rate(in_dashboard{a=\"$a\"}[$__interval])"}]}]}`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(cfg.ConfigFile), name), []byte(text), 0o600))
	}
	cfg.Features = []string{"promql-experimental-functions"}
	r := start(t, cfg)
	want := map[usage.Status][]string{
		usage.Used:    {"in_rule", "in_template", "in_dashboard", "instant", "cached", "empty", "federated", "remote_read", "variable", "target_info", "latency"},
		usage.Unknown: {"forwarded", "by_label", "by_prefix"},
		usage.Unused:  {"browsed", "planned", "size", "lonely_count"},
	}
	r.ok(http.MethodPost, "/api/v1/import/prometheus", strings.Join(strings.Fields(`in_rule in_template in_dashboard instant cached empty federated
		remote_read variable target_info forwarded by_label{job="x"} by_prefix browsed planned lonely_count
		latency_bucket{le="1"} latency_sum latency_count size{quantile="0.5"} size_sum size_count`), " 1\n")+" 1\n")
	read, err := (&prompb.ReadRequest{Queries: []*prompb.Query{{Matchers: []*prompb.LabelMatcher{{Name: "__name__", Value: "remote_read"}}}}}).Marshal()
	require.NoError(t, err)
	r.ok(http.MethodPost, "/api/v1/read", string(snappy.Encode(nil, read)))
	for _, expr := range []string{`info(instant)`, `empty{a="b"}`, `{job="x"}`, `{__name__=~"by_pre.*"}`, `latency_count`} {
		r.ok(http.MethodGet, "/api/v1/query?query="+url.QueryEscape(expr), "")
	}
	for _, path := range []string{
		"/api/v1/query_range?query=cached&start=0&end=100&step=1", "/api/v1/query_range?query=cached&start=0&end=100&step=1",
		"/api/v1/query_range?query=cached&start=0&end=100&step=1", "/api/v1/query_range?query=cached&start=0&end=200&step=1",
		"/federate?match[]=federated", "/api/v1/label/job/values?match[]=variable", "/api/v1/query?query=planned&explain=plan",
		"/api/v1/status/tsdb?match[]=browsed", "/api/v1/label/__name__/values", "/api/v1/series?match[]=" + url.QueryEscape(`{__name__=~".+"}`),
	} {
		r.ok(http.MethodGet, path, "")
	}
	require.NoError(t, r.stop())
	r = start(t, cfg)
	_, metrics := r.usage()
	require.Equal(t, usage.Used, metrics["in_rule"].Status, "even before the rules run")
	eventually(t, func() bool { return len(r.ruleGroups()) > 0 })
	report, metrics := r.usage()
	got := map[usage.Status][]string{}
	for _, m := range report.Metrics {
		got[m.Status] = append(got[m.Status], m.Name)
	}
	for status, names := range want {
		require.ElementsMatch(t, names, got[status], status)
	}
	require.Equal(t, "size", report.Metrics[0].Name, "it saves the most")
	require.EqualValues(t, 4, metrics["cached"].Queries)
	require.Equal(t, usage.Readers{Count: 1, Names: []string{"A"}}, metrics["in_rule"].Rules)
	require.Equal(t, usage.Readers{Count: 1, Names: []string{"Mine"}}, metrics["in_dashboard"].Dashboards)
	require.Equal(t, usage.Readers{Count: 1, Names: []string{`{job="x"}`}}, metrics["by_label"].Patterns)
	require.Equal(t, []usage.Suggestion{{Series: 6, YAML: `receive_relabel_configs:
  - source_labels: [__name__]
    regex: "browsed|lonely_count|planned|size|size_count|size_sum"
    action: drop
`}}, report.Suggestions)
}

func TestUsageCountsOtherRegions(t *testing.T) {
	t.Parallel()
	cfg := countingConfig(t, noSelfScrape)
	cfg.Cluster.Region = "west"
	west := start(t, cfg)
	west.ok(http.MethodPost, "/api/v1/import/prometheus", "selected 1\nsummed 1\nlabelled{job=\"x\"} 1\nnever 1\n")
	cfg = testConfig(t, fmt.Sprintf("barograph: {regions: [{name: west, urls: [%q]}]}", west.url))
	cfg.Cluster.Region = "east"
	east := start(t, cfg)
	for _, expr := range []string{`selected[1m]`, `sum(summed)`, `{region="west", job="x"}`} {
		east.ok(http.MethodGet, "/api/v1/query?region=all&query="+url.QueryEscape(expr), "")
	}
	_, metrics := west.usage()
	for name, want := range map[string]usage.Status{"selected": usage.Used, "summed": usage.Used, "labelled": usage.Unknown, "never": usage.Unused} {
		require.Equal(t, want, metrics[name].Status, name)
	}
}

func TestUsageFollowsTheScope(t *testing.T) {
	t.Parallel()
	users := namedUsers(map[string]string{
		"root": "roles: [admin, read]", "blue": "roles: [read, write], scope: {labels: {team: blue}}", "red": "roles: [read, write], scope: {labels: {team: red}}",
	})
	r := start(t, countingConfig(t, users))
	as := func(user string) []string { return []string{"Authorization", "Bearer " + user} }
	for _, team := range []string{"blue", "red"} {
		r.ok(http.MethodPost, "/api/v1/import/prometheus", "shared 1\ncentral 1\n"+team+"_only 1\n", as(team)...)
	}
	r.ok(http.MethodGet, "/api/v1/query?query=shared", "", as("red")...)
	r.ok(http.MethodGet, "/api/v1/query?query=central", "", as("root")...)
	report, metrics := r.usage(as("blue")...)
	require.Len(t, metrics, 3)
	require.Equal(t, usage.Used, metrics["central"].Status)
	require.Equal(t, usage.Metric{Name: "shared", Series: 1, Status: usage.Unused, Sources: []usage.Source{usage.Received}}, metrics["shared"])
	_, metrics = r.usage(as("root")...)
	require.Equal(t, usage.Used, metrics["shared"].Status)

	r.reloadWith(users + report.Suggestions[0].YAML)
	for _, team := range []string{"blue", "red"} {
		r.ok(http.MethodPost, "/api/v1/import/prometheus", `shared{later="1"} 1`+"\n", as(team)...)
	}
	later := r.ok(http.MethodGet, "/api/v1/label/team/values?match[]="+url.QueryEscape(`{later="1"}`), "", as("root")...)
	require.Contains(t, later, `["red"]`, "the rule drops only the series of the scope")
}

func TestReceiveRelabelConfigs(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const rules = `
rule_files: [rules.yml]
receive_relabel_configs:
- {source_labels: [__name__], regex: 'noise|recorded|watched', action: drop}
- {source_labels: [__name__], regex: '(.*m)', target_label: __name__, replacement: new_$1}
- {regex: pod, action: labeldrop}
`
	cfg := testConfig(t, "global: {evaluation_interval: 1s}\nbarograph: {self_scrape: {enabled: false}, push: {interval: 1s}}"+rules)
	require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(cfg.ConfigFile), "rules.yml"),
		[]byte(`groups: [{name: g, rules: [{record: recorded, expr: vector(1)}, {alert: Blind, expr: watched}]}]`), 0o600))
	r := start(t, cfg)
	now := time.Now().UnixMilli()
	v2, err := (&writev2.Request{Symbols: []string{"", "__name__", "noise", "written_m"}, Timeseries: []writev2.TimeSeries{
		{LabelsRefs: []uint32{1, 2}, Samples: []writev2.Sample{{Timestamp: now}}}, {LabelsRefs: []uint32{1, 3}, Samples: []writev2.Sample{{Timestamp: now}}},
	}}).Marshal()
	require.NoError(t, err)
	resp, _ := r.do(http.MethodPost, "/api/v1/write", string(snappy.Encode(nil, v2)),
		"Content-Type", "application/x-protobuf;proto=io.prometheus.write.v2.Request", "Content-Encoding", "snappy")
	require.Equal(t, "2", resp.Header.Get("X-Prometheus-Remote-Write-Samples-Written"))
	require.Contains(t, r.ok(http.MethodPost, "/api/v1/import/prometheus", "watched 1\nimported_m{pod=\"a\"} 1\nimported_m{pod=\"b\"} 1\n"), `"samples":2,"dropped":1`)
	gauge := func(name string) string {
		return fmt.Sprintf(`{"name": %q, "gauge": {"dataPoints": [{"timeUnixNano": "%d000000", "asInt": "1"}]}}`, name, now)
	}
	r.ok(http.MethodPost, "/otlp/v1/metrics", `{"resourceMetrics": [{"scopeMetrics": [{"metrics": [`+gauge("noise")+","+gauge("otlp_m")+`]}]}]}`, "Content-Type", "application/json")
	for range 2 {
		r.ok(http.MethodPut, "/metrics/job/batch", "noise 1\npushed_m 1\n")
	}
	names := func() string { return r.ok(http.MethodGet, "/api/v1/label/__name__/values", "") }
	const want = `["new_imported_m","new_otlp_m","new_pushed_m","new_written_m","push_failure_time_seconds","push_time_seconds","recorded"]`
	eventually(t, func() bool { return strings.Contains(names(), "recorded") })
	require.Contains(t, names(), want)
	require.Contains(t, r.ok(http.MethodGet, "/metrics", ""), `barograph_ingest_dropped_samples_total{rule="1"} 5`+"\n")
	require.Contains(t, r.problem("relabel-merges").Text, `{__name__="imported_m", pod="b"} and another series become {__name__="new_imported_m"}`)
	require.Contains(t, r.problem("relabel-drops-used").Text, "rule 1 of receive_relabel_configs drops watched, which the rule Blind reads")

	require.NoError(t, r.stop())
	r = start(t, cfg)
	stored := len(r.values("new_pushed_m[1h]"))
	eventually(t, func() bool { return len(r.values("new_pushed_m[1h]")) > stored+1 })
	require.Contains(t, names(), want, "a pushed group goes on under its new labels")
}

func TestPendingRetentionRules(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t, noSelfScrape)
	cfg.Web.EnableAdminAPI = true
	r := start(t, cfg)
	old := time.Now().AddDate(0, 0, -10).UnixMilli()
	r.ok(http.MethodPost, "/api/v1/import/prometheus", fmt.Sprintf("a{env=\"dev\"} 1 %[1]d\nb{env=\"dev\"} 1 %[1]d\nslo{env=\"dev\"} 1 %[1]d\nc 1 %[1]d\n", old))
	names := func() string {
		return r.ok(http.MethodGet, "/api/v1/series?match[]="+url.QueryEscape(`{env="dev"}`), "")
	}
	r.reloadWith(`barograph: {self_scrape: {enabled: false}, retention: {rules: [{match: slo, keep: 30d}, {match: '{env="dev"}', keep: 7d}]}}`)
	eventually(t, func() bool {
		return strings.Contains(r.problem("retention-pending").Text, `2 series lose their samples`)
	})
	p := r.problem("retention-pending")
	require.Contains(t, p.Text, `They take effect in 1d. {env="dev"} keeps 1w: 2 series lose their samples before`)
	require.Contains(t, names(), `"a"`)
	require.Equal(t, http.StatusUnprocessableEntity, r.status(http.MethodPost, retentionrules.ConfirmPath+"?id=another"))
	r.ok(http.MethodPost, retentionrules.ConfirmPath+"?id="+strings.Fields(p.Command)[3], "")
	require.Contains(t, names(), `[{"__name__":"slo","env":"dev"}]`)

	require.NoError(t, os.WriteFile(cfg.ConfigFile, []byte("barograph:\n  retention:\n    rules: [{match: slo, keep: 1y}]"), 0o600))
	require.ErrorContains(t, r.node.Reload(), `barograph.yml:3: barograph.retention.rules: rule 1 keeps {__name__="slo"} for 1y, but all samples are deleted after 30d`)
	require.NoError(t, r.stop())
	require.NoError(t, cfg.Storage.Retention.Set("30d,5m:1y"))
	r = start(t, cfg)
	eventually(t, func() bool {
		return strings.Contains(r.ok(http.MethodGet, retentionrules.StatusPath, ""), `"keep":"1y"`)
	})
	require.NotContains(t, names(), `"a"`, "longer rules bring nothing back")
}

func TestUsageSearch(t *testing.T) {
	t.Parallel()
	r := start(t, countingConfig(t, noSelfScrape))
	r.ok(http.MethodPost, "/api/v1/import/prometheus", "Shop_orders 1\ns3_bucket 1\nlatency_bucket{le=\"1\"} 1\nlatency_sum 1\nlatency_count 1\n")
	r.usage()

	for search, want := range map[string]struct{ metric, regex string }{
		"shop_O":      {"Shop_orders", "Shop_orders"},
		"s3":          {"s3_bucket", "s3_bucket"},
		"latency_sum": {"latency", "latency_bucket|latency_count|latency_sum"}, // A histogram is dropped as a whole.
	} {
		var answer struct{ Data usage.Report }
		require.NoError(t, json.Unmarshal([]byte(r.ok(http.MethodGet, usage.Path+"?search="+search, "")), &answer))
		require.Len(t, answer.Data.Metrics, 1, search)
		require.Equal(t, want.metric, answer.Data.Metrics[0].Name)
		require.Len(t, answer.Data.Suggestions, 1, search)
		require.Contains(t, answer.Data.Suggestions[0].YAML, fmt.Sprintf("regex: %q", want.regex))
		require.EqualValues(t, 5, answer.Data.UnusedSeries, "the totals are those of all metrics")
	}
}

func TestNewMetricIsNotUnused(t *testing.T) {
	t.Parallel()
	r := start(t, countingConfig(t, noSelfScrape))
	r.ok(http.MethodPost, "/api/v1/import/prometheus", fmt.Sprintf("old 1 %d\nold 1\nnew 1\n", time.Now().Add(-25*time.Hour).UnixMilli()))
	_, metrics := r.usage()
	require.Equal(t, []usage.Status{usage.Unused, usage.Unknown}, []usage.Status{metrics["old"].Status, metrics["new"].Status})
}

func TestNothingIsUnusedOnTheFirstDay(t *testing.T) {
	t.Parallel()
	r := start(t, testConfig(t, noSelfScrape))
	r.ok(http.MethodPost, "/api/v1/import/prometheus", fmt.Sprintf("old 1 %d\nold 1\n", time.Now().Add(-25*time.Hour).UnixMilli()))

	var answer struct{ Data usage.Report }
	eventually(t, func() bool {
		require.NoError(t, json.Unmarshal([]byte(r.ok(http.MethodGet, usage.Path, "")), &answer))
		return !answer.Data.Since.IsZero()
	})
	require.Equal(t, "Queries have been counted for less than a day.", answer.Data.Doubt)
	require.Equal(t, usage.Unknown, answer.Data.Metrics[0].Status)
	require.Empty(t, answer.Data.Suggestions)
}

func TestNothingIsUnusedWhileADashboardIsBroken(t *testing.T) {
	t.Parallel()
	cfg := countingConfig(t, "barograph: {self_scrape: {enabled: false}, ui: {dashboards: .}}")
	r := start(t, cfg)
	r.ok(http.MethodPost, "/api/v1/import/prometheus", "m 1\n")
	_, metrics := r.usage()
	require.Equal(t, usage.Unused, metrics["m"].Status)

	require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(cfg.ConfigFile), "cut.json"), []byte(`{"panels": [`), 0o600))
	var answer struct{ Data usage.Report }
	require.NoError(t, json.Unmarshal([]byte(r.ok(http.MethodGet, usage.Path, "")), &answer))
	require.Contains(t, answer.Data.Doubt, `cut.json" can't be loaded`)
	require.Equal(t, usage.Unknown, answer.Data.Metrics[0].Status)
	require.Empty(t, answer.Data.Suggestions)
}
