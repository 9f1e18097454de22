package services

import (
	"slices"

	"github.com/barograph-db/barograph/bench/workload"
)

// Family is a group of queries with a common subject.
type Family struct {
	Name    string
	Queries []workload.Query
}

// RequestRate is the name of the query of native histograms that every dashboard of a service has. VictoriaMetrics has a series
// for the count, and so reads no buckets.
const RequestRate = "request rate of native histograms"

// Equivalents has the names of queries with scalar or hour, each with that of its equivalent without.
var Equivalents = [][2]string{
	{"share by scalar", "share by a join"},
	{"peak share by scalar", "peak share by a join"},
	{"peak in office hours by hour()", "peak in office hours by hour(vector(time()))"},
}

func graph(name, promQL, metricsQL string) workload.Query {
	return workload.Query{Kind: workload.Graph, Name: name, Expr: promQL, MetricsQL: metricsQL, Step: Interval}
}

func rule(name, promQL, metricsQL string) workload.Query {
	return workload.Query{Kind: workload.Rule, Name: name, Expr: promQL, MetricsQL: metricsQL}
}

// ReadsNativeHistograms reports that of one of the queries in Families.
func ReadsNativeHistograms(q workload.Query) bool {
	return q.MetricsQL != same && !slices.Contains(infoQueries, q)
}

// same stands for the MetricsQL of a query that needs no translation.
const same = ""

// Families returns all queries.
func Families() []Family {
	return []Family{
		{"classic histograms", classicQueries},
		{"exponential buckets", exponentialQueries},
		{"custom buckets", customQueries},
		{"burn rates", burnRates},
		{"subqueries", subqueries},
		{"top-N", topQueries},
		{"joins with target_info", joins},
		{"info()", infoQueries},
	}
}

var classicQueries = []workload.Query{
	graph("p99", `histogram_quantile(0.99, sum by (le) (rate(http_duration_seconds_bucket[2m])))`, same),
	graph("p95 by service", `histogram_quantile(0.95, sum by (le, service) (rate(http_duration_seconds_bucket[2m])))`, same),
	graph("p50 of a service by route", `histogram_quantile(0.5, sum by (le, route) (rate(http_duration_seconds_bucket{service="cart"}[2m])))`, same),
	graph("request rate", `sum by (status) (rate(http_duration_seconds_count[2m]))`, same),
	graph("mean by service", `sum by (service) (rate(http_duration_seconds_sum[2m])) / sum by (service) (rate(http_duration_seconds_count[2m]))`, same),
	graph("share of fast requests", `sum(rate(http_duration_seconds_bucket{le="0.25"}[2m])) / sum(rate(http_duration_seconds_count[2m]))`, same),
	graph("heatmap of a service", `sum by (le) (increase(http_duration_seconds_bucket{service="cart"}[2m]))`, same),
	rule("p99 by route", `histogram_quantile(0.99, sum by (le, service, route) (rate(http_duration_seconds_bucket[5m])))`, same),
}

