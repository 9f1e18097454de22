package nativecases

import (
	"fmt"
	"math/rand/v2"
)

// Queries generates queries of the series of Generate.
type Queries struct {
	Rand *rand.Rand
	// WholeWindows makes all ranges, offsets and steps of subqueries multiples of five minutes.
	WholeWindows bool
	// Samples allows queries that return stored histograms, or sums of these. Their counter reset hints and empty buckets depend
	// on how the samples lie in chunks.
	Samples bool
}

func (q Queries) pick(list ...string) string { return list[q.Rand.IntN(len(list))] }

// Next returns a query.
func (q Queries) Next() string {
	switch q.Rand.IntN(10) {
	case 0:
		return q.histograms()
	case 1:
		return q.summed(q.histograms())
	case 2, 3, 4:
		return q.reduced(q.summed(q.histograms()))
	case 5, 6:
		return q.pick("sum", "max", "count") + q.grouping() + " (" + q.reduced(q.histograms()) + ")"
	case 7:
		return q.pick("max_over_time", "count_over_time") + "((" + q.reduced(q.maybeSummed(q.rate())) + ")" + q.subquery() + ")"
	case 8:
		return fmt.Sprintf(q.pick("histogram_count(last_over_time((%s)%s))", "absent_over_time((%s)%s)"), q.maybeSummed(q.rate()), q.subquery())
	}
	return q.reduced(q.histograms())
}

// reduced returns a function that turns histograms into floats. No quantile lies exactly between two buckets.
func (q Queries) reduced(histograms string) string {
	return q.pick("histogram_count(", "histogram_count(", "histogram_sum(", "histogram_avg(", "histogram_stdvar(",
		"histogram_quantile(0.917351, ", "histogram_quantile(0.273191, ", "histogram_fraction(0, 1, ", "abs(") + histograms + ")"
}

func (q Queries) summed(histograms string) string {
	return q.pick("sum", "sum", "avg") + q.grouping() + " (" + histograms + ")"
}

func (q Queries) maybeSummed(histograms string) string {
	return q.pick(histograms, q.summed(histograms))
}

func (q Queries) grouping() string { return q.pick("", " by (g)", " by (node)", " without (pod)") }

// histograms returns an expression with a histogram for each pod.
func (q Queries) histograms() string {
	inner := q.rate()
	if q.Samples && q.Rand.IntN(6) == 0 {
		inner = q.metric()
	}
	count := "count(weight > 0)"
	if !q.Samples {
		count += " or vector(0)" // A factor of NaN would reveal the empty buckets.
	}
	return fmt.Sprintf(q.pick("%s", "%s", "%s", "%s", "%s", "%s", "%s",
		"(%s * 8)", "(0.5 * %s / 4)", "(%s / 0)", "(%s > 0)", "(%s * scalar("+count+"))",
		"(%s * on (pod) group_left (node) pod_info)", "(pod_info * on (pod) group_right (node) %s)", "(%s / on (pod, g) abs(weight))",
		"(%s and on (pod) weight > 0)", "(%s unless on (pod) weight > 0)", `label_replace(%s, "node", "$1", "g", "(.*)")`,
		`(%s or on (pod) rate(steady{g="a"}[10m]))`,
	), inner)
}

func (q Queries) rate() string {
	function, metric := q.pick("rate", "rate", "rate", "increase", "increase", "irate", "delta"), q.metric()
	if function != "delta" && q.Rand.IntN(8) == 0 { // The others have a definition for deltas.
		metric = "deltas"
	}
	if q.WholeWindows {
		return function + "(" + metric + q.pick("[5m]", "[10m]", "[30m]") + q.pick("", "", " offset 5m") + ")"
	}
	return function + "(" + metric + q.pick("[31s]", "[1m]", "[2m]", "[7m3s]", "[1h]") + q.pick("", "", "", " offset 77s") + ")"
}

func (q Queries) subquery() string {
	if q.WholeWindows {
		return "[15m:5m]"
	}
	return q.pick("[5m:1m]", "[3m:17s]", "[10m:90s] offset 1m")
}

func (q Queries) metric() string {
	return q.pick("steady", "steady", "steady", `steady{g="a"}`, "steady_custom", "wild", "wild_custom",
		`{__name__=~"steady|steady_custom", pod="1"}`)
}
