//go:build !race

package e2e

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var (
	slicesTime = flag.Duration("slices.time", 0, "how long the tests of mixed releases go on comparing random queries")
	slicesSeed = flag.Uint64("slices.seed", 1, "seed of their pods and queries; 0 picks one")
)

// slicedQueries only add up integers, so that the order of series does not matter. RANGE stands for a random duration.
var slicedQueries = []string{
	"sum by (node) (cpu_total * on (pod) group_left (node) topk by (pod) (1, max by (pod, node) (pod_info)))",
	"sum by (node) (round(increase(cpu_total[RANGE]) + 0.013) * on (pod) group_left (node) last_over_time(pod_info[RANGE]))",
	"sum by (slot) (count_over_time(cpu_total[RANGE]))",
	"max by (slot) (rate(cpu_total[RANGE] offset 1d))",
	`count(cpu_total unless on (pod) pod_info{node="n1"}) or vector(0)`,
	"max_over_time(sum(cpu_total)[RANGE:3h])",
	"sum(increase(pod_info[RANGE]))", // It has an info.
}

const churnedDays = 75 // enough for a merged month

// TestSlicesBesidePreviousRelease compares long graphs of a half-upgraded cluster, and of a region that queries it, with those of a node of
// the previous release, which evaluates them whole. The nodes of this release have so little memory for a query that they need slices.
func TestSlicesBesidePreviousRelease(t *testing.T) {
	testenv.Long(t)
	previous := previousRelease.build(t)
	beside(t)
	rng := slicesRandom(t)

	r := planRegion(t, 2, "--cluster.region=eu", "--cluster.replication-factor=1", "--cluster.shards=16", longBackupRetention())
	r.program = previous
	r.start()
	old, upgraded := r.nodes[0], r.nodes[1]
	today := time.Now().Truncate(day)
	r.importText(old, churningPods(rng, today))
	r.downsample()

	const littleMemory = "query: {max_query_bytes: 2MiB}"
	r.configure("barograph: {" + littleMemory + "}")
	r.restartWith(upgraded, binary)
	eventually(t, time.Minute, "all nodes have caught up", r.complete)

	us := planRegion(t, 1, "--cluster.region=us")
	us.configure("barograph: {" + littleMemory + ", regions: [{name: eu, urls: ['http://" + old.web + "']}]}")
	us.start()

	queries := 0
	for begin := time.Now(); queries < len(slicedQueries) || time.Since(begin) < *slicesTime; queries++ {
		path := randomLongGraph(rng, slicedQueries[queries%len(slicedQueries)], today)
		want := sortedAnswer(t, old.web, path)
		require.Equal(t, want, sortedAnswer(t, upgraded.web, path), path)
		require.Equal(t, want, sortedAnswer(t, us.nodes[0].web, path+"&region=all"), "from another region: %s", path)
	}

	const computed = `barograph_querier_slices_total{result="computed"}`
	local, global := r.metric(upgraded, computed), us.metric(us.nodes[0], computed)
	t.Logf("%d queries in %g slices, and in %g from another region", queries, local, global)
	require.Greater(t, min(local, global), float64(queries))
}

// TestSpreadingBesidePreviousRelease compares aggregations that are spread over replicas of both releases with the answers of the previous release. At
// the end, one replica hangs.
func TestSpreadingBesidePreviousRelease(t *testing.T) {
	testenv.Long(t)
	previous := previousRelease.build(t)
	beside(t)
	rng, today := slicesRandom(t), time.Now().Truncate(day)

	r := planRegion(t, 3, "--cluster.shards=16", longBackupRetention())
	r.program = previous
	r.start()
	old, upgraded, other := r.nodes[0], r.nodes[1], r.nodes[2]
	r.importText(old, churningPods(rng, today))
	r.downsample()

	r.configure("barograph: {query: {max_query_bytes: 2MiB}}") // So little memory makes these queries large.
	for _, n := range r.nodes[1:] {
		r.restartWith(n, binary)
		eventually(t, time.Minute, "all nodes have caught up", r.complete)
	}

	compareAll := func() {
		for _, expr := range slicedQueries {
			path := randomLongGraph(rng, expr, today)
			require.Equal(t, sortedAnswer(t, old.web, path), sortedAnswer(t, upgraded.web, path), path)
		}
	}
	compareAll()
	for begin := time.Now(); time.Since(begin) < *slicesTime; {
		compareAll()
	}
	require.Positive(t, r.metric(upgraded, "barograph_querier_received_partial_bytes_total"), "other replicas have sent partial results")

	require.NoError(t, other.cmd.Process.Signal(syscall.SIGSTOP))
	defer func() { require.NoError(t, other.cmd.Process.Signal(syscall.SIGCONT)) }()
	compareAll()
}

func slicesRandom(t *testing.T) *rand.Rand {
	seed := *slicesSeed
	if seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("seed: %d", seed)
	return rand.New(rand.NewPCG(seed, 1))
}

// randomLongGraph returns the path of a request for one of slicedQueries.
func randomLongGraph(rng *rand.Rand, expr string, today time.Time) string {
	expr = strings.ReplaceAll(expr, "RANGE", []string{"7h", "12h1m", "1d", "2d"}[rng.IntN(4)])
	step := []time.Duration{3 * time.Hour, 12 * time.Hour, day, 317 * time.Minute}[rng.IntN(4)]
	start := today.Add(-churnedDays*day + time.Duration(rng.IntN(10))*step)
	return fmt.Sprintf("/api/v1/query_range?start=%d&end=%d&step=%g&lookback_delta=4h&query=%s",
		start.Unix(), today.Unix(), step.Seconds(), url.QueryEscape(expr))
}

// churningPods returns churnedDays of samples in the text format. Pods are replaced about daily, at any time of day. Those of the first
// slot are also scraped in bursts, which are downsampled to windows.
func churningPods(rng *rand.Rand, end time.Time) string {
	const slots, interval, burst = 20, 3 * time.Hour, 20
	var (
		b             strings.Builder
		pods, seconds [slots]int
	)
	for at := end.Add(-churnedDays * day); at.Before(end); at = at.Add(interval) {
		for slot := range slots {
			if rng.Int64N(int64(day/interval)) == 0 {
				pods[slot]++
				seconds[slot] = 0
			}
			pod := fmt.Sprintf(`pod="p%d-%d"`, slot, pods[slot])
			fmt.Fprintf(&b, "pod_info{%s,node=\"n%d\"} 1 %d\n", pod, pods[slot]%3, at.UnixMilli())

			for i := 0; i == 0 || slot == 0 && i < burst; i++ {
				seconds[slot] += rng.IntN(100)
				fmt.Fprintf(&b, "cpu_total{%s,slot=\"%d\"} %d %d\n", pod, slot, seconds[slot], at.Add(time.Duration(i)*15*time.Second).UnixMilli())
			}
		}
	}
	return b.String()
}
