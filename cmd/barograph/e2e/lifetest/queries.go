package lifetest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/series"
)

// expressions have $ in the place of a selector. Most keep the groups apart, so that the results of ordinary series can be compared.
var expressions = []string{
	"$",
	"sum($)",
	"sum by (group) ($)",
	"avg by (group) ($)",
	"sum by (group) (rate($[5m]))",
	"avg by (group) (increase($[10m]))",
	"irate($[5m])",
	"delta($[5m])",
	"idelta($[5m])",
	"sum_over_time($[5m])",
	"avg_over_time($[10m])",
	"resets($[10m]) + changes($[10m])",
	"max_over_time($[5m]) - quantile_over_time(0.5, $[5m])",
	"predict_linear($[5m], 60)",
	"$ - $ offset 1m",
	"$ == $ offset 1m",
	"sum by (group) ($ / 0)",
	"$ </ 1",
	"topk by (group) (1, $)",
	"quantile by (group) (0.5, $) + stddev by (group) ($)",
	`count_values by (group) ("value", $)`,
	"histogram_quantile(0.9, sum by (group) (rate($[5m])))",
	"histogram_quantile(0.1, $)",
	"histogram_fraction(-1, 1, $)",
	"histogram_stddev($)",
	"sum by (group) (histogram_count(rate($[5m])))",
	"rate(sum by (group) ($)[5m:1m])",
}

// wideExpressions are the few that are run on wide histograms, where each takes long.
var wideExpressions = []string{"histogram_quantile(0.5, sum($))", "histogram_stddev(sum(rate($[5m])))", "histogram_stddev(sum_over_time($[5m]))"}

// An engine is a way to have an expression evaluated over an era.
type engine int

const (
	withPushdown engine = iota
	withoutPushdown
	withStartTimestamps
	inPrometheus
	engines
)

type result struct {
	Metric     model.Metric
	Values     json.RawMessage
	Histograms json.RawMessage
}

// query returns the result of an expression over an era, or reports its failure.
func (l *life) query(node string, e engine, expr string, era time.Time) (results []result, ok bool) {
	// Downsampled data is read in other ways at steps of whole windows.
	step := 100 * time.Second
	if l.window != 0 && l.oneIn(2) {
		step = narrowWindow
	}

	// Scrapes, pushes and rules have their samples just after the first era.
	end := era.Add(eraLength + narrowWindow)
	params := url.Values{"query": {expr}, "start": {seconds(era.UnixMilli())}, "end": {seconds(end.UnixMilli())}, "step": {step.String()}}
	req := typedRequest("/api/v1/query_range", "application/x-www-form-urlencoded", nil)
	switch e {
	case withoutPushdown:
		params.Set("pushdown", "0")
	case withStartTimestamps:
		req.header.Set("X-Prometheus-Use-Start-Timestamps", "true")
	case inPrometheus: // It evaluates the subqueries that have an @ modifier.
		req.path = "/api/v1/query"
		params = url.Values{"query": {fmt.Sprintf("(%s)[%s:%s] @ %d", expr, end.Sub(era), step, end.Unix())}, "explain": {"1"}}
	}
	req.body = []byte(params.Encode())

	var body struct {
		Data struct {
			Result  []result
			Explain json.RawMessage
		}
	}
	resp := l.call(node, req)
	if !resp.ok() {
		l.fail("the query %v: %s", params, resp)
		return nil, false
	}
	l.must(json.Unmarshal(resp.body, &body), "decode the result of "+expr)
	if e == inPrometheus && !onlyInPrometheus(body.Data.Explain) {
		l.abort("Prometheus' engine has not evaluated all of %v, so the test needs another way to reach it: %s", params, body.Data.Explain)
	}
	return body.Data.Result, true
}

func onlyInPrometheus(explanation []byte) bool {
	return bytes.Count(explanation, []byte(`"by":"engine"`)) == max(1, bytes.Count(explanation, []byte(`"by":`)))
}

// checkQueries runs some random queries, or each expression in each engine if n is 0.
func (l *life) checkQueries(node string, n int) {
	if n == 0 {
		for _, expr := range expressions {
			for _, e := range []engine{pick(l.generator, withPushdown, withPushdown, withoutPushdown, withStartTimestamps), inPrometheus} {
				l.checkQuery(node, e, expr)
			}
		}
	}
	for range n {
		l.checkQuery(node, engine(l.IntN(int(engines))), pick(l.generator, expressions...))
	}

	e, expr := engine(l.IntN(int(engines))), pick(l.generator, wideExpressions...)
	for _, era := range l.eras {
		l.query(node, e, strings.ReplaceAll(expr, "$", fmt.Sprintf("{group=%q,__name__=~%q}", wideGroup, metricName+".*")), era)
	}
	l.checkCounts(node)
}

