package rules

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNeedsAllSeries(t *testing.T) {
	for want, exprs := range map[bool][]string{
		false: {
			`up == 0`, `x < 5`, `vector(1)`, `vector(time()) % 60 < 30`, `max_over_time(x[30s]) > 80`, `rate(x[5m]) > 1`,
			`sum by (job) (rate(x[5m])) * 60 >= 10`, `10 < sum(x)`, `-sum(x) < -10`, `count(up == 0) > 2`, `min(x) < 1`, `max(x) > 1`,
			`rate(errors[5m]) / rate(requests[5m]) > 0.1`, `histogram_quantile(0.9, rate(x[5m])) > 1`, `free / size < 0.1`,
			`x > 1 or y < 1`, `x > 1 and on (job) y == 0`, `(sum(x) or vector(0)) > 1`, `time() - started < 300`, `group(x) == 1`,
			`max_over_time(sum(x)[5m:]) > 1`,
		},
		true: {
			`absent(up)`, `x > 1 or absent_over_time(x[5m])`, `x > 1 and on () absent(y)`, `count(absent(x)) > 0`, `x unless y`,
			`count(up) < 3`, `3 > count(up)`, `sum(up) == 0`, `sum(up) != 3`, `max(up) < 1`, `min(x) > 1`, `avg(x) > 1`,
			`rate(x[5m]) == 0`, `sum(x) * -1 > -5`, `100 - sum(x) > 5`, `1 / sum(x) > 5`, `abs(sum(x) - 5) > 1`, `x > scalar(sum(y))`,
			`sum(rate(errors[5m])) / sum(rate(requests[5m])) > 0.1`, `histogram_quantile(0.9, sum by (le) (rate(x[5m]))) > 1`,
			`(x or vector(0)) < 1`, `(x or y) > 1`, `x > 1 or on (job) y`, `time() - heartbeat > 60`, `time() - timestamp(x) > 60`,
			`topk(3, x) > 1`, `(count(up) < bool 3) == 1`, `delta(x[5m]) > -1`,
		},
	} {
		for _, expr := range exprs {
			g, err := Parse("", Text{Name: "g", YAML: fmt.Sprintf("{name: g, rules: [{alert: A, expr: %q}]}", expr)}, Options{})
			require.NoError(t, err)
			require.Equal(t, want, g.Rules[0].NeedsAllSeries(), expr)
		}
	}
}
