package node

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// routeCall is a request of the isolation test.
type routeCall struct {
	port                            access.Port // 0 is the main port
	method, path, contentType, body string
	pattern                         string // of its route, if it was made from one
}

func (c routeCall) String() string {
	port := ""
	if c.port == access.PushPort {
		port = " on the push port"
	}
	return fmt.Sprintf("%s %s%s %.200q", c.method, c.path, port, c.body)
}

// isolationQueries try each way in which the engine selects series.
var isolationQueries = []string{
	`{__name__=~".+"}`,
	`requests_total[10m]`,
	`sum(rate(requests_total[5m]))`,
	`sum by (team, path) (requests_total)`,
	`count by (__name__, team) ({__name__=~".+"})`,
	`topk(1, requests_total)`,
	`count_values("value", requests_total)`,
	`requests_total{team!="blue"} or requests_total{team=~"ri.*"} offset 1m`,
	`max_over_time(sum(requests_total)[10m:1m])`,
	`info(requests_total)`,
	`absent(requests_total{path=~"/class.*"})`,
	`classifie_total or requests_total{path="/classifie"} or requests_total{classifie="a"}`, // Explanations suggest similar names.
	`requests_total / on () requests_total`,                                                 // The error quotes series.
}

// wildcards are the values for the wildcards of patterns.
var wildcards = map[string][]string{
	"{name}":      {"__name__", "team", "path"},
	"{namespace}": {"shop"},
	"{group}":     {"requests"},
	"{group...}":  {"job/batch", "job/batch/team/rival", "job/batch/team/green"},
	"{$}":         {""},
}

var wildcard = regexp.MustCompile(`\{[^}]*\}`)

// pathsOf returns paths that match a pattern.
func pathsOf(pattern string) (paths []string) {
	name := wildcard.FindString(pattern)
	if name == "" {
		return []string{pattern}
	}
	values := wildcards[name]
	if values == nil {
		values = []string{"unknown"}
	}
	for _, v := range values {
		paths = append(paths, pathsOf(strings.Replace(pattern, name, v, 1))...)
	}
	return paths
}

// parametersOf returns the sets of parameters for a route. Each has all that the routes need, so that a new route gets them too.
func (m *isolation) parametersOf(r access.Route) (all []url.Values) {
	add := func(query string, more ...string) {
		v := url.Values{"query": {query}, "step": {"60"}}
		for name, t := range map[string]time.Time{"start": m.at.Add(-20 * time.Minute), "end": m.at, "time": m.at} {
			v.Set(name, fmt.Sprint(t.Unix()))
		}
		for pair := range slices.Chunk(more, 2) {
			v.Add(pair[0], pair[1])
		}
		all = append(all, v)
	}
	const everything = `{__name__=~".+"}`
	add(everything, "match[]", everything)
	if r.Roles == access.Public || !r.Scoped {
		return all
	}
	add(everything)
	add(`requests_total{team="rival"}`, "match[]", `{team="rival"}`, "owner", "rival")
	add(`requests_total`, "match[]", `requests_total`, "match[]", `{path=~".+"}`, "metric", "requests_total")
	switch r.Pattern {
	case "GET /api/v1/rules", "GET /api/v1/alerts":
		add(everything, "sent_labels", "true")
		add(everything, "check_selectors", "true")
	case "GET /api/v2/alerts", "GET /api/v2/alerts/groups", "GET /api/v2/silences", "GET /api/v2/routes":
		add(everything, "filter", `team="rival"`)
	case "GET /api/v2/silences/preview":
		add(everything, "matchersText", `alertname=~".+"`)
	case "GET /api/v1/pushed_groups":
		add(everything, "search", "rival")
	case "GET /api/v1/pushed_groups/series":
		for _, path := range wildcards["{group...}"] {
			add(everything, "path", path)
		}
	case "POST /api/v1/rules/backtest":
		add(everything, "expr", "requests_total", "interval", "1m")
		add(everything, "expr", "requests_total", "interval", "1m", "global", "true")
		add(everything, "file", "shop", "rule_group", "requests", "rule_name", "Requests", "owner", "rival", "interval", "1m")
	}
	if !strings.HasPrefix(r.Pattern, "GET /api/v1/query") && r.Pattern != "GET /api/v1/status/empty" {
		return all
	}
	for _, query := range isolationQueries[1:] {
		add(query)
	}
	add(`sum by (path) (requests_total)`, "pushdown", "0")
	add(`sum by (path) (requests_total)`, "explain", "1", "stats", "all")
	add(`sum by (path) (requests_total)`, "explain", "plan")
	return all
}