// checkQuery requires that an expression succeeds, and that odd series change no result of an ordinary one.
func (l *life) checkQuery(node string, e engine, expr string) {
	era := pick(l.generator, l.eras...)
	name := pick(l.generator, `="life"`, `="life"`, `=~"life.*"`, `=~"life.*"`, `="`+copyRule+`"`, `="`+sumRule+`"`)
	if strings.Contains(name, recordedPrefix) {
		era = l.eras[0]
	}
	over := func(groups string) string { return strings.ReplaceAll(expr, "$", "{__name__"+name+",group"+groups+"}") }

	together, ok := l.query(node, e, over(`!="`+wideGroup+`"`), era)

	// Over windows, a series with both floats and histograms may turn the results of its whole selector into estimates.
	if !ok || l.window != 0 || expr == "sum($)" {
		return
	}
	alone, ok := l.query(node, e, over(`=~"`+ordinaryGroup+`.*"`), era)
	if !ok {
		return
	}

	together = slices.DeleteFunc(together, func(r result) bool { return !strings.HasPrefix(string(r.Metric["group"]), ordinaryGroup) })
	if len(together) != len(alone) {
		l.fail("%s in engine %d at %v: %d ordinary results, and %d without the odd series", over("..."), e, era, len(together), len(alone))
		return
	}
	for _, want := range alone {
		i := slices.IndexFunc(together, func(r result) bool { return r.Metric.Equal(want.Metric) })
		if i < 0 || !slices.EqualFunc(l.numbersOf(together[i]), l.numbersOf(want), isClose) {
			l.fail("%s in engine %d at %v: the odd series change the result of %v", over("..."), e, era, want.Metric)
			return
		}
	}
}

// numbersOf returns all timestamps, values and buckets of a result.
func (l *life) numbersOf(r result) (numbers []float64) {
	var floats []model.SamplePair
	var histograms []model.SampleHistogramPair
	if r.Values != nil {
		l.must(json.Unmarshal(r.Values, &floats), "decode floats")
	}
	if r.Histograms != nil {
		l.must(json.Unmarshal(r.Histograms, &histograms), "decode histograms")
	}

	for _, p := range floats {
		numbers = append(numbers, float64(p.Timestamp), float64(p.Value))
	}
	for _, p := range histograms {
		numbers = append(numbers, float64(p.Timestamp), float64(p.Histogram.Count), float64(p.Histogram.Sum))
		for _, b := range p.Histogram.Buckets {
			numbers = append(numbers, float64(b.Upper), float64(b.Count))
		}
	}
	return numbers
}

// checkCounts requires that a query sees each sample of the model. Windows only keep the number of floats.
func (l *life) checkCounts(node string) {
	var data struct{ Result model.Vector }
	at := l.now.Truncate(day).Add(2 * day)
	params := url.Values{"query": {`count_over_time({__name__=~"life.*"}[7d])`}, "time": {seconds(at.UnixMilli())}}
	l.getJSON(node, "/api/v1/query?"+params.Encode(), &data)

	counts := map[string]int{}
	for _, s := range data.Result {
		counts[string(s.Metric["id"])] = int(s.Value)
	}
	for k, samples := range l.model {
		hasHistograms := slices.ContainsFunc(samples, func(s stored) bool { return s.Kind() != series.Float })
		if strings.HasPrefix(k.name, recordedPrefix) || l.window != 0 && hasHistograms {
			continue
		}

		want := len(slices.DeleteFunc(slices.Clone(samples), func(s stored) bool { return s.Stale() }))
		if got := counts[k.id]; got != want {
			l.fail("a query counts %d samples of %v instead of %d", got, k, want)
		}
	}
}

// checkAnnotations requires the exemplars of the ordinary series, and valid responses where odd exemplars and metadata appear.
func (l *life) checkAnnotations(streams map[*source][]*stream) {
	node := l.anyNode()
	var found []struct {
		SeriesLabels model.Metric
		Exemplars    []json.RawMessage
	}
	l.getJSON(node, "/api/v1/query_exemplars?"+url.Values{"query": {allSeries}}.Encode(), &found)
	counts := map[string]int{}
	for _, s := range found {
		counts[string(s.SeriesLabels["id"])] = len(s.Exemplars)
	}

	for src, all := range streams {
		for _, s := range all {
			if src.hasExemplars && keyOf(s.labels()).isOrdinary() && counts[s.id] != rounds {
				l.fail("%s has %d exemplars instead of %d", s.id, counts[s.id], rounds)
			}
		}
	}

	var metadata map[string][]struct{ Type, Help, Unit string }
	l.getJSON(node, "/api/v1/metadata", &metadata)
	if len(metadata[metricName]) == 0 {
		l.fail("%s has no metadata", metricName)
	}
	l.getJSON(node, "/api/v1/pushed_groups/series?path=job/life", new(any))

	for _, format := range []string{"text/plain", protobufExposition} {
		path := "/federate?" + url.Values{"match[]": {allSeries}}.Encode()
		l.succeed(node, request{method: http.MethodGet, path: path, header: http.Header{"Accept": {format}}})
	}
}
