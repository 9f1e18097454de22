package selectors

import (
	"testing"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"
)

var promQL = parser.NewParser(parser.Options{})

func TestPitfalls(t *testing.T) {
	for selector, want := range map[string]string{
		`prometheus_tsdb_head_series`:      "a metric of Prometheus itself",
		`{__name__="prometheus_ready"}`:    "a metric of Prometheus itself",
		`alertmanager_alerts`:              "barograph_alertmanager_*",
		`prometheus_operator_ready`:        "",
		`a_bucket{le="1"}`:                 `le="1" does not match scraped series, which have le="1.0"; write le=~"1(\\.0)?"`,
		`a{quantile="0"}`:                  `quantile="0.0"`,
		`a_bucket{le=~"0.5|10"}`:           `le="10.0"`,
		`a_bucket{le=~"1|1.0"}`:            "",
		`a_bucket{le=~"1(\\.0)?"}`:         "",
		`a_bucket{le="0.5",le!="1",x="1"}`: "",
	} {
		expr, err := promQL.ParseExpr(selector)
		require.NoError(t, err)
		got := In("", expr)[0].Pitfall()
		require.Contains(t, got, want, selector)
		require.Equal(t, want == "", got == "", "%s: %s", selector, got)
	}
}

func TestInDashboard(t *testing.T) {
	uses, skipped, err := InDashboard([]byte(`{"dashboard": {"title": "All", "panels": [
		{"title": "Row", "panels": [{"title": "CPU", "targets": [
			{"expr": "rate(cpu{mode=\"idle\",job=~\"$job\"}[$__rate_interval]) / rate(cpu{mode=\"idle\"}[${window}] offset $shift)"},
			{"expr": "sum by ($label) (max_over_time(up[$__range:$__interval])) * $__range_s + ${prefix}_total"}]}]},
		{"title": "Top", "targets": [
			{"expr": "topk($n, a) + topk by (b) (${n}, b) + histogram_quantile($q, rate(c{$first,le=\"1\",$second, $third}[5m]))"},
			{"expr": "clamp_min(d{$filter}, $least)"}]},
		{"title": "Logs", "targets": [{"expr": "{app=\"a\"} |= \"error\""}, {"expr": ""}]}],
		"templating": {"list": [
			{"name": "job", "type": "query", "query": {"query": "label_values(e{a=\"b\",c=\"$c\"}, job)"}},
			{"name": "top", "type": "query", "query": "query_result(topk(5, f))"},
			{"name": "all", "type": "query", "query": "label_values(job)"}]}}}`), promQL)
	require.NoError(t, err)
	require.Equal(t, []string{`panel "Logs"`}, skipped)
	var got []string
	for _, u := range uses {
		got = append(got, u.Where+" "+u.Selector())
	}
	require.Equal(t, []string{
		`panel "CPU" cpu{mode="idle"}`, `panel "CPU" up`, `panel "Top" a`, `panel "Top" b`, `panel "Top" c{le="1"}`, `panel "Top" d`,
		`variable "job" e{a="b"}`, `variable "top" f`,
	}, got)

	_, _, err = InDashboard([]byte("{\n  // Mine\n}"), promQL)
	require.ErrorContains(t, err, "not a dashboard: line 2, column 3: JSON does not allow comments")
}
