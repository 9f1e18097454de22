package selectors

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"
)

var experimental = parser.NewParser(parser.Options{EnableExperimentalFunctions: true})

func readTexts(reads []Read) (texts []string) {
	for _, r := range reads {
		texts = append(texts, r.Metric+r.Pattern)
	}
	return texts
}

func TestReads(t *testing.T) {
	for query, want := range map[string][]string{
		`1`: nil,
		`rate(a{x="1"}[5m]) / on () max_over_time(b[1h:] offset 1d)`: {"a", "b"},
		`topk(scalar(a), {"b.c"})`:                                   {"a", "b.c"},
		`{__name__=~"a|b", x="1"}`:                                   {"a", "b"},
		`{__name__=~"node_.*", x="1"}`:                               {`{__name__=~"node_.*"}`},
		`{__name__=~".+", x="1"}`:                                    {`{x="1"}`},
		`{__name__!="a", x="1"}`:                                     {`{__name__!="a", x="1"}`},
		`{__name__=~".+"}`:                                           {Everything},
		`{x="1", y="` + strings.Repeat("y", maxPatternBytes) + `"}`:  {`{x="1"}`},
		`count by (team) ({__name__=~".+"})`:                         nil,
		`group(({x="1"}))`:                                           nil,
		`count(a)`:                                                   {"a"},
		`count({x="1"} > 1)`:                                         {`{x="1"}`},
		`sum({x="1"})`:                                               {`{x="1"}`},
		`info(a)`:                                                    {"a", "target_info"},
		`info(a, {cluster=~".+"})`:                                   {"a", "target_info"},
		`info(a, {__name__="build_info"})`:                           {"a", "build_info"},
	} {
		expr, err := experimental.ParseExpr(query)
		require.NoError(t, err)
		require.ElementsMatch(t, want, readTexts(Reads(expr)), "%.80s", query)
	}
}

func TestDashboardReads(t *testing.T) {
	reads, err := DashboardReads([]byte(`{"panels": [{"panels": [{"targets": [
		{"expr": "rate(a{job=\"$job\"}[$__rate_interval])"}, {"expr": "node_${what}_bytes"}, {"expr": "{job=\"x\", pod=~\"$pod\"}"},
		{"expr": "$function(b) $operator 1"}]}]}],
		"templating": {"list": [{"type": "query", "name": "job", "query": "label_values(c, job)"},
			{"type": "query", "name": "series", "query": "d{a=\"$a\"}"}, {"type": "query", "name": "label", "query": "label_names(e)"}]}}`), experimental.ParseExpr)
	require.NoError(t, err)
	require.Subset(t, readTexts(reads), []string{"a", `{__name__=~"node_.*_bytes"}`, `{job="x"}`, "b", "c", "d", "e"})
}

func TestPatternsOfDashboardVariables(t *testing.T) {
	const total = `{__name__=~"app_.*_total"}`
	for query, want := range map[string]string{
		`job:requests:$x`:                         `{__name__=~"job:requests:.*"}`,
		`sum(job:$x:p99)`:                         `{__name__=~"job:.*:p99"}`,
		`app_[[x:raw]]_total`:                     total,
		`app_${limit}_total`:                      total,
		`rate(app_${x}_total[${n}d] offset -$x)`:  total,
		`$f by ($label) (app_${x}_total{a="$a"})`: total,
		`$f({__name__=~"app_.*_total"})`:          total,
		`app_${x}_total{a="b"$more} $op $limit`:   total,
		`m > $limit`:                              "",
		`m / ${cores} * [[scale]]`:                "",
		`m @ ${__to:date:seconds} / $__range`:     "",
		`{app="$x"} |= "$y"`:                      "",
		`m > $mixed`:                              Everything,
		`$f($x[5m])`:                              Everything,
		`$x $op 1`:                                Everything,
		`$f({__name__=~".*", a="b"})`:             Everything,
	} {
		reads, err := DashboardReads(fmt.Appendf(nil, `{"panels": [{"targets": [{"expr": %q}]}], "templating": {"list": [
			{"name": "limit", "type": "custom", "query": "0.5, 90"}, {"name": "mixed", "type": "custom", "query": "1,quota"},
			{"name": "scale", "type": "textbox", "current": {"value": "1e3"}},
			{"name": "cores", "type": "query", "query": "query_result(count(cpu))", "current": {"value": "8"}}]}}`, query), experimental.ParseExpr)
		require.NoError(t, err)
		patterns := slices.DeleteFunc(reads, func(r Read) bool { return r.Metric != "" })
		require.Equal(t, want, strings.Join(readTexts(patterns), " "), query)
	}
}
