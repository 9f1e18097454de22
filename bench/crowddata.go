package main

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/s2"
)

// The company of "bench crowd" has services of five pods with 70 series each.
const (
	podsPerService = 5
	crowdInterval  = 30 * time.Second
	crowdHistory   = 6 * time.Hour
)

// crowdSeries is a noisy counter with that rate per second if level is positive, and otherwise a gauge.
type crowdSeries struct {
	labels []byte
	level  int
}

func newCrowdSeries(name string, level int, ls ...label) crowdSeries {
	ls = append([]label{{"__name__", name}}, ls...)
	sortLabels(ls)
	return crowdSeries{labels: appendWireLabels(nil, ls), level: level}
}

func (s crowdSeries) at(t time.Time) sample {
	const countingSince = 1_750_000_000
	second, level := t.Unix(), int64(s.level)
	noise := func(salt int64) int64 {
		x := uint64(second+salt<<32) * 0x9e3779b97f4a7c15
		return int64((x ^ x>>29) % 1009)
	}
	if level <= 0 {
		return sample{t.UnixMilli(), float64(-1000*level + noise(level))}
	}
	// Most of the noise is common to all counters, so that a higher bucket always rises faster.
	return sample{t.UnixMilli(), float64(level*(second-countingSince) + noise(0)*level/101 + noise(level)%19)}
}

func crowdPod(service, number int) (all []crowdSeries) {
	add := func(name string, level int, more ...label) {
		all = append(all, newCrowdSeries(name, level, append(more,
			label{"cluster", "prod"}, label{"namespace", fmt.Sprint("team-", service%5)}, label{"service", fmt.Sprint("svc-", service)},
			label{"pod", fmt.Sprintf("svc-%d-7d9c5b-%d", service, number)}, label{"node", fmt.Sprint("node-", (service+7*number)%12)},
		)...))
	}

	size := 1 + (service+number)%9
	add("cpu_seconds_total", size)
	add("network_bytes_total", 2*size)
	add("memory_bytes", -size)
	add("goroutines", -size)
	add("pod_info", 0)
	for r := range 5 {
		route := label{"route", fmt.Sprint("/api/", r)}
		add("requests_total", 9+(r+number)%9, route, label{"code", "200"})
		add("requests_total", 2, route, label{"code", "404"})
		add("requests_total", 1, route, label{"code", "500"})
		for i, bound := range strings.Fields("0.005 0.01 0.025 0.05 0.1 0.25 0.5 1 5 +Inf") {
			add("latency_bucket", 1+3*i+(number+r)%3, route, label{"le", bound})
		}
	}
	return all
}

// crowdRequest encodes the samples of a span of time that ends with one at end.
func crowdRequest(all []crowdSeries, end time.Time, span, interval time.Duration) []byte {
	var request []byte
	for _, s := range all {
		var samples []sample
		for t := end.Add(-span); !t.After(end); t = t.Add(interval) {
			samples = append(samples, s.at(t))
		}
		request = appendTimeSeries(request, s.labels, samples...)
	}
	return s2.EncodeSnappy(nil, request)
}

func crowdRules(services int) string {
	const group = `
- name: SERVICE
  interval: 15s
  rules:
  - {record: "service:requests:rate5m", expr: 'sum by (service) (rate(requests_total{service="SERVICE"}[5m]))'}
  - {record: "service:cpu_seconds:rate5m", expr: 'sum by (service) (rate(cpu_seconds_total{service="SERVICE"}[5m]))'}
  - {alert: MemoryHigh, expr: 'memory_bytes{service="SERVICE"} > 1e9'}
  - {alert: MemoryHigher, expr: 'memory_bytes{service="SERVICE"} > 1e10'}
  - {alert: MemoryHighest, expr: 'memory_bytes{service="SERVICE"} > 1e11'}
`
	var file strings.Builder
	file.WriteString("groups:")
	for s := range services {
		file.WriteString(strings.ReplaceAll(group, "SERVICE", fmt.Sprint("svc-", s)))
	}
	return file.String()
}

