package rules

import (
	"fmt"
	"testing"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"
)

func TestUnfiltered(t *testing.T) {
	for expr, want := range map[string]string{
		`x`:                                 `x`,
		`rate(x[5m]) > 1`:                   `rate(x[5m]) > bool 1`,
		`count(up == 0) / count(up) >= 0.5`: `count(up == bool 0) / count(up) >= bool 0.5`,
		`x > on (a) group_left () y`:        `x > bool on (a) group_left () y`,
		`x > 1 and y < 2`:                   `x > bool 1 and y < bool 2`,
		`up == 0 unless on (instance) off`:  `up == bool 0 or on (instance) off`,
		`absent(up)`:                        ``,
		`x > 1 or absent_over_time(x[5m])`:  ``,
		`topk(3, x) > 1`:                    ``,
	} {
		g, err := Parse("", Text{Name: "g", YAML: fmt.Sprintf("{name: g, rules: [{alert: A, for: 1m, expr: %q}]}", expr)}, Options{})
		require.NoError(t, err)
		require.Equal(t, want, g.Rules[0].Unfiltered())
		require.Equal(t, expr, g.Rules[0].Expr.String(), "the rule's own expression is unchanged")
		if want != "" {
			_, err = parser.NewParser(parser.Options{}).ParseExpr(want)
			require.NoError(t, err)
		}
	}
}