var exponentialQueries = []workload.Query{
	graph("native p99",
		`histogram_quantile(0.99, sum(rate(rpc_duration_seconds[2m])))`,
		`histogram_quantile(0.99, sum by (vmrange) (rate(rpc_duration_seconds_bucket[2m])))`),
	graph("native p95 by service",
		`histogram_quantile(0.95, sum by (service) (rate(rpc_duration_seconds[2m])))`,
		`histogram_quantile(0.95, sum by (vmrange, service) (rate(rpc_duration_seconds_bucket[2m])))`),
	graph("native p50 of a service by route",
		`histogram_quantile(0.5, sum by (route) (rate(rpc_duration_seconds{service="cart"}[2m])))`,
		`histogram_quantile(0.5, sum by (vmrange, route) (rate(rpc_duration_seconds_bucket{service="cart"}[2m])))`),
	graph("native p90 of each series of a route",
		`histogram_quantile(0.9, rate(rpc_duration_seconds{route="/v1/get", status="200"}[2m]))`,
		`histogram_quantile(0.9, rate(rpc_duration_seconds_bucket{route="/v1/get", status="200"}[2m]))`),
	graph(RequestRate,
		`sum by (status) (histogram_count(rate(rpc_duration_seconds[2m])))`,
		`sum by (status) (rate(rpc_duration_seconds_count[2m]))`),
	graph("native mean by service",
		`histogram_avg(sum by (service) (rate(rpc_duration_seconds[2m])))`,
		`sum by (service) (rate(rpc_duration_seconds_sum[2m])) / sum by (service) (rate(rpc_duration_seconds_count[2m]))`),
	graph("native share of fast requests",
		`histogram_fraction(0, 0.25, sum(rate(rpc_duration_seconds[2m])))`,
		`histogram_share(0.25, sum by (vmrange) (rate(rpc_duration_seconds_bucket[2m])))`),
	graph("native heatmap of a service",
		`sum(increase(rpc_duration_seconds{service="cart"}[2m]))`,
		`sum by (vmrange) (increase(rpc_duration_seconds_bucket{service="cart"}[2m]))`),
	rule("native p99 by route",
		`histogram_quantile(0.99, sum by (service, route) (rate(rpc_duration_seconds[5m])))`,
		`histogram_quantile(0.99, sum by (vmrange, service, route) (rate(rpc_duration_seconds_bucket[5m])))`),
}

var customQueries = []workload.Query{
	graph("custom p99 by service",
		`histogram_quantile(0.99, sum by (service) (rate(db_duration_seconds[2m])))`,
		`histogram_quantile(0.99, sum by (le, service) (rate(db_duration_seconds_bucket[2m])))`),
	graph("custom share of fast requests",
		`histogram_fraction(0, 0.25, sum(rate(db_duration_seconds[2m])))`,
		`sum(rate(db_duration_seconds_bucket{le="0.25"}[2m])) / sum(rate(db_duration_seconds_count[2m]))`),
	rule("custom p90 by route",
		`histogram_quantile(0.9, sum by (service, route) (rate(db_duration_seconds[5m])))`,
		`histogram_quantile(0.9, sum by (le, service, route) (rate(db_duration_seconds_bucket[5m])))`),
}

var burnRates = []workload.Query{
	rule("errors in two windows",
		`sum by (service) (rate(http_duration_seconds_count{status="500"}[5m])) / sum by (service) (rate(http_duration_seconds_count[5m])) > 0.001
		and sum by (service) (rate(http_duration_seconds_count{status="500"}[1h])) / sum by (service) (rate(http_duration_seconds_count[1h])) > 0.001`, same),
	rule("errors in three days",
		`sum by (service) (rate(gateway_requests_total{status="500"}[3d])) / sum by (service) (rate(gateway_requests_total[3d]))`, same),
	graph("error budget of a week",
		`1 - sum(increase(gateway_requests_total{status="500"}[6d])) / sum(increase(gateway_requests_total[6d])) / 0.01`, same),
	rule("native errors in an hour",
		`histogram_count(sum by (service) (rate(rpc_duration_seconds{status="500"}[1h]))) / histogram_count(sum by (service) (rate(rpc_duration_seconds[1h])))`,
		`sum by (service) (rate(rpc_duration_seconds_count{status="500"}[1h])) / sum by (service) (rate(rpc_duration_seconds_count[1h]))`),
	rule("native requests in a week",
		`histogram_count(sum by (service) (increase(gateway_duration_seconds{status="200"}[7d])))`,
		`sum by (service) (increase(gateway_duration_seconds_count{status="200"}[7d]))`),
	rule("native slow requests in three days",
		`1 - histogram_fraction(0, 0.5, sum by (service) (rate(gateway_duration_seconds{status="200"}[3d])))`,
		`1 - histogram_share(0.5, sum by (vmrange, service) (rate(gateway_duration_seconds_bucket{status="200"}[3d])))`),
}

