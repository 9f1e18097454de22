package main

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/prompb"

	"github.com/barograph-db/barograph/bench/pods"
)

// readJob repeats a request. In its text, $ns, $role and $x change with each call, so that no cache has seen the selector.
type readJob struct {
	name    string
	weight  float64
	without string

	text, metricsQL string // The latter is for VictoriaMetrics, if that needs another query.
	request         func(text string, f *pods.Fleet) apiRequest
	gzip            bool
	decode          func(body []byte) (queryResult, error)
	// expected computes the right answer from the input. If it is nil, Prometheus has the right answer.
	expected func(text string, f *pods.Fleet) (queryResult, error)
	limit    int // If it is positive, any so many entries of the expected answer are right.
}

const (
	cpuSeconds   = "container_cpu_usage_seconds_total"
	workingSet   = "container_memory_working_set_bytes"
	allPodSeries = `{__name__=~"(kube|container|http|app|target)_.+"}`
)

// Federation comes first, since it needs samples of the last five minutes.
var readJobs = []readJob{
	{name: "federate", weight: daily, text: "/federate?match[]=" + url.QueryEscape(`{job="kubelet"}`), request: pathInText, gzip: true, decode: decodeExposition},
	remoteReadJob("remote-samples", prompb.ReadRequest_SAMPLES, decodeReadSamples),
	remoteReadJob("remote-chunks", prompb.ReadRequest_STREAMED_XOR_CHUNKS, decodeReadChunks),

	listJob("series", daily, "series", `{namespace="$ns",pod=~".*-$role-.*"}`, 0),
	listJob("series-many", sometimes, "series", `http_requests_total{pod!~".*$x"}`, 0).gzipped(),
	listJob("series-limit", daily, "series", `{cluster="eu-1",pod!~".*$x"}`, 1000),
	listJob("labels", allDay, "labels", "", 0),
	listJob("labels-regex", daily, "labels", `{__name__=~"container_.*",namespace=~"prod-.*|$ns"}`, 0),
	listJob("names", allDay, "label/__name__/values", "", 0),
	listJob("names-regex", daily, "label/__name__/values", `{__name__=~".*$x.*"}`, 0),
	listJob("names-of-namespace", daily, "label/__name__/values", `{namespace="$ns"}`, 0),
	listJob("values", daily, "label/pod/values", "", 0),
	listJob("values-of-metric", allDay, "label/namespace/values", `kube_pod_info{cluster="eu-1"}`, 0),
	listJob("values-regex", allDay, "label/pod/values", `kube_pod_info{namespace=~"$ns|team-.*",pod=~".*$x.*"}`, 0),
	listJob("values-wide", daily, "label/namespace/values", `{cluster="eu-1",job!="$role"}`, 0),
	{name: "status-tsdb", weight: sometimes, text: "/api/v1/status/tsdb", request: pathInText, decode: decodeStatus},

	instantJob("table", allDay, workingSet),
	instantJob("table-gzip", allDay, workingSet).gzipped(),
	graphJob("graph", daily, "rate("+cpuSeconds+"[5m])"),
	graphJob("graph-gzip", allDay, "rate("+cpuSeconds+`{namespace=~"prod-.*"}[5m])`).gzipped(),
	instantJob("raw", sometimes, workingSet+"[30m]"),
	instantJob("raw-gzip", sometimes, workingSet+"[30m]").gzipped(),

	instantJob("negative", allDay, `sum by (namespace) (rate(http_requests_total{code!="200",route!~"/health.*",namespace!="$ns"}[5m]))`),
	instantJob("regex", allDay, `sum(`+workingSet+`{pod=~".*-$role-.*$x",container!=""})`),
	instantJob("regex-long-values", sometimes, `count(`+workingSet+`{id=~"/kubepods/.*/pod[a-m].*$x"})`),
	instantJob("regex-no-case", sometimes, `count(kube_pod_info{pod=~"(?i).*$role.*$x.*"})`),
	instantJob("regex-names", daily, `count by (job) ({__name__=~"app_.*$x.*"})`),
	instantJob("count-all", sometimes, `count by (__name__) ({__name__=~".+"})`),

	instantJob("topk", allDay, "topk(10, rate("+cpuSeconds+"[5m]))"),
	graphJob("topk-graph", allDay, "topk(10, sum by (pod) (rate("+cpuSeconds+"[5m])))"),
	instantJob("sort", daily, "sort_desc(sum by (pod) ("+workingSet+"))").sortedBy(""),
	instantJob("sort-by-label", rarely, `sort_by_label(kube_pod_info, "pod")`).sortedBy("pod"),
	graphJob("count-values", sometimes, `count_values by (phase) ("value", kube_pod_status_phase)`),
	graphJob("quantile", sometimes, "quantile by (namespace) (0.9, "+workingSet+")"),
	graphJob("stddev", sometimes, "stddev by (namespace) ("+workingSet+")"),
	graphJob("subquery", daily, "max(max_over_time(rate("+cpuSeconds+"[2m])[5m:1m]))"),
	graphJob("label-replace", daily, `sum by (workload) (label_replace(`+workingSet+`, "workload", "$1", "pod", "(.+)-[^-]+-[^-]+"))`),
	graphJob("histogram-quantile", allDay, "histogram_quantile(0.99, sum by (le, job) (rate(http_request_duration_seconds_bucket[5m])))"),
	graphJob("join", allDay, "sum by (created_by_name) ("+workingSet+" * on (namespace, pod) group_left (created_by_name) kube_pod_info)"),
	graphJob("info", rarely, `sum by (service_version) (info(rate(http_request_duration_seconds_count[5m]), {service_version=~".+"}))`).
		inMetricsQL(`sum by (service_version) (rate(http_request_duration_seconds_count[5m]) * on (job, instance) group_left (service_version) target_info)`),
}