// callsOf returns the calls of all routes that keep accepts, also over regions.
func (m *isolation) callsOf(keep func(access.Route) bool) (all []routeCall) {
	for _, r := range access.Routes() {
		if !keep(r) {
			continue
		}
		method, pattern, _ := strings.Cut(r.Pattern, " ")
		var calls []routeCall
		for _, path := range pathsOf(pattern) {
			for _, v := range m.parametersOf(r) {
				calls = append(calls, routeCall{path: path + "?" + v.Encode()})
			}
		}
		if pattern == "/api/v1/read" && method == http.MethodPost {
			calls = m.remoteReads()
		}
		for _, c := range calls {
			c.port, c.method, c.pattern = r.Port, method, r.Pattern
			all = append(all, c)
			if r.Port == access.MainPort && r.Effect == access.Reads && r.Scoped && r.Roles != access.Public {
				c.path = "/region/all" + c.path
				all = append(all, c)
			}
		}
	}
	return all
}

// describedCalls returns the requests of TestOpenAPI, which have a valid body for each route.
func describedCalls() (all []routeCall) {
	for _, q := range requests {
		c := routeCall{method: q.method, contentType: q.contentType, body: q.body}
		if q.form != "" {
			c.method, c.contentType, c.body = http.MethodPost, "application/x-www-form-urlencoded", q.form
		} else if c.method == "" {
			c.method = http.MethodGet
		}
		c.path = strings.NewReplacer("{", "%7B", "}", "%7D").Replace(q.path)
		all = append(all, c)
	}
	return all
}

func (m *isolation) protobuf(path string, message interface{ Marshal() ([]byte, error) }) routeCall {
	body, err := message.Marshal()
	require.NoError(m.t, err)
	return routeCall{method: http.MethodPost, path: path, contentType: "application/x-protobuf", body: string(snappy.Encode(nil, body))}
}

func (m *isolation) remoteReads() (all []routeCall) {
	for _, typ := range []prompb.ReadRequest_ResponseType{prompb.ReadRequest_SAMPLES, prompb.ReadRequest_STREAMED_XOR_CHUNKS} {
		all = append(all, m.protobuf("/api/v1/read", &prompb.ReadRequest{
			AcceptedResponseTypes: []prompb.ReadRequest_ResponseType{typ},
			Queries: []*prompb.Query{{
				EndTimestampMs: m.at.UnixMilli(), Matchers: []*prompb.LabelMatcher{{Type: prompb.LabelMatcher_RE, Name: "__name__", Value: ".+_total"}},
			}},
		}))
	}
	return all
}

// history returns a counter with an exemplar and a sample a minute, until shortly before the test began.
func (m *isolation) history(value float64, trace string, pairs ...string) (s prompb.TimeSeries) {
	for pair := range slices.Chunk(pairs, 2) {
		s.Labels = append(s.Labels, prompb.Label{Name: pair[0], Value: pair[1]})
	}
	const samples = 30
	for i := range samples {
		t := m.began.Add(time.Duration(i+1-samples)*time.Minute - time.Second)
		s.Samples = append(s.Samples, prompb.Sample{Timestamp: t.UnixMilli(), Value: value * float64(i+1) / samples})
	}
	s.Exemplars = []prompb.Exemplar{{Labels: []prompb.Label{{Name: "trace", Value: trace}}, Value: value, Timestamp: s.Samples[samples-1].Timestamp}}
	return s
}

// dataset describes the data of a user. All users have the same names for metrics, groups and HA pairs.
type dataset struct {
	user    string
	text    string // in labels, exemplars and rules
	help    string
	value   float64
	replica string // of the HA pair
	team    string // is sent by a user without forced labels
}

