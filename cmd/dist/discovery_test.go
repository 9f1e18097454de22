//go:build dist

package main

import (
	"flag"
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/cluster/loopback"
)

var (
	podCount       = flag.Int("pods", 0, "measure service discovery with so many pods")
	prometheusPath = flag.String("prometheus", "prometheus", "the Prometheus to compare with, which needs service discovery for Kubernetes")
)

// TestDiscoveryFigures prints the memory that three nodes and a Prometheus need to discover pods, and how soon they scrape a new one.
// Relabelling drops the other pods, so that no series count.
func TestDiscoveryFigures(t *testing.T) {
	if *podCount == 0 {
		t.Skip("takes minutes; see -pods")
	}
	barograph, k, log := barographProgram(t), startKubernetes(t), newRequestLog(t)
	k.kubectl("create", "serviceaccount", "default")
	write(t, k.path("prometheus.yml"), `
global: {scrape_interval: 1s}
scrape_configs:
- job_name: pods
  kubernetes_sd_configs: [{role: pod, kubeconfig_file: `+k.config+`}]
  relabel_configs:
  - {source_labels: [__meta_kubernetes_pod_label_app], regex: new, action: keep}
  - {source_labels: [__meta_kubernetes_pod_name], target_label: __metrics_path__, replacement: /$1}
  - {source_labels: [__meta_kubernetes_pod_name], target_label: instance}`)
	servers, seed := []string{loopback.Address()}, ""
	start(t, exec.Command(*prometheusPath, "--config.file="+k.path("prometheus.yml"), "--storage.tsdb.path="+t.TempDir(), "--web.listen-address="+servers[0]))
	for i := range 3 {
		host := loopback.Host()
		gossip := loopback.At(host)
		if servers = append(servers, loopback.At(host)); i == 0 {
			seed = gossip
		}
		start(t, exec.Command(barograph, "serve", "--config.file="+k.path("prometheus.yml"), "--storage.path="+t.TempDir(), fmt.Sprint("--node.name=n", i),
			"--web.listen-address="+servers[i+1], "--cluster.name=test", "--cluster.bootstrap-expect=3", "--cluster.join="+seed,
			"--cluster.gossip-address="+gossip, "--cluster.rpc-address="+loopback.At(host)))
	}
	// untilScraped adds a pod, and returns how long it takes Prometheus and the cluster to scrape it.
	untilScraped := func(name string) (delays [2]time.Duration) {
		require.NoError(t, k.addPod(name, "new", log.port))
		began := time.Now()
		eventually(t, time.Minute, name+" is scraped", func() bool {
			for _, r := range log.to("/"+name, time.Time{}) {
				if i := map[bool]int{true: 1}[strings.HasPrefix(r.agent, "Barograph")]; delays[i] == 0 {
					delays[i] = r.at.Sub(began)
				}
			}
			return delays[0] != 0 && delays[1] != 0
		})
		return delays
	}
	memory := func(pods int) {
		for i, server := range servers {
			get("http://" + server + "/debug/pprof/heap?gc=1")
			metrics := get("http://" + server + "/metrics")
			t.Logf("%5d pods, %-10s: live heap %3.0f MiB, resident %3.0f MiB", pods, []string{"Prometheus", "node 1", "node 2", "node 3"}[i],
				metric(t, metrics, "go_memstats_heap_alloc_bytes")/(1<<20), metric(t, metrics, "process_resident_memory_bytes")/(1<<20))
		}
	}
	untilScraped("first")
	memory(1)

	var adding errgroup.Group
	adding.SetLimit(8)
	for i := range *podCount {
		adding.Go(func() error { return k.addPod(fmt.Sprint("other-", i), "other", log.port) })
	}
	require.NoError(t, adding.Wait())
	require.NoError(t, k.call(http.MethodGet, inDefault+fmt.Sprint("pods/other-", *podCount-1), nil, nil))
	untilScraped("after-all")
	const tries = 10
	var sum, longest [2]time.Duration
	for n := range tries {
		time.Sleep(time.Duration(n) * time.Second / 2) // Spreads the pods over the five seconds for which Prometheus collects changes.
		for i, delay := range untilScraped(fmt.Sprint("new-", n)) {
			sum[i], longest[i] = sum[i]+delay, max(longest[i], delay)
		}
	}
	memory(*podCount)
	for i, name := range []string{"Prometheus", "Barograph"} {
		t.Logf("%s scrapes a new pod after %.1f s on average, and %.1f s at most", name, sum[i].Seconds()/tries, longest[i].Seconds())
	}
}

func metric(t *testing.T, metrics, name string) float64 {
	match := regexp.MustCompile(`(?m)^` + name + ` (.*)$`).FindStringSubmatch(metrics)
	require.NotNil(t, match, name)
	value, err := strconv.ParseFloat(match[1], 64)
	require.NoError(t, err)
	return value
}
