package backtest_test

import (
	"context"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/backtest"
	"github.com/barograph-db/barograph/ruler/rules"
)

var seeds = flag.Int("seeds", 48, "number of random rules that are compared with their real evaluation")

// The random samples lie between these times, in milliseconds.
const dataStart, dataEnd = 1_700_000_000_000, dataStart + 3*3600_000

// randomStore returns series whose values jump between 0 and 9, and that have gaps.
func randomStore(r *rand.Rand) (s store) {
	for _, name := range []string{"x", "y"} {
		for i := range 3 {
			one := promql.Series{Metric: labels.FromStrings("__name__", name, "instance", fmt.Sprint(i), "zone", fmt.Sprint(i%2))}
			value, change := 0, 2+r.IntN(20)
			for t := int64(dataStart); t < dataEnd; t += 10_000 + r.Int64N(10_000) {
				if r.IntN(change) == 0 {
					value = r.IntN(10)
				}
				if r.IntN(60) == 0 {
					t += r.Int64N(900_000)
				}
				one.Floats = append(one.Floats, promql.FPoint{T: t, F: float64(value)})
			}
			s = append(s, one)
		}
	}
	return s
}

var (
	randomExprs = []string{
		`x > 4`,
		`avg by (zone) (avg_over_time(x[2m] offset 1m)) > 4`,
		`absent(x{instance="1"})`,
		`x @ end() > 4`,
		`max_over_time(x[3m:45s] @ start()) > 6`,
		`x * on (zone) group_left () (y > 6) > 10`, // It fails while both y of a zone are high.
		`abs({__name__=~"x|y"} > 7)`,               // It fails while x and y are high together, and as a range query.
		`topk(scalar(y{instance="0"} or vector(0)) > bool 4, max(x))`,
	}
	randomLabels = []string{
		`{}`,
		`{severity: page, where: 'zone {{ $labels.zone }}'}`,
		`{severity: '{{ if gt $value 7.0 }}critical{{ else }}warning{{ end }}'}`,
		`{instance: ''}`, // Alerts of the same zone collide.
		`{high: '{{ query "y > 4" | len }}'}`,
		`{all: '{{ printf "%v" . | len }}', half: '{{ now | humanizeTimestamp | printf "%.13s" }}'}`,
	}
)

// At each timestamp, a backtest that starts at a random time has the alerts and the errors of a ruler that has been evaluating
// the same rule since before the first sample.
func TestSameAsRuler(t *testing.T) {
	seen := map[string]int{}
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(uint64(seed), 1))
			pick := func(options ...string) string { return options[r.IntN(len(options))] }
			data := randomStore(r)
			text := fmt.Sprintf("{name: g%d, interval: %s, query_offset: %s, limit: %s, rules: [{alert: A, expr: '%s', for: %s, keep_firing_for: %s, labels: %s}]}",
				seed, pick("30s", "47s", "1m"), pick("0s", "70s"), pick("0", "0", "2"), randomExprs[seed%len(randomExprs)],
				pick("0s", "1m", "200s", "10m"), pick("0s", "45s", "5m"), randomLabels[seed/len(randomExprs)%len(randomLabels)])
			t.Log(text)
			f := newFixture(t, backtest.Options{Query: data.query})
			require.NoError(t, f.ruler.SetGroup(t.Context(), "", "ns", []byte(text)))
			g, _, err := f.ruler.Group(rules.Key{Namespace: "ns", Name: fmt.Sprint("g", seed)})
			require.NoError(t, err)
			start := dataStart + r.Int64N(3600_000)
			res := f.run(fmt.Sprintf("file=ns&rule_group=%s&rule_name=A&start=%.3f&end=%d", g.Name, float64(start)/1000, dataEnd/1000))
			require.Empty(t, res.Warnings)

			live := ruler.NewStandalone(g, labels.EmptyLabels(), ruler.Options{
				Queries: ruler.QueryFunc(data.instant), Append: func(context.Context, []ruler.Sample) error { return nil },
			})
			evaluations, failures := 0, 0
			for at := g.Next(dataStart - 3600_000); at <= dataEnd; at = g.Next(at) {
				failed := len(live.Evaluate(t.Context(), at)) > 0
				if at < start {
					continue
				}
				want := map[string]string{}
				for _, a := range live.Alerts(g.Rules[0].ID) {
					if a.State != alert.Inactive {
						want[a.Labels.String()] = a.State.String()
						seen[a.State.String()]++
					}
					if a.State == alert.Firing && a.KeepFiringSince != 0 {
						seen["kept"]++
					}
				}
				require.Equal(t, want, res.statesAt(at), "at %d", at)
				require.Equal(t, failed, slices.ContainsFunc(res.Data.Failures, func(f failure) bool {
					return millis(f.Start) <= at && (at < millis(f.End) || f.End == res.Data.End)
				}), "failure at %d", at)
				if evaluations++; failed {
					failures++
					seen["failed"]++
				}
			}
			require.Equal(t, []int{evaluations, failures}, []int{res.Data.Evaluations, res.Data.FailedEvaluations})
		})
	}
	t.Log(seen)
	require.Len(t, seen, 4, "the rules reach all states")
}

func millis(seconds float64) int64 { return int64(math.Round(seconds * 1000)) }

// statesAt returns the states of alerts after the evaluation at a time, by their labels.
func (res *response) statesAt(at int64) map[string]string {
	states := map[string]string{}
	for _, a := range res.Data.Alerts {
		for _, p := range a.Periods {
			if millis(p.Start) <= at && (at < millis(p.End) || p.Ongoing) {
				states[labels.FromMap(a.Labels).String()] = p.State
			}
		}
	}
	return states
}

// instant is the query of a ruler.
func (s store) instant(ctx context.Context, expr string, at int64) (promql.Vector, error) {
	res, err := s.query(ctx, backtest.Query{Expr: expr, Start: at, End: at})
	if err != nil {
		return nil, err
	}
	defer res.Close()
	return slices.Clone(res.Value.(promql.Vector)), nil
}
