package eval

import (
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"
)

// TestDivisible lists expressions that nodes can compute over their own series, if that pays.
func TestDivisible(t *testing.T) {
	for text, want := range map[string]bool{
		"sum(a)":                                 true,
		"sum(max_over_time(rate(a[1m])[5m:1m]))": true,
		"max_over_time(sum(a)[5m:1m])":           false,
		"sum(a) / sum(a)":                        false,
		"a / a":                                  true,
		"sum(rate(a[5m]) / rate(a[5m] offset 1w))": true,
		"a and a":                                       false,
		"sum(max by (x) (a))":                           false,
		"histogram_quantile(0.5, a)":                    false,
		"a / b":                                         false,
		`a / {__name__=~"a"}`:                           false,
		`{job="x"} / {job="x"}`:                         false,
		"a / on (job) a":                                false,
		"a / ignoring (x) a":                            false,
		`a{x="1"} / ignoring (x) a{x="2"}`:              false,
		`a{x="1"} / ignoring (x) a{x=~"1"}`:             false,
		`a{x="1"} / ignoring (x) a{x="1"}`:              true,
		`a{x=""} * ignoring (x) group_left () a{x=""}`:  true,
		`(a{x="1"} / ignoring (x) a{x="1"}) / a{x="1"}`: true,
		`(a{x="1"} / ignoring (x) a{x="1"}) / a`:        false,
		`(a{x="1"} / ignoring (x) a{x="1"}) / a{x=""}`:  false,
		"abs(a - a offset 5m) > 2":                      true,
		"a > 2":                                         true,
		"(a + a) / sum(a)":                              false,
		"stddev_over_time((a - a)[1h:1m])":              true,
		"rate(a[5m])":                                   true,

		`sum(label_join(rate(a[5m]), "x", "", "y"))`:        true,
		`a / label_join(a, "x", "", "y")`:                   false,
		`max_over_time(label_join(a, "x", "", "y")[5m:1m])`: false,
	} {
		expr, err := parser.NewParser(parser.Options{}).ParseExpr(text)
		require.NoError(t, err, text)
		expr, err = promql.PreprocessExpr(expr, time.UnixMilli(0), time.UnixMilli(60_000), 15*time.Second)
		require.NoError(t, err)
		var first *Expr
		require.NoError(t, Rewrite(&expr, Mode{SubqueryStep: time.Minute}, func(x *Expr, at parser.Expr, _ Nesting) (parser.Expr, error) {
			first = x
			return at, nil
		}))
		require.NotNil(t, first, text)
		require.Equal(t, want, first.Divisible(), text)
	}
}

// TestCondensed lists expressions whose parts are smaller than the series.
func TestCondensed(t *testing.T) {
	for text, want := range map[string][3]bool{ // at a few steps, at many, and at many that are far apart
		"sum(a)":                {true, true, true},
		"quantile(0.5, a)":      {true, false, false},
		"a / a":                 {true, false, true},
		"a > 2":                 {true, false, true},
		"max_over_time(a[1h:])": {true, false, true},
		"rate(a[5m])":           {},
		"increase(a[2h])":       {false, false, true},
		"increase(a[30d])":      {true, true, true},
	} {
		x := aggregationOf(t, text, Mode{SubqueryStep: time.Minute})
		for i, g := range []Grid{{Step: 1000, Steps: few}, {Step: 1000, Steps: few + 1}, {Step: sparse, Steps: few + 1}} {
			_, ok := x.Request(Params{Grid: g})
			require.Equal(t, want[i], ok, "%s, %d", text, i)
		}
	}
}