const (
	rateByRoute = `sum by (service, route) (rate(http_duration_seconds_count[2m]))`
	totalRate   = `sum(rate(http_duration_seconds_count[2m]))`
	gatewayRate = `sum by (service) (rate(gateway_requests_total[5m]))`
)

var subqueries = []workload.Query{
	graph("share by scalar", rateByRoute+` / scalar(`+totalRate+`)`, same),
	graph("share by a join", rateByRoute+` / on () group_left () `+totalRate, same),
	rule("peak share by scalar", `max_over_time((`+rateByRoute+` / scalar(`+totalRate+`))[1h:15s])`, same),
	rule("peak share by a join", `max_over_time((`+rateByRoute+` / on () group_left () `+totalRate+`)[1h:15s])`, same),
	rule("peak in office hours by hour()", `max_over_time((`+gatewayRate+` and on () (hour() >= 8 < 18))[6d:5m])`, same),
	rule("peak in office hours by hour(vector(time()))", `max_over_time((`+gatewayRate+` and on () (hour(vector(time())) >= 8 < 18))[6d:5m])`, same),
	rule("a day of rates", gatewayRate+`[1d:5m]`, same),
	graph("smoothed p99", `avg_over_time(histogram_quantile(0.99, sum by (le) (rate(http_duration_seconds_bucket{service="cart"}[2m])))[30m:1m])`, same),
	rule("native peak p99",
		`max_over_time(histogram_quantile(0.99, sum by (service) (rate(rpc_duration_seconds[2m])))[1h:1m])`,
		`max_over_time(histogram_quantile(0.99, sum by (vmrange, service) (rate(rpc_duration_seconds_bucket[2m])))[1h:1m])`),
}

var topQueries = []workload.Query{
	graph("busiest pods", `topk(5, sum by (instance) (rate(http_duration_seconds_sum[2m])))`, same),
	rule("slowest routes", `topk(10, histogram_quantile(0.95, sum by (le, service, route) (rate(http_duration_seconds_bucket[1h]))))`, same),
	rule("native slowest pods",
		`topk(10, histogram_quantile(0.95, sum by (instance) (rate(rpc_duration_seconds[5m]))))`,
		`topk(10, histogram_quantile(0.95, sum by (vmrange, instance) (rate(rpc_duration_seconds_bucket[5m]))))`),
}

const withZone = ` * on (job, instance) group_left (cloud_availability_zone) target_info`

var joins = []workload.Query{
	graph("request rate by zone", `sum by (cloud_availability_zone) (rate(http_duration_seconds_count[2m])`+withZone+`)`, same),
	graph("p95 of a service by zone",
		`histogram_quantile(0.95, sum by (le, cloud_availability_zone) (rate(http_duration_seconds_bucket{service="cart"}[2m])`+withZone+`))`, same),
	graph("errors of a version",
		`sum by (service) (rate(http_duration_seconds_count{status="500"}[2m]) and on (job, instance) target_info{service_version="2.14.1"})`, same),
	graph("native p95 by zone",
		`histogram_quantile(0.95, sum by (cloud_availability_zone) (rate(rpc_duration_seconds[2m])`+withZone+`))`,
		`histogram_quantile(0.95, sum by (vmrange, cloud_availability_zone) (rate(rpc_duration_seconds_bucket[2m])`+withZone+`))`),
}

// infoQueries need the feature promql-experimental-functions. VictoriaMetrics gets the equivalent join.
var infoQueries = []workload.Query{
	graph("request rate by zone with info()",
		`sum by (cloud_availability_zone) (info(rate(http_duration_seconds_count[2m]), {cloud_availability_zone=~".+"}))`,
		`sum by (cloud_availability_zone) (rate(http_duration_seconds_count[2m])`+withZone+`)`),
}
