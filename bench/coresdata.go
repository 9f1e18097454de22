package main

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/barograph-db/barograph/bench/internal/aged"
)

// coresYearQueries read the aged store.
func coresYearQueries(h aged.History) []agedQuery {
	const join = `sum by (priority_class) (rate(container_cpu_usage_seconds_total[$__rate_interval])
		* on (namespace, pod) group_left (priority_class) last_over_time(kube_pod_info[$__rate_interval]))`
	year := agedGraph{days: h.Days, step: oneDay}
	total := url.Values{"query": {"sum(increase(container_cpu_usage_seconds_total[1y]))"}, "time": {seconds(h.End)}}
	return []agedQuery{
		{name: "a year's sum", path: rangePath, form: year.form(h, cpuPanel)},
		{name: "a year's join", path: rangePath, form: year.form(h, join), kind: yearJoin},
		{name: "a year's increase", path: instantPath, form: total},
	}
}

// counterSet is a metric with a sample every 30 seconds.
type counterSet struct {
	name   string
	series int
	end    time.Time
	span   time.Duration
}

// recentCounters returns the metrics of a sealed day and of the head.
func recentCounters(now time.Time) (sealed, head counterSet) {
	return counterSet{name: "sealed_total", series: 7680, end: now.Truncate(oneDay).Add(-oneDay), span: oneDay},
		counterSet{name: "head_total", series: 40_000, end: now.Truncate(time.Minute), span: time.Hour}
}

func coresRecentQueries(sealed, head counterSet) []agedQuery {
	const sumOfRates, oneHost = "sum by (namespace) (rate(%s[5m]))", `sum(rate(%s{instance="host-7"}[5m]))`
	graph := func(name, format string, of counterSet, span time.Duration) agedQuery {
		q := rangeQuery{query: fmt.Sprintf(format, of.name), from: of.end.Add(-span).UnixMilli(), to: of.end.UnixMilli(), step: span / 240}
		return agedQuery{name: name, path: rangePath, form: q.form()}
	}
	instant := func(name, format string, of counterSet) agedQuery {
		return agedQuery{name: name, path: instantPath, form: url.Values{"query": {fmt.Sprintf(format, of.name)}, "time": {seconds(of.end.UnixMilli())}}}
	}

	small := graph("a small query", oneHost, head, time.Hour)
	small.kind = ungraded
	return []agedQuery{
		graph("a day's sum", sumOfRates, sealed, oneDay),
		graph("an hour of that day", sumOfRates, sealed, time.Hour),
		instant("a day's increase", "sum(increase(%s[1d]))", sealed),
		graph("an hour of the head", sumOfRates, head, time.Hour),
		instant("a rule on the head", sumOfRates, head),
		small,
	}
}

func (c counterSet) write(ctx context.Context, s *server) error {
	const interval, seriesPerHost, requestBytes = 30 * time.Second, 64, 1 << 20
	samples := make([]sample, c.span/interval)
	var request []byte
	for i := range c.series {
		host := i / seriesPerHost
		for j := range samples {
			at := c.end.Add(time.Duration(j)*interval - c.span)
			samples[j] = sample{at.UnixMilli() + int64(host), float64(100*j + (i+j*j)%97)}
		}
		labels := appendWireLabels(nil, []label{
			{"__name__", c.name},
			{"device", fmt.Sprint("d", i%seriesPerHost)},
			{"instance", fmt.Sprint("host-", host)},
			{"job", "node"},
			{"namespace", fmt.Sprint("team-", host%20)},
		})
		request = appendTimeSeries(request, labels, samples...)

		if len(request) >= requestBytes || i == c.series-1 {
			if err := push(ctx, s, s2.EncodeSnappy(nil, request)); err != nil {
				return err
			}
			request = request[:0]
		}
	}
	return nil
}