func (q readJob) gzipped() readJob {
	q.gzip = true
	return q
}

func (q readJob) inMetricsQL(query string) readJob {
	q.metricsQL = query
	return q
}

// sortedBy makes the order of the series part of the answer. They are sorted by a label, or without one by their values.
func (q readJob) sortedBy(label string) readJob {
	q.decode = func(body []byte) (queryResult, error) { return decodeSorted(body, label) }
	return q
}

func queryRequest(path string, form url.Values) apiRequest {
	return apiRequest{path: path, contentType: formType, body: []byte(form.Encode())}
}

func instantJob(name string, weight float64, query string) readJob {
	request := func(text string, f *pods.Fleet) apiRequest {
		return queryRequest(instantPath, url.Values{"query": {text}, "time": {seconds(f.End())}})
	}
	return readJob{name: name, weight: weight, text: query, request: request, decode: decodeQuery}
}

// graphJob has a step for each of the last 41 rounds.
func graphJob(name string, weight float64, query string) readJob {
	request := func(text string, f *pods.Fleet) apiRequest {
		q := rangeQuery{query: text, from: f.At(f.Rounds - 41), to: f.End(), step: recentInterval}
		return queryRequest(rangePath, q.form())
	}
	return readJob{name: name, weight: weight, text: query, request: request, decode: decodeQuery}
}

// listJob asks an endpoint for series, label names or label values, over the whole store. A limit of 0 is none.
func listJob(name string, weight float64, endpoint, selector string, limit int) readJob {
	request := func(text string, f *pods.Fleet) apiRequest {
		form := url.Values{"start": {seconds(f.At(0))}, "end": {seconds(f.End())}}
		if text != "" {
			form.Set("match[]", text)
		}
		if limit > 0 {
			form.Set("limit", strconv.Itoa(limit))
		}
		return apiRequest{path: "/api/v1/" + endpoint + "?" + form.Encode()}
	}
	expected := func(text string, f *pods.Fleet) (queryResult, error) { return sentList(f, endpoint, text) }
	return readJob{name: name, weight: weight, text: selector, request: request, decode: decodeList, expected: expected, limit: limit}
}

// manyValuesJob is a panel with a variable in each of its selectors. The variable has all pods and other values, up to a number.
func manyValuesJob(values, selectors int) readJob {
	q := instantJob(fmt.Sprint("values-", values), sometimes, "")
	q.without = "victoria-metrics" // It limits the length of queries.

	plain := q.request
	q.request = func(_ string, f *pods.Fleet) apiRequest {
		list := numbers("absent-pod-", values)
		for i, p := range f.Pods[:min(values, len(f.Pods))] {
			list[i] = p.Name
		}
		sum := fmt.Sprintf("sum(%s{pod=~%q})", workingSet, strings.Join(list, "|"))
		return plain(strings.Join(slices.Repeat([]string{sum}, selectors), " + "), f)
	}
	return q
}

func remoteReadJob(name string, response prompb.ReadRequest_ResponseType, decode func([]byte) (queryResult, error)) readJob {
	request := func(metric string, f *pods.Fleet) apiRequest {
		query := &prompb.Query{StartTimestampMs: f.At(0), EndTimestampMs: f.End(), Matchers: []*prompb.LabelMatcher{{Name: "__name__", Value: metric}}}
		read := prompb.ReadRequest{Queries: []*prompb.Query{query}, AcceptedResponseTypes: []prompb.ReadRequest_ResponseType{response}}
		raw, _ := read.Marshal() // It has no field that can fail.
		return apiRequest{path: "/api/v1/read", contentType: protobufType, encoding: "snappy", body: compress(raw)}
	}
	return readJob{name: name, weight: sometimes, without: "victoria-metrics", text: cpuSeconds, request: request, decode: decode}
}

