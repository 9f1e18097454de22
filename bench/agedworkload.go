package main

import (
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/bench/internal/aged"
)

// agedKind says which figures a query contributes to.
type agedKind int

const (
	yearGraph   agedKind = iota // the geometric means
	localGraph                  // the same, for days that begin at local midnight
	yearJoin                    // the ratio to its base
	longGraph                   // the ratios of CPU time and memory to its base
	labelList                   // the ratio to VictoriaMetrics
	sparseGraph                 // the time until it is answered
	nativeGraph                 // the ratio to raw samples
	ungraded                    // none
)

// agedQuery is a request to the stores of a set.
type agedQuery struct {
	name string
	kind agedKind
	path string
	form url.Values
	// base is the name of the query with which its cost is compared.
	base string
	// oursOnly leaves out VictoriaMetrics.
	oursOnly bool
}

// The panels of a dashboard, with Grafana's variables.
const (
	cpuPanel       = `sum by (namespace) (rate(container_cpu_usage_seconds_total{image!=""}[$__rate_interval]))`
	namespacePanel = `sum by (node) (rate(container_cpu_usage_seconds_total{namespace="team-1"}[$__rate_interval]))`
	usagePanel     = `sum by (namespace) (increase(container_cpu_usage_seconds_total[$__interval]))`
	memoryPanel    = `sum by (namespace) (container_memory_working_set_bytes)`
	peakPanel      = `max by (namespace) (max_over_time(container_memory_working_set_bytes[$__interval]))`
	latencyPanel   = `histogram_quantile(0.99, sum(rate(http_request_duration_seconds[$__rate_interval])))`
	joinPanel      = `sum by (priority_class) (container_memory_working_set_bytes * on (namespace, pod) group_left (priority_class) kube_pod_info)`
)

// agedGraph is the time range of a panel.
type agedGraph struct {
	days, endsDaysAgo int
	step              time.Duration
	// zone is the offset from UTC. Grafana aligns the steps to local time.
	zone time.Duration
}

// form returns the parameters that Grafana sends for a panel, if it knows the scrape interval.
func (g agedGraph) form(h aged.History, panel string) url.Values {
	rateInterval := max(g.step+h.Interval, 4*h.Interval)
	variables := strings.NewReplacer("$__rate_interval", model.Duration(rateInterval).String(), "$__interval", model.Duration(g.step).String())

	to := h.End - int64(g.endsDaysAgo)*oneDay.Milliseconds() - g.zone.Milliseconds()
	q := rangeQuery{query: variables.Replace(panel), from: to - int64(g.days)*oneDay.Milliseconds(), to: to, step: g.step}
	return q.form()
}

// agedQueries returns the queries for one of the agedSets.
func agedQueries(set string, h aged.History) []agedQuery {
	switch set {
	case sparseSet:
		quarter := agedGraph{days: h.Days, step: 2 * time.Hour}
		return []agedQuery{
			{name: "CPU by namespace", kind: sparseGraph, path: rangePath, form: quarter.form(h, cpuPanel)},
			{name: "join", kind: sparseGraph, path: rangePath, form: quarter.form(h, joinPanel)},
		}
	case nativeSet:
		month := agedGraph{days: 30, endsDaysAgo: 35, step: 2 * time.Hour}
		return []agedQuery{{name: "latency of an old month", kind: nativeGraph, path: rangePath, form: month.form(h, latencyPanel)}}
	case wideSet:
		return slices.Concat(yearQueries(h), growthQueries(h, "CPU", cpuPanel), growthQueries(h, "memory", memoryPanel), listQueries(h))
	default:
		return yearQueries(h)
	}
}

// yearQueries have the steps at which Grafana draws a year, depending on the width of the panel.
func yearQueries(h aged.History) []agedQuery {
	graph := func(name, panel string, step time.Duration) agedQuery {
		return agedQuery{name: name, kind: yearGraph, path: rangePath, form: agedGraph{days: 365, step: step}.form(h, panel)}
	}
	local := func(name, panel string) agedQuery {
		days := agedGraph{days: 365, step: oneDay, zone: 8 * time.Hour}
		return agedQuery{name: name + " at UTC+8", kind: localGraph, path: rangePath, form: days.form(h, panel)}
	}
	plain, join := graph("memory by namespace", memoryPanel, 12*time.Hour), graph("join", joinPanel, 12*time.Hour)
	join.kind, join.base = yearJoin, plain.name
	total := url.Values{"query": {"sum(increase(container_cpu_usage_seconds_total[1y]))"}, "time": {seconds(h.End)}}

	return []agedQuery{
		graph("CPU by namespace", cpuPanel, 12*time.Hour),
		graph("CPU of one namespace", namespacePanel, 6*time.Hour),
		graph("daily CPU time", usagePanel, oneDay),
		graph("peak memory", peakPanel, 6*time.Hour),
		plain,
		join,
		local("CPU by namespace", cpuPanel),
		local("daily CPU time", usagePanel),
		local("peak memory", peakPanel),
		{name: "instant increase of a year", kind: ungraded, path: instantPath, form: total},
	}
}

// growthQueries draw a panel over 400 days, and over 40 that are old enough to be in the same tier as most of those.
func growthQueries(h aged.History, name, panel string) []agedQuery {
	short := agedGraph{days: 40, endsDaysAgo: 100, step: 12 * time.Hour}
	long := agedGraph{days: 400, step: short.step}
	base := name + ", 40 days"
	return []agedQuery{
		{name: base, kind: ungraded, path: rangePath, form: short.form(h, panel), oursOnly: true},
		{name: name + ", 400 days", kind: longGraph, path: rangePath, form: long.form(h, panel), oursOnly: true, base: base},
	}
}

// listQueries are the requests of Grafana's variables and query editor.
func listQueries(h aged.History) []agedQuery {
	list := func(name, path string, selectors ...string) agedQuery {
		form := url.Values{"start": {seconds(h.Span().Mint)}, "end": {seconds(h.End)}, "match[]": selectors}
		return agedQuery{name: "list of " + name, kind: labelList, path: "/api/v1/" + path, form: form}
	}
	oldHour := list("the pods of an old hour", "label/pod/values", "kube_pod_info")
	noon := time.UnixMilli(h.End).Add(-100*oneDay + 12*time.Hour)
	oldHour.form.Set("start", seconds(noon.UnixMilli()))
	oldHour.form.Set("end", seconds(noon.Add(time.Hour).UnixMilli()))

	return []agedQuery{
		list("metrics", "label/__name__/values"),
		list("labels", "labels"),
		list("the labels of a metric", "labels", "kube_pod_info"),
		list("namespaces", "label/namespace/values", "kube_pod_info"),
		list("the pods of a namespace", "label/pod/values", `kube_pod_info{namespace="team-1"}`),
		oldHour,
	}
}