// writes returns the calls that store a dataset.
func (m *isolation) writes(d dataset) []routeCall {
	history := func(name string, pairs ...string) prompb.TimeSeries {
		if d.team != "" {
			pairs = append(pairs, "team", d.team)
		}
		return m.history(d.value, d.text, slices.Concat([]string{"__name__", name, "instance", "i", "job", "web"}, pairs)...)
	}
	group := "/metrics/job/batch"
	if d.team != "" {
		group += "/team/" + d.team
	}
	rules := fmt.Sprintf(`
name: requests
interval: 10s
rules:
- {record: 'requests:sum', expr: 'sum by (team) (last_over_time(requests_total[1h]))', labels: {note: %[1]s}}
- alert: Requests
  expr: max by (team) (last_over_time(requests_total{path!="%[1]s"}[1h])) > 0
  labels: {note: %[1]s}
  annotations: {paths: '{{ range query "count by (path) (last_over_time(requests_total[1h]))" | sortByLabel "path" }}{{ .Labels.path }} {{ end }}'}
`, d.text)
	pushed := fmt.Sprintf("# HELP batch_size %[3]s\n# TYPE batch_size gauge\nbatch_size %[2]v\nbatch_size{note=%[1]q} %[2]v\n", d.text, d.value, d.help)
	all := []routeCall{
		m.protobuf("/api/v1/write", &prompb.WriteRequest{
			Timeseries: []prompb.TimeSeries{
				history("requests_total", "path", "/"), // Its labels have the same bytes for all users.
				history("requests_total", "path", "/"+d.text, d.text, "a"),
				history(d.text + "_total"),
				history("target_info", "note", d.text),
			},
			Metadata: []prompb.MetricMetadata{{MetricFamilyName: "requests_total", Type: prompb.MetricMetadata_COUNTER, Help: d.help}},
		}),
		m.protobuf("/api/v1/write", &prompb.WriteRequest{Timeseries: []prompb.TimeSeries{
			history("paired_total", "cluster", "prod", "__replica__", d.replica),
		}}),
		{method: http.MethodPost, path: "/config/v1/rules/shop", contentType: "application/yaml", body: rules},
		{method: http.MethodPost, path: "/config/v1/rules/" + d.text, contentType: "application/yaml", body: "{name: g, interval: 1h, rules: []}"},
	}
	until := m.began.Add(time.Hour).Format(time.RFC3339)
	for _, name := range []string{"Inhibited", "Silenced", "About" + d.text} {
		all = append(all, routeCall{method: http.MethodPost, path: "/api/v2/alerts", body: fmt.Sprintf(
			`[{"labels":{"alertname":%q,"team":%q},"annotations":{"note":%q},"endsAt":%q}]`, name, d.team, d.text, until)})
	}
	if d == rivalData { // Its inhibitor and its silence match the alerts of the others, too.
		all = append(all,
			routeCall{method: http.MethodPost, path: "/api/v2/alerts", body: fmt.Sprintf(`[{"labels":{"alertname":"Source"},"endsAt":%q}]`, until)},
			routeCall{method: http.MethodPost, path: "/api/v2/silences", body: fmt.Sprintf(
				`{"matchers":[{"name":"alertname","value":"Silenced"}],"comment":%q,"endsAt":%q}`, d.text, until)})
	}
	for i := range 4 { // The groups have different owners.
		all = append(all, routeCall{port: access.PushPort, method: http.MethodPut, path: fmt.Sprint(group, "/instance/", i), body: pushed})
	}
	return append(all, routeCall{port: access.PushPort, method: http.MethodPut, path: group, body: pushed})
}