var (
	crowdGraphs = []string{
		`sum by (code) (TOTAL)`, `sum by (route) (TOTAL)`, `sum by (PART) (TOTAL)`,
		`sum by (cluster) (ERRORS) / sum by (cluster) (TOTAL)`,
		`sum by (route) (ERRORS) / sum by (route) (TOTAL)`,
		`sum by (PART) (ERRORS) / sum by (PART) (TOTAL)`,
		`histogram_quantile(0.5, sum by (le) (BUCKETS))`, `histogram_quantile(0.99, sum by (le) (BUCKETS))`,
		`histogram_quantile(0.5, sum by (le, route) (BUCKETS))`, `histogram_quantile(0.99, sum by (le, route) (BUCKETS))`,
		`histogram_quantile(0.5, sum by (le, PART) (BUCKETS))`, `histogram_quantile(0.99, sum by (le, PART) (BUCKETS))`,
		`sum by (PART) (rate(cpu_seconds_total{OWN}[2m]))`, `sum by (node) (rate(cpu_seconds_total{OWN}[2m]))`,
		`sum by (PART) (rate(network_bytes_total{OWN}[2m]))`, `sum by (node) (rate(network_bytes_total{OWN}[2m]))`,
		`sum by (PART) (memory_bytes{OWN})`, `sum by (node) (memory_bytes{OWN})`,
		`sum by (le) (BUCKETS)`, `max by (PART) (goroutines{OWN})`, `count(pod_info{OWN})`,
		`sum by (node) (ERRORS * on (pod) group_left () group by (pod) (pod_info{OWN}))`,
	}
	crowdStats = []string{
		`sum(TOTAL)`, `topk(5, sum by (route) (ERRORS))`,
		`sum(increase(requests_total{OWN}[SPAN]))`, `max(max_over_time(memory_bytes{OWN}[SPAN]))`,
	}
)

// allServices is the service of the overview.
const allServices = -1

type crowdDashboard struct {
	service int
	span    time.Duration
}

// dashboardOf returns what a person looks at: half of them at the broken service, and a fifth at the overview.
func dashboardOf(person int) crowdDashboard {
	own := person % 7
	return crowdDashboard{
		service: [...]int{0, 0, allServices, 0, own, 0, own, allServices, 0, own}[person%10],
		span:    [...]time.Duration{time.Hour, time.Hour, crowdHistory}[person%3],
	}
}

// panels returns the paths and parameters of all queries.
func (d crowdDashboard) panels(now time.Time) (paths []string) {
	own, part := fmt.Sprintf(`service="svc-%d"`, d.service), "pod"
	if d.service == allServices {
		own, part = `cluster="prod"`, "service"
	}
	expand := strings.NewReplacer(
		"TOTAL", "rate(requests_total{"+own+"}[2m])", "ERRORS", "rate(requests_total{"+own+`,code=~"5.."}[2m])`,
		"BUCKETS", "rate(latency_bucket{"+own+"}[2m])", "OWN", own, "PART", part, "SPAN", fmt.Sprint(d.span.Seconds(), "s"),
	).Replace

	step := 15 * time.Second
	if d.span > time.Hour {
		step = crowdInterval
	}
	for _, expr := range crowdGraphs {
		paths = append(paths, graphPath(expand(expr), now, d.span, step))
	}
	for _, expr := range crowdStats {
		paths = append(paths, statPath(expand(expr), now))
	}
	return paths
}

func (d crowdDashboard) variables(now time.Time) (paths []string) {
	for _, name := range []string{"namespace", "service"} {
		paths = append(paths, fmt.Sprintf("/api/v1/label/%s/values?match[]=requests_total&start=%d&end=%d", name, now.Add(-d.span).Unix(), now.Unix()))
	}
	return paths
}

// graphPath aligns the times to the step, as Grafana does.
func graphPath(expr string, now time.Time, span, step time.Duration) string {
	end := now.Truncate(step)
	return fmt.Sprintf("/api/v1/query_range?query=%s&start=%d&end=%d&step=%g", url.QueryEscape(expr), end.Add(-span).Unix(), end.Unix(), step.Seconds())
}

func statPath(expr string, now time.Time) string {
	return "/api/v1/query?query=" + url.QueryEscape(expr) + "&time=" + strconv.FormatFloat(float64(now.UnixMilli())/1000, 'f', 3, 64)
}
