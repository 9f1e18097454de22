package node

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/snappy"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cmd/barograph/web/page"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/expiry"
)

// requests has at least one request for each operation, and one for each kind of answer.
var requests = []request{
	{path: "/api/v1/query?query=up"},
	{path: "/api/v1/query?query=up&explain=plan"},
	{path: "/api/v1/query?query=up&explain=1&stats=all&time=2026-01-02T03:04:05Z&timeout=5s&limit=2&lookback_delta=60&pushdown=0&partial_response=true"},
	{path: "/api/v1/query?query=up[1m]"},
	{path: "/api/v1/query?query=1"},
	{path: "/api/v1/query?query='a'"},
	{path: "/api/v1/query?query=sum("},
	{path: "/api/v1/query_range?query=up&start=0&end=1&step=1"},
	{path: "/api/v1/query_exemplars?query=up"},
	{path: "/api/v1/query_exemplars?query=1"},
	{path: "/api/v1/format_query?query=up"},
	{path: "/api/v1/parse_query?query=up"},
	{path: "/api/v1/series?match[]=up&match[]=ALERTS"},
	{path: "/api/v1/labels?match[]=up"},
	{path: "/api/v1/label/job/values"},
	{path: "/api/v1/metadata?limit=2"},
	{path: "/api/v1/query", form: "query=up&time=1"},
	{path: "/api/v1/query_range", form: "query=up&start=0&end=1&step=1m"},
	{path: "/api/v1/query_exemplars", form: "query=up"},
	{path: "/api/v1/format_query", form: "query=up"},
	{path: "/api/v1/parse_query", form: "query=up"},
	{path: "/api/v1/series", form: "match[]=up"},
	{path: "/api/v1/labels", form: "match[]=up"},

	{method: "POST", path: "/api/v1/write", contentType: "application/x-protobuf", body: string(snappy.Encode(nil, nil))},
	{method: "POST", path: "/api/v1/push", contentType: "application/x-protobuf", body: string(snappy.Encode(nil, nil))},
	{method: "POST", path: "/api/v1/receive", contentType: "application/x-protobuf", body: string(snappy.Encode(nil, nil))},
	{method: "POST", path: "/api/v1/write", contentType: "application/x-protobuf", body: "?"},
	{method: "POST", path: "/api/v1/import/prometheus", contentType: "text/plain", body: "a 1\n"},
	{method: "POST", path: "/api/v1/import/prometheus", contentType: "text/plain", body: "a 1\na{\n"},
	{path: "/api/v1/import/chunks"},
	{method: "POST", path: "/api/v1/import/chunks", contentType: bulk.ContentType, body: string(new(bundle.Writer).Finish(nil))},
	{method: "POST", path: "/api/v1/import/chunks", contentType: bulk.ContentType, body: "?"},
	{method: "POST", path: "/api/v1/import/catalog", contentType: "application/octet-stream", body: string(new(catalog.Catalog).Encode())},
	{method: "POST", path: "/api/v1/import/catalog", contentType: "application/octet-stream", body: "?"},
	{method: "PUT", path: "/metrics", contentType: "text/plain", body: "a 1\n"},
	{method: "POST", path: "/metrics", contentType: "text/plain", body: "a 1\n"},
	{method: "DELETE", path: "/metrics"},
	{method: "PUT", path: "/metrics/job", contentType: "text/plain", body: "a 1\n"},
	{method: "PUT", path: "/metrics/job%2Fa", contentType: "text/plain", body: "a 1\n"},
	{method: "POST", path: "/metrics/job%2Fa", contentType: "text/plain", body: "a 1\n"},
	{path: "/api/v1/pushed_groups?search=job&limit=10&after=a"},
	{path: "/api/v1/pushed_groups/series?path=job/a&limit=10"},
	{method: "DELETE", path: "/metrics/job%2Fa"},
	{method: "POST", path: "/metrics/job", contentType: "text/plain", body: "a 1\n"},
	{method: "DELETE", path: "/metrics/job"},
	{method: "POST", path: "/api/v1/otlp/v1/metrics", contentType: "application/json", body: "{}"},
	{method: "POST", path: "/otlp/v1/metrics", contentType: "application/json", body: `{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"name":"a"}]}]}]}`},
	{method: "POST", path: "/otlp/v1/metrics", contentType: "application/json", body: `{"resourceMetrics":[1]}`},
	{method: "POST", path: "/api/v1/read", contentType: "application/x-protobuf", body: string(snappy.Encode(nil, nil))},
	{method: "POST", path: "/api/v1/region", contentType: "application/octet-stream", body: "?"},
	{method: "POST", path: "/api/v1/region/follow", contentType: "application/octet-stream", body: "?"},
	{method: "POST", path: "/api/v1/region/site", contentType: "application/json", body: "{}"},
	{path: "/federate?match[]=up"},
	{path: "/api/v1/export/chunks?match[]=up&shard=1&shards=2"},
	{path: "/api/v1/export/chunks?shards=3"},

	{path: "/api/v1/rules"},
	{path: "/api/v1/rules?type=alert&rule_name[]=a&group_limit=1&exclude_alerts=true"},
	{path: "/api/v1/rules/backtest", form: "expr=vector(1)&start=0&end=60"},
	{path: "/api/v1/rules/backtest", form: "start=0"},
	{path: "/api/v1/alerts"},
	{path: "/api/v1/alerts?sent_labels=true"},
	{path: "/api/v1/rules?check_selectors=true"},
	{path: "/api/v1/alertmanagers"},
	{method: "POST", path: "/config/v1/rules/team", contentType: "application/yaml", body: "name: g\nrules: [{record: a, expr: '1'}]\n"},
	{path: "/config/v1/rules"},
	{path: "/config/v1/rules/team"},
	{path: "/config/v1/rules/team/g"},
	{path: "/config/v1/rules/team/none"},
	{method: "DELETE", path: "/config/v1/rules/team/g"},
	{method: "DELETE", path: "/config/v1/rules/team"},

	{path: "/api/v1/targets"},
	{path: "/api/v1/targets?state=active&exclude_discovered_labels=true"},
	{path: "/api/v1/targets/metadata"},
	{path: "/api/v1/targets/relabel_steps?scrapePool=a&labels={}"},
	{path: "/api/v1/scrape_pools"},
	{path: "/api/v1/scrape_pools/config?scrapePool=a"},

	{path: "/api/v1/status/config"},
	{path: "/api/v1/status/flags"},
	{path: "/api/v1/status/runtimeinfo"},
	{path: "/api/v1/status/buildinfo"},
	{path: "/api/v1/status/tsdb?limit=3"},
	{path: "/api/v1/status/tsdb?match[]=up&day=2026-11-22"},
	{path: "/api/v1/status/tsdb/blocks"},
	{path: "/api/v1/status/empty?query=upp&start=0&end=1&step=1&lookback_delta=1m"},
	{path: "/api/v1/status/empty", form: "query=upp{a='b'}/ignoring(c)a"},
	{path: "/api/v1/status/walreplay"},
	{path: "/api/v1/status/self_metrics?metric_name_pattern=up"},
	{path: "/api/v1/status/active_queries"},
	{path: "/api/v1/status/expensive_queries"},
	{path: "/api/v1/features"},
	{path: "/api/v1/status/problems"},
	{path: "/api/v1/status/remote_write"},
	{path: "/api/v1/status/overview"},
	{path: "/api/v1/status/replication"},
	{path: "/api/v1/status/usage?window=1d&limit=100&search=up"},
	{path: "/api/v1/status/usage", form: "window=1d"},
	{path: "/api/v1/status/retention"},
	{path: "/api/v1/status/retention/preview", form: "match[]=up&keep[]=1d"},
	{method: "POST", path: "/api/v1/admin/retention/confirm?id=" + expiry.Rules{}.ID()},
	{path: "/api/v1/dashboards"},
	{path: "/api/v1/dashboards/barograph-regions"},
	{path: "/api/v1/dashboards/none"},
	{path: "/api/v1/status/user"},
	{path: "/login"},
	{path: "/api/v1/notifications"},
	{path: "/api/v1/notifications/live"},
	{path: "/api/v1/openapi.yaml?openapi_version=3.2"},

	{method: "POST", path: "/api/v1/admin/tsdb/delete_series?match[]=nothing&start=0&end=1"},
	{method: "PUT", path: "/api/v1/admin/tsdb/delete_series?match[]=nothing"},
	{method: "POST", path: "/api/v1/admin/tsdb/clean_tombstones"},
	{method: "PUT", path: "/api/v1/admin/tsdb/clean_tombstones"},
	{method: "POST", path: "/api/v1/admin/tsdb/snapshot"},
	{method: "PUT", path: "/api/v1/admin/tsdb/snapshot?skip_head=true"},
	{method: "POST", path: "/api/v1/admin/storage/flush"},
	{method: "POST", path: "/api/v1/admin/storage/seal"},
	{method: "POST", path: "/api/v1/admin/storage/downsample"},
	{method: "POST", path: "/api/v1/admin/backup"},
	{method: "POST", path: "/api/v1/admin/queries/end?id=none"},
	{path: "/api/v1/status/tsdb/blocks"},

	{method: "POST", path: "/api/v2/alerts", contentType: "application/json", body: `[{"labels":{"alertname":"Described"},"annotations":{"a":"b"}}]`},
	{method: "POST", path: "/api/v2/silences", contentType: "application/json", body: `{"matchers":[{"name":"alertname","value":"Described"}],"endsAt":"2100-01-01T00:00:00Z"}`},
	{method: "POST", path: "/api/v2/acknowledgements", contentType: "application/json", body: `{"alert":"0123456789abcdef"}`},
	{method: "POST", path: "/api/v2/receivers/test", contentType: "application/json", body: `{"receiver":"none"}`},
	{method: "DELETE", path: "/api/v2/silence/none"},
	{path: "/api/v2/silence/none"},
	{path: "/api/v2/status"},
	{path: "/api/v2/receivers"},
	{path: "/api/v2/routes?filter=a=b"},
	{path: "/api/v2/alerts?filter=alertname=Described&silenced=true"},
	{path: "/api/v2/alerts/groups?filter=alertname=Described&muted=false"},
	{path: "/api/v2/silences"},
	{path: "/api/v2/silences/preview?matchersText=alertname=Other"},
	{path: "/api/v2/history?alert=0123456789abcdef"},
	{path: "/api/v2/history/alerts?alert=0123456789abcdef"},

	{path: "/api/v1/cluster/status"},
	{path: "/api/v1/status/nodes"},
	{method: "POST", path: "/api/v1/cluster/drain?node=nobody"},
	{method: "POST", path: "/api/v1/cluster/undrain?node=nobody"},
	{method: "POST", path: "/api/v1/cluster/remove?node=nobody&force=true"},
	{method: "POST", path: "/api/v1/cluster/recover?confirm=true"},
	{path: "/api/v1/cluster/regroup"},
	{method: "POST", path: "/api/v1/cluster/regroup"},
	{method: "POST", path: "/api/v1/cluster/regroup/pause"},
	{method: "POST", path: "/api/v1/cluster/acknowledge-loss"},
	{method: "POST", path: "/api/v1/cluster/finalize"},
	{method: "POST", path: "/api/v1/cluster/check-promotion"},
	{method: "POST", path: "/api/v1/cluster/promote"},
	{method: "POST", path: "/api/v1/cluster/demote"},

	{path: "/-/healthy"},
	{path: "/health"},
	{path: "/-/ready?whole=true"},
	{path: "/-/ready?caught_up=true"},
	{path: "/-/primary"},
	{path: "/ready"},
	{path: "/metrics"},
	{method: "POST", path: "/-/reload"},
	{method: "PUT", path: "/-/reload"},
	{method: "POST", path: "/-/quit"},
}

