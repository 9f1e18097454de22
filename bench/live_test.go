package main

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/stretchr/testify/require"
)

func TestTrafficBetweenZones(t *testing.T) {
	const sender, neighbor, remote, outsider = 11, 12, 13, 14
	zones := map[int]string{sender: "a", neighbor: "a", remote: "b"}
	connection := func(to int, counters string) string {
		const line = "0 0 127.0.0.1:%d 127.0.0.1:%d users:((\"barograph\",pid=%d,fd=9)) cubic %s data_segs_out:77\n"
		return fmt.Sprintf(line, 1000+to, to, sender, counters) + fmt.Sprintf(line, to, 1000+to, to, "")
	}

	all := sockets{}
	all.parse(connection(remote, "bytes_sent:1000 segs_out:1"))
	before := maps.Clone(all)
	all.parse(connection(remote, "bytes_sent:1600 bytes_retrans:100 segs_out:3"))
	// The first connection is closed by now.
	all.parse(connection(neighbor, "bytes_sent:30 segs_out:1") + connection(outsider, "bytes_sent:9000 segs_out:1"))
	require.Equal(t, zoneTraffic{across: 500 + 2*tcpHeaderBytes, within: 30 + tcpHeaderBytes}, all.since(before, zones))

	var gossip zoneTraffic
	gossip.addGossip(map[string]float64{`barograph_gossip_bytes_total{direction="sent",over="packets"}`: 600}, zones)
	require.Equal(t, zoneTraffic{across: 400, within: 200}, gossip)
}

func TestBalancerPrimesAndTakesTurns(t *testing.T) {
	const requests = 4
	for name, wantPerNode := range map[string][]int64{"barograph": {2, 2, 2}, victoriaClusterName: {2, 1, 1}} {
		d := &deployment{name: name}
		received := make([]atomic.Int64, len(wantPerNode))
		for i := range received {
			node := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { received[i].Add(1) }))
			t.Cleanup(node.Close)
			d.receivers = append(d.receivers, &server{addr: node.Listener.Addr().String()})
		}

		const primeSamples = 1
		b := newBalancer([]*deployment{d}, primeSamples)
		body := s2.EncodeSnappy(nil, appendTimeSeries(nil, nil, sample{}))
		for turn := range requests {
			response := httptest.NewRecorder()
			b.ServeHTTP(response, httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(body)))
			require.Equal(t, http.StatusNoContent, response.Code)
			require.NoError(t, b.deliver(t.Context(), d, turn, <-b.queues[d]))
		}

		require.EqualValues(t, requests, d.inbound.samples.Load())
		for i, want := range wantPerNode {
			require.Equal(t, want, received[i].Load(), "%s, node %d", name, i)
		}
	}
}

// measuredDeployment has six nodes, and a window of a second and 1,000 samples for each CPU time.
func measuredDeployment(name string, cpuMillis ...int) *deployment {
	d := &deployment{name: name, layout: layout{nodes: 6, factor: 3}}
	d.costs = liveCosts{anonymous: []float64{1}, completePods: 1, increase: map[string]float64{}}
	for _, n := range cpuMillis {
		d.costs.windows = append(d.costs.windows, liveUsage{wall: time.Second, cpu: time.Duration(n) * time.Millisecond, samples: 1000})
	}
	return d
}

func TestLiveReport(t *testing.T) {
	ours := measuredDeployment("barograph", 9, 1, 2)
	ours.costs.idleCores = 0.001
	ours.costs.increase = map[string]float64{"barograph_router_samples_total": 9000, "barograph_forward_sent_bytes_total": 90_000}

	var out strings.Builder
	printLiveCosts(&out, []*deployment{ours, measuredDeployment(baselineName, 4, 4, 4)})
	require.Contains(t, out.String(), "| barograph 6x3 | 4.00 | 2.00 | 9.00 | 1.00 |")
	require.Contains(t, out.String(), "| - | 60.0 |\n", "1,500 of 3,000 samples are forwarded")
	require.Contains(t, out.String(), "| barograph 6x3 / baseline 6x3 | 1.00 | 0.50 | 2.25 | 0.25 |")
}

func TestLiveCheck(t *testing.T) {
	for want, spoil := range map[string]func(*liveCosts){
		"got 500 samples instead of 1000":    func(c *liveCosts) { c.windows[0].samples = 500 },
		"the samples of 0 pods instead of 1": func(c *liveCosts) { c.completePods = 0 },
		"evaluated 1 rules instead of 3":     func(c *liveCosts) { c.increase["barograph_rule_evaluations_total"] = 1 },
		"2 rule evaluations failed":          func(c *liveCosts) { c.increase["barograph_rule_evaluation_failures_total"] = 2 },
	} {
		d := measuredDeployment("barograph", 1)
		d.costs.increase["barograph_rule_evaluations_total"] = 3
		r := &liveKubernetes{
			interval: time.Second, rules: true, pods: 1, ruleCount: 90,
			exporters: &kubeExporters{series: 1000}, deployments: []*deployment{d},
		}
		require.NoError(t, r.check())
		spoil(&d.costs)
		require.ErrorContains(t, r.check(), want)
	}
}

func TestLiveDeployments(t *testing.T) {
	builds := []target{{name: "barograph"}}
	all, err := liveRun{scraping: true}.planDeployments(builds, []layout{standalone, {nodes: 3, factor: 3}}, true)
	require.NoError(t, err)
	require.Equal(t, "[barograph 1x0 barograph 3x3 victoria-metrics 3x2 barograph 1x0, scraping barograph 3x3, scraping]", fmt.Sprint(all))

	all, err = liveRun{}.planDeployments(builds, []layout{{nodes: 3, factor: 3}}, false)
	require.NoError(t, err)
	require.False(t, slices.ContainsFunc(all, func(d *deployment) bool { return !d.isBarograph() }))

	_, err = liveRun{}.planDeployments(builds, []layout{{nodes: 3}}, false)
	require.ErrorContains(t, err, "invalid -clusters 3x0")
}
