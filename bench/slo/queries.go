package slo

import (
	"fmt"

	"github.com/barograph-db/barograph/bench/workload"
)

// Family is a group of queries with a goal.
type Family struct {
	Name string
	// Goal is for the ratio of Barograph's CPU time to that of VictoriaMetrics.
	Goal    string
	Queries []workload.Query
}

// Round stands in an expression for a text that differs in each evaluation, so that no cache has seen the query before.
const Round = "$round"

func rule(name, expr string) workload.Query {
	return workload.Query{Kind: workload.Rule, Name: name, Expr: expr}
}

func graph(name, expr string) workload.Query {
	return workload.Query{Kind: workload.Graph, Name: name, Expr: expr, Step: Interval}
}

// extended returns a query with a modifier in the place of %s. VictoriaMetrics has no modifiers, and gets the plain function.
func extended(q workload.Query, modifier string) workload.Query {
	q.Name, q.Expr, q.MetricsQL = q.Name+", "+modifier, fmt.Sprintf(q.Expr, " "+modifier), fmt.Sprintf(q.Expr, "")
	return q
}

// plain is extended without a modifier.
func plain(q workload.Query) workload.Query {
	q.Expr = fmt.Sprintf(q.Expr, "")
	return q
}

var (
	increase = rule("Pyrra's increase", `sum by (code) (increase(requests_total[4w]%s))`)
	rates    = graph("graph of rates", `sum by (namespace) (rate(cpu_seconds_total[5m]%s))`)
)

// Extended has the names of the queries with anchored or smoothed ranges, each with that of the plain query.
var Extended = [][2]string{
	{increase.Name + ", anchored", increase.Name},
	{rates.Name + ", anchored", rates.Name},
	{rates.Name + ", smoothed", rates.Name},
}

const (
	slothsMean = `sum_over_time(slo:sli_error:ratio_rate5m{%[1]s}[4w]) / ignoring (window) count_over_time(slo:sli_error:ratio_rate5m{%[1]s}[4w])`
	unseen     = `job!="` + Round + `"`
	placement  = ` * on (namespace, pod) group_left (node) topk by (namespace, pod) (1, max by (namespace, pod, node) (kube_pod_info))`
)

// Families returns all queries.
func Families() []Family {
	burnRate := func(window string) workload.Query {
		return rule("burn rate over "+window, fmt.Sprintf(`sum(rate(requests_total{code=~"5.."}[%[1]s])) / sum(rate(requests_total[%[1]s]))`, window))
	}
	return []Family{
		{"repeated rules over four weeks", "≤ 0.8", []workload.Query{
			plain(increase),
			rule("Sloth's mean", fmt.Sprintf(slothsMean, "")),
			rule("availability", `avg_over_time(slo:sli_error:ratio_rate5m[4w])`),
		}},
		{"rules over daily pods", "≤ 1.4", []workload.Query{
			rule("Pyrra's increase of pods", `sum by (code) (increase(pod_requests_total[4w]))`),
		}},
		{"first evaluations", "", []workload.Query{
			rule("the first increase", `sum by (code) (increase(requests_total{`+unseen+`}[4w]))`),
			rule("the first increase of pods", `sum by (code) (increase(pod_requests_total{`+unseen+`}[4w]))`),
			rule("the first mean", fmt.Sprintf(slothsMean, unseen)),
		}},
		{"burn rates and absence", "≤ 0.8", []workload.Query{
			burnRate("1h"), burnRate("6h"), burnRate("1d"), burnRate("3d"),
			rule("absence for a day", `absent_over_time(requests_total[1d]) or vector(0)`),
		}},
		{"joins of one namespace", "≤ 0.7", []workload.Query{
			graph("CPU of a namespace by node", `sum by (node) (rate(cpu_seconds_total{namespace="team-3"}[5m])`+placement+`)`),
		}},
		{"anchored, smoothed and plain rates", "", []workload.Query{
			extended(increase, "anchored"), extended(rates, "anchored"), extended(rates, "smoothed"), plain(rates),
		}},
	}
}
