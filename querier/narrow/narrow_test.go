package narrow

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"
)

func parse(t *testing.T, query string) parser.Expr {
	t.Helper()
	expr, err := parser.NewParser(parser.Options{EnableExperimentalFunctions: true, EnableBinopFillModifiers: true}).ParseExpr(query)
	require.NoError(t, err)
	return expr
}

func TestCopiedMatchers(t *testing.T) {
	for _, tc := range []struct{ query, want string }{
		{
			`rate(cpu{ns="a"}[5m]) * on (ns, pod) group_left (node) topk by (ns, pod) (1, max by (ns, pod, node) (info))`,
			`rate(cpu{ns="a"}[5m]) * on (ns, pod) group_left (node) topk by (ns, pod) (1, max by (ns, pod, node) (info{ns="a"}))`,
		},
		{`a{ns=~"x|y"} and on (ns) b`, `a{ns=~"x|y"} and on (ns) b{ns=~"x|y"}`},
		{`a{ns="x"} unless on (ns) (rate(b[5m] offset 1h) > 0)`, `a{ns="x"} unless on (ns) (rate(b{ns="x"}[5m] offset 1h) > 0)`},
		{`sum by (ns) (a{ns="x"}) / on (ns) (8 * -sum by (ns) (b))`, `sum by (ns) (a{ns="x"}) / on (ns) (8 * -sum by (ns) (b{ns="x"}))`},
		{`max by (ns) (a{ns="x"}) > on (ns, pod) group_right () b`, `max by (ns) (a{ns="x"}) > on (ns, pod) group_right () b{ns="x"}`},
		{
			`a{ns="x"} * on (ns, pod) group_left () count by (ns, pod) (b{pod="p"})`,
			`a{ns="x",pod="p"} * on (ns, pod) group_left () count by (ns, pod) (b{ns="x",pod="p"})`,
		},
		{`a{ns="x",job="j",pod!=""} and on (ns, pod) b`, `a{ns="x",job="j",pod!=""} and on (ns, pod) b{ns="x"}`},
		{`a{ns="x",pod="p"} and on (ns, pod) sum by (ns) (b)`, `a{ns="x",pod="p"} and on (ns, pod) sum by (ns) (b{ns="x"})`},
		{`max_over_time((a{ns="x"} and on (ns) b)[1h:])`, `max_over_time((a{ns="x"} and on (ns) b{ns="x"})[1h:])`},
	} {
		expr := parse(t, tc.query)
		require.NotEmpty(t, Joins(expr, Options{}), tc.query)
		require.Equal(t, parse(t, tc.want).String(), expr.String())
		require.Empty(t, Joins(expr, Options{}), "the second time: %s", tc.query)
	}
}

func TestJoinsThatStayAsTheyAre(t *testing.T) {
	for why, queries := range map[string][]string{
		"the series without a partner are in the result": {
			`a{ns="x"} or on (ns) b`, `a or on (ns) b{ns="x"}`, `a unless on (ns) b{ns="x"}`,
			`a{ns="x"} + on (ns) fill (0) sum by (ns) (b)`, `a + on (ns) fill_right (0) sum by (ns) (b{ns="x"})`,
		},
		"the one side may have duplicates": {
			`a{ns="x"} * on (ns) group_left () b`, `a * on (ns) group_left () b{ns="x"}`, `a{ns="x"} * on (ns) b`,
			`a{ns="x"} * on (ns) group_right () sum by (ns) (b)`, `sum by (ns) (a{ns="x"}) * on (ns) b`,
			`a{ns="x"} * on (ns) sum by (ns, pod) (b)`, `a{ns="x"} * on (ns) topk by (ns) (2, b)`, `a{ns="x"} * on (ns) sum without (pod) (b)`,
			`a{ns="x"} * on (ns) topk by (ns) (scalar(c), b)`, `a{ns="x"} * on (ns) count_values by (ns) ("v", b)`,
			`a{ns="x"} * on (ns, __name__) (2 * sum by (ns, __name__) (b))`,
		},
		"the label may change, or the other series matter": {
			`a{ns="x"} and on (ns) label_replace(b, "ns", "x", "", "")`, `label_replace(a{ns="x"}, "ns", "y", "", "") and on (ns) b`,
			`a{ns="x"} and on (ns) absent(b)`, `a{ns="x"} and on (ns) absent_over_time(b[5m])`, `a{ns="x"} and on (ns) (b or c)`,
			`(a{ns="x"} or c) and on (ns) b`, `a{ns="x"} and on (ns) topk(1, b)`, `sum(a{ns="x"}) and on (ns) b`,
			`a{ns="x"} and on (ns) count_values by (ns) ("ns", b)`, `a{ns="x"} and on (ns) limitk by (ns) (1, b)`,
			`a{ns="x"} and on (ns) info(b)`,
		},
		"the other side may fail for other series": {
			`a{ns="x"} and on (ns) (b * c)`, `a{ns="x"} and on (ns) rate({__name__=~"b|c"}[5m])`, `a{ns="x"} and on (ns) -{job="j"}`,
			`a{ns="x"} and on (ns) double_exponential_smoothing(b[5m], 2, 2)`, `a{ns="x"} and on (ns) max_over_time((b * c)[5m:])`,
			`a{ns="x"} and on (ns) topk by (ns) (NaN, b)`, `a{ns="x"} and on (ns) changes(b[5m] anchored)`,
		},
		"the label is not compared, or is special": {
			`a{ns="x"} and b`, `a{ns="x"} and ignoring (ns) b`, `a{ns="x"} and on (pod) b`, `a and on (__name__) b`,
			`a{le="1"} and on (le) b`, `a{region="eu"} and on (region) b`, `a{__type__="gauge"} and on (__type__) b`,
		},
		"the matcher excludes few series": {`a{ns!="x"} and on (ns) b`, `a{ns=""} and on (ns) b`, `a{ns=~".+"} and on (ns) b`, `a{ns=~".*"} and on (ns) b`},
	} {
		for _, query := range queries {
			expr := parse(t, query)
			require.Empty(t, Joins(expr, Options{RegionLabel: "region"}), "%s: %s", why, query)
			require.Equal(t, parse(t, query).String(), expr.String())
		}
	}
}

// Series that differ only in their type collide when a function drops it.
func TestTypeAndUnitLabels(t *testing.T) {
	opts := Options{TypeUnit: true}
	require.Empty(t, Joins(parse(t, `a{ns="x"} and on (ns) rate(b[5m])`), opts))
	require.Empty(t, Joins(parse(t, `a{ns="x"} and on (ns) sum by (ns) (2 * b)`), opts))
	require.NotEmpty(t, Joins(parse(t, `rate(a{ns="x"}[5m]) and on (ns) sum by (ns) (b > 0)`), opts))
}

// A chain of joins must not multiply the matchers of its first selector.
func TestEachJoinCopiesToOneSelector(t *testing.T) {
	const joins = 50
	var query strings.Builder
	query.WriteString(`a{ns="x"}`)
	for i := range joins {
		fmt.Fprintf(&query, ` and on (ns) b%d`, i)
	}
	require.Len(t, Joins(parse(t, query.String()), Options{}), 1)
}