// pathInText is the request of a job whose text is a path.
func pathInText(text string, _ *pods.Fleet) apiRequest { return apiRequest{path: text} }

// jobsOf makes jobs of reads, and gives their names a prefix.
func jobsOf(prefix string, reads ...readJob) (jobs []job) {
	for _, q := range reads {
		jobs = append(jobs, job{name: prefix + q.name, weight: q.weight, without: q.without, run: q.run})
	}
	return jobs
}

func readsNamed(names ...string) []readJob {
	return slices.DeleteFunc(slices.Clone(readJobs), func(q readJob) bool { return !slices.Contains(names, q.name) })
}

func (q readJob) run(ctx context.Context, b *jobBench) error {
	rng := rand.New(rand.NewPCG(b.shape.Seed, uint64(crc32.ChecksumIEEE([]byte(b.row.name)))))
	if err := q.measure(ctx, b, []string{q.variant(b.fleet, rng)}, true); err != nil {
		return err
	}

	// That call was a warm-up. It also tells how many calls a measurement needs to be precise for the fastest server, without
	// taking long for the slowest.
	const enough, tooLong, maxCalls = 0.03, 0.15, 20 // CPU seconds
	fastest, slowest := enough, 1e-6
	for _, costs := range b.row.costs {
		fastest, slowest = min(fastest, max(costs[0].cpu, 1e-6)), max(slowest, costs[0].cpu)
	}
	texts := make([]string, max(1, int(min(enough/fastest, tooLong/slowest, maxCalls))))
	clear(b.row.costs)

	return b.profiled(ctx, func() error {
		for round := range b.repeat {
			for i := range texts {
				texts[i] = q.variant(b.fleet, rng)
			}
			// Large answers take long to compare, so a request that never changes is only checked once more.
			isChecked := texts[0] != q.text || round == b.repeat-1
			if err := q.measure(ctx, b, texts, isChecked); err != nil {
				return err
			}
		}
		return nil
	})
}

// variant fills in the variables of the text. The set of letters is new each time, but always selects about as much.
func (q readJob) variant(f *pods.Fleet, rng *rand.Rand) string {
	const consonants = 20
	pod, order := f.Pods[rng.IntN(len(f.Pods))], rng.Perm(consonants)
	letters := fmt.Sprintf("[%c%c%c2456]", pods.Letters[order[0]], pods.Letters[order[1]], pods.Letters[order[2]])
	return strings.NewReplacer("$ns", pod.Namespace, "$role", pod.Role, "$x", letters).Replace(q.text)
}

// measure sends the request with each text to each database. If isChecked is set, it checks the answers to the last one.
func (q readJob) measure(ctx context.Context, b *jobBench, texts []string, isChecked bool) error {
	bodies := map[string][]byte{}
	err := b.measureEach(len(texts), func(db *database) (err error) {
		for _, text := range texts {
			if db.speaksMetricsQL() {
				text = cmp.Or(q.metricsQL, text)
			}
			r := q.request(text, b.fleet)
			r.acceptsGzip = q.gzip
			bodies[db.target.name], err = db.nodes[0].send(ctx, r)
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil || !isChecked {
		return err
	}
	return q.check(b, texts[len(texts)-1], bodies)
}

// check decodes the response of each target to the request with a text, and compares them.
func (q readJob) check(b *jobBench, text string, bodies map[string][]byte) (err error) {
	var want queryResult
	if q.expected != nil {
		want, err = q.expected(text, b.fleet)
		if err != nil {
			return err
		}
	}

	answers := map[string]queryResult{}
	for name, body := range bodies {
		answers[name], err = q.decode(body)
		if err != nil {
			return fmt.Errorf("decode the answer of %s: %w", name, err)
		}
		if q.limit > 0 {
			answers[name] = withOmitted(answers[name], want, q.limit)
		}
	}
	if err := b.row.compare(answers, want); err != nil {
		return fmt.Errorf("%w\n\t%s", err, text)
	}
	return nil
}

// checkQuery compares the answers to an instant query, without measuring it. If want is nil, Prometheus has the right one.
func (b *jobBench) checkQuery(ctx context.Context, query string, want queryResult) error {
	answers := map[string]queryResult{}
	err := b.inTurns(func(db *database) (err error) {
		answers[db.target.name], err = askAt(ctx, db.nodes[0], query, b.fleet.End())
		return err
	})
	if err != nil {
		return err
	}
	return b.row.compare(answers, want)
}