// isPage reports whether a route leads to the web page.
func isPage(route string) bool {
	path := strings.TrimPrefix(route, "GET ")
	return path == page.Files || slices.Contains(page.Addresses, path)
}

// asDescribed returns a pattern as OpenAPI writes it. OpenAPI has no parameters that match several path segments.
func asDescribed(pattern string) string { return strings.Replace(pattern, "...}", "}", 1) }

// request is a request to compare with the description.
type request struct{ method, path, form, body, contentType string }

func (q *request) request(t *testing.T, url string) *http.Request {
	if q.form != "" {
		q.method, q.contentType, q.body = http.MethodPost, "application/x-www-form-urlencoded", q.form
	} else if q.method == "" {
		q.method = http.MethodGet
	}
	req, err := http.NewRequest(q.method, url+q.path, strings.NewReader(q.body))
	require.NoError(t, err)
	req.URL.RawQuery = req.URL.Query().Encode()
	if q.contentType != "" {
		req.Header.Set("Content-Type", q.contentType)
	}
	if q.contentType == "application/x-protobuf" {
		req.Header.Set("Content-Encoding", "snappy")
	}
	return req
}

// matchesOperation reports whether a request matches an operation. {name} stands for one path segment.
func matchesOperation(op, method, path string) bool {
	m, pattern, _ := strings.Cut(op, " ")
	parts, given := strings.Split(pattern, "/"), strings.Split(path, "/")
	return m == method && slices.EqualFunc(parts, given, func(p, g string) bool { return p == g || strings.HasPrefix(p, "{") })
}
