package selectors

import (
	"encoding/json"
	"testing"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"
)

func TestDashboardQueries(t *testing.T) {
	const variables = `"templating": {"list": [
		{"name": "q", "type": "custom", "current": {"value": "0.9"}},
		{"name": "by", "type": "custom", "current": {"value": ["job"]}},
		{"name": "all", "type": "custom", "current": {"value": "$__all"}}]}`
	const skipped = ""
	for query, want := range map[string]string{
		`rate(m{job=~"$all",mode="idle"}[$__rate_interval])`: `rate(m{mode="idle"}[5m])`,
		`quantile by (${by}) ($q, m) / $__range_s`:           `quantile by (job) (0.9, m) / 3600`,
		`label_replace(m, "a", "b", "c", "\"")`:              `label_replace(m, "a", "b", "c", "\"")`,
		`label_replace(m, "a", "$1:${2}", "c", "(.)(.)")`:    `label_replace(m, "a", "$1:${2}", "c", "(.)(.)")`,
		`sum by ($all) (m)`:                                  skipped,
		`{job="$all"}`:                                       skipped,
		`{__name__="$all",job="a"}`:                          skipped,
		`{app="a"} |= "error"`:                               skipped,
	} {
		quoted, err := json.Marshal(query)
		require.NoError(t, err)
		queries, err := DashboardQueries([]byte(`{`+variables+`, "panels": [
			{"title": "P", "targets": [{"expr": `+string(quoted)+`}, {"expr": `+string(quoted)+`}]},
			{"title": "Logs", "datasource": {"type": "loki"}, "targets": [{"expr": "{app=\"b\"}"}]}]}`), parser.NewParser(parser.Options{}))
		require.NoError(t, err)
		require.Len(t, queries, 1, query)
		if want == skipped {
			require.Error(t, queries[0].Err, query)
			require.Equal(t, query, queries[0].Text)
		} else {
			require.Equal(t, Query{Where: `panel "P"`, Text: want, Graph: true}, queries[0])
		}
	}
}

func TestOnlyRangeQueriesAreGraphs(t *testing.T) {
	queries, err := DashboardQueries([]byte(`{
		"panels": [{"targets": [{"expr": "graph"}, {"expr": "table", "instant": true}, {"expr": "both", "instant": true, "range": true}]}],
		"templating": {"list": [{"name": "v", "type": "query", "query": "query_result(variable)"}]}}`), parser.NewParser(parser.Options{}))
	require.NoError(t, err)

	isGraph := map[string]bool{}
	for _, q := range queries {
		isGraph[q.Text] = q.Graph
	}
	require.Equal(t, map[string]bool{"graph": true, "table": false, "both": true, "variable": false}, isGraph)
}
