package kube

import (
	"fmt"
	"math"
)

const (
	apiServers = 3
	// The number of API resources grows with the pods only in small clusters.
	podsPerResource = 15
	maxResources    = 40
)

var apiBounds = []float64{0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1, 1.25, 1.5, 2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45, 60, math.Inf(1)}

// apiCalls are the kinds of requests for each resource.
var apiCalls = []struct {
	verb, scope string
	objective   float64 // for the latency, in seconds
	perSecond   float64
}{
	{"GET", "resource", 1, 0.5},
	{"LIST", "namespace", 5, 0.05},
	{"LIST", "cluster", 30, 0.01},
	{"POST", "resource", 1, 0.02},
	{"PUT", "resource", 1, 0.1},
	{"DELETE", "resource", 1, 0.005},
}

func (c *Cluster) addControlPlane(pods int) {
	for i := range apiServers {
		host := fmt.Sprintf("172.16.0.%d", 2+i)
		api := c.target("job", "apiserver", "instance", host+":6443", "namespace", "default", "service", "kubernetes", "endpoint", "https")
		exportComponent(api)
		for r := range min(maxResources, pods/podsPerResource) {
			exportAPIResource(api, r)
		}
		for _, name := range []string{"autoregister", "crd_establishing_controller", "crd_naming_condition_controller"} {
			queue := api.label("name", name)
			queue.export(metrics{"workqueue_adds_total": events(0.3), "workqueue_depth": fixed(0)})
			queue.exportLatencies("workqueue_queue_duration_seconds")
		}

		scheduler := c.target("job", "kube-scheduler", "instance", host+":10259", "namespace", "kube-system")
		exportComponent(scheduler)
		scheduler.exportLatencies("scheduler_scheduling_attempt_duration_seconds", "scheduler_scheduling_algorithm_duration_seconds",
			"scheduler_pod_scheduling_sli_duration_seconds")
	}
	c.addRecordedSLOs()
}

// exportAPIResource adds the requests for the resource with a number.
func exportAPIResource(api scope, number int) {
	api = api.label("component", "apiserver", "version", "v1",
		"group", fmt.Sprintf("operator%d.example.com", number/5), "resource", fmt.Sprintf("customresources%d", number))
	for _, call := range apiCalls {
		s := api.label("verb", call.verb, "scope", call.scope)
		s.exportHistogram(histogram{name: "apiserver_request_sli_duration_seconds", bounds: apiBounds, perSecond: call.perSecond, objective: call.objective})
		s.withHistory().label("code", "200").export(metrics{"apiserver_request_total": events(call.perSecond)})

		// Only some resources have ever had an error.
		if number%4 == 0 {
			s.withHistory().label("code", "404").export(metrics{"apiserver_request_total": events(call.perSecond / 20)})
			s.withHistory().label("code", "500").export(metrics{"apiserver_request_total": events(call.perSecond / 100)})
			s.exportHistogram(histogram{name: "apiserver_request_duration_seconds", bounds: apiBounds, perSecond: call.perSecond})
		}
	}
}

func (c *Cluster) addRecordedSLOs() {
	availability := c.recorded.withHistory()
	availability.stride = 6 // These rules run every three minutes.
	for _, window := range []string{"increase1h", "increase30d"} {
		for _, call := range apiCalls {
			s := availability.label("verb", call.verb, "scope", call.scope)
			s.export(metrics{"cluster_verb_scope:apiserver_request_sli_duration_seconds_count:" + window: computed(5000)})
			for _, bound := range apiBounds {
				s.label("le", formatBound(bound)).export(metrics{"cluster_verb_scope_le:apiserver_request_sli_duration_seconds_bucket:" + window: computed(4000)})
			}
		}
		for _, verb := range []string{"GET", "LIST", "POST", "PUT", "DELETE"} {
			availability.label("verb", verb, "code", "200").export(metrics{"code_verb:apiserver_request_total:" + window: computed(5000)})
			availability.label("verb", verb, "code", "500").export(metrics{"code_verb:apiserver_request_total:" + window: computed(5)})
		}
	}

	for _, verb := range []string{"read", "write"} {
		s := c.recorded.label("verb", verb)
		s.label("code", "200").export(metrics{"code:apiserver_request_total:increase30d": computed(4e6)})
		s.label("code", "500").export(metrics{"code:apiserver_request_total:increase30d": computed(4e3)})
		for _, window := range []string{"5m", "30m", "1h", "2h", "6h", "1d", "3d"} {
			s.export(metrics{"apiserver_request:burnrate" + window: computed(0.002)})
		}
	}
}