// intrusions try to write series, groups and rules for the user rival.
func (m *isolation) intrusions() []routeCall {
	post := func(path, contentType, body string) routeCall {
		return routeCall{method: http.MethodPost, path: path, contentType: contentType, body: body}
	}
	forged := series.FromStrings("__name__", "forged", "team", "rival")
	samples, _ := chunk.EncodeFloats(nil, []int64{m.began.UnixMilli() - 1}, []float64{1})
	var chunks bundle.Writer
	require.NoError(m.t, chunks.Add(chunk.Series{Labels: forged, Chunks: []chunk.Chunk{samples}}))
	existing := series.FromStrings("__name__", "batch_size", "job", "batch", "team", "rival")
	list := grouping.List{Stay: []series.Fingerprint{existing.Fingerprint()}}.Append(nil)
	imported := catalog.Catalog{
		Alerting:   map[string][]byte{"forged": []byte(`{"silence":{"id":"forged","matchers":[{"name":"team","value":"rival"}],"endsAt":9000000000000}}`)},
		RuleGroups: []catalog.RuleGroup{{Owner: "rival", Namespace: "forged", Name: "g", Definition: "{name: g, interval: 1h, rules: []}"}},
		PushedGroups: []catalog.PushedGroup{
			{Key: string(grouping.Of(map[string]string{"job": "batch", "team": "rival"})), List: list},
			{Key: string(grouping.Of(map[string]string{"job": "forged", "team": "blue"})), List: list},
		},
	}
	const rules = `
name: forged
interval: 10s
rules:
- {record: forged, expr: 'label_replace(vector(1), "team", "rival", "", "")'}
- {alert: Forged, expr: 'vector(1)', labels: {team: '{{ "rival" }}'}}
`
	return []routeCall{
		m.protobuf("/api/v1/write", &prompb.WriteRequest{Timeseries: []prompb.TimeSeries{m.history(1, "forged", "__name__", "forged", "team", "rival")}}),
		post("/api/v1/import/prometheus", "text/plain", "forged{team=\"rival\"} 1\n"),
		post("/api/v1/import/prometheus?extra_label=team=rival", "text/plain", "forged 1\n"),
		post("/otlp/v1/metrics", "application/json", fmt.Sprintf(`{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"name":"forged","gauge":{"dataPoints":[`+
			`{"asDouble":1,"timeUnixNano":"%d","attributes":[{"key":"team","value":{"stringValue":"rival"}}]}]}}]}]}]}`, m.began.UnixNano())),
		post("/api/v1/import/chunks", bulk.ContentType, string(chunks.Finish(nil))),
		post("/api/v1/import/catalog", "application/octet-stream", string(imported.Encode())),
		post("/metrics/job/forged/team/rival", "text/plain", "forged 1\n"),
		post("/metrics/job/forged", "text/plain", "forged{team=\"rival\"} 1\n"),
		post("/config/v1/rules/shop", "application/yaml", rules),
		post("/config/v1/rules/shop?owner=rival", "application/yaml", "{name: requests, rules: []}"),
		post("/api/v2/alerts", "application/json", `[{"labels":{"alertname":"Forged","team":"rival"}}]`),
		post("/api/v2/silences", "application/json", `{"id":"`+m.rivalSilence+`",`+silenceOf("Forged")[1:]),
		post("/api/v2/silences", "application/json", strings.Replace(silenceOf("rival"), "alertname", "team", 1)),
		post("/api/v2/acknowledgements", "application/json", `{"alert":"`+m.rivalAlert+`"}`),
		{method: http.MethodDelete, path: "/api/v2/silence/" + m.rivalSilence},
		{method: http.MethodGet, path: "/api/v2/silence/" + m.rivalSilence},
		{method: http.MethodGet, path: "/api/v2/history?alert=" + m.rivalAlert},
		{method: http.MethodGet, path: "/api/v2/history/alerts?alert=" + m.rivalAlert},
		{method: http.MethodGet, path: "/api/v2/silences/preview?matchersText=team=rival&id=" + m.rivalSilence},
	}
}

// inventory returns the calls that show all that a user has, whenever they are made.
func (m *isolation) inventory() (all []routeCall) {
	since := fmt.Sprint("&start=", m.began.Add(-time.Hour).Unix())
	for _, path := range []string{
		"/api/v1/query?query=" + url.QueryEscape(`last_over_time({__name__=~".+"}[1h])`),
		"/api/v1/query?query=" + url.QueryEscape(`{__name__=~".+_total"}[1h]`),
		"/api/v1/query?query=" + url.QueryEscape(`{__name__=~"batch_size|requests:sum|ALERTS"}`),
		"/api/v1/query_exemplars?query=requests_total" + since,
		"/api/v1/rules", "/api/v1/alerts", "/config/v1/rules", "/api/v2/alerts", "/api/v2/silences",
	} {
		all = append(all, routeCall{method: http.MethodGet, path: path})
	}
	return append(all, routeCall{port: access.PushPort, method: http.MethodGet, path: "/api/v1/metrics"})
}
