//go:build !race

package e2e

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// mixedQueries have shapes that this release and 0.4.0 divide differently between nodes and engines. Their sums are of
// integers, so that the order of series does not matter.
var mixedQueries = []string{
	"increase(cpu_total[1d])",
	"rate(cpu_total[5m]) / on (pod) max by (pod) (pod_info)",
	"sum by (node) (cpu_total * on (pod) group_left (node) topk by (pod) (1, max by (pod, node) (pod_info)))",
	"cpu_total * on (pod) group_left (node) pod_info",
	`count(cpu_total unless on (pod) pod_info{node="n1"}) or vector(0)`,
	"histogram_quantile(0.9, sum by (le) (latency_bucket))",
	`sum by (node) (label_replace(pod_info, "node", "x$1", "node", "n(.*)"))`,
	`sum by (kind) (label_replace(cpu_total, "kind", "pod", "", ""))`,
	"sum(max_over_time(cpu_total[10m:1m]) - cpu_total offset 1m)",
	"sum(topk(2, pod_info))",
	"increase(pod_info[1h])", // It has an info.
}

// TestQueriesAcrossReleases compares a cluster that is half upgraded, and regions of either release that query it, with
// a standalone node of the earlier release.
func TestQueriesAcrossReleases(t *testing.T) {
	testenv.Long(t)
	previous := previousRelease.build(t)
	beside(t)
	r := planZones(t, 6, "--cluster.region=eu")
	r.program = previous
	r.start()
	r.program = binary
	for _, n := range r.nodes[3:] {
		require.Zero(t, n.terminate())
		r.launch(n)
		r.ready(n)
	}
	eventually(t, time.Minute, "all nodes have caught up", r.complete)

	standalone := func(program, region, config string) string {
		path, addr := filepath.Join(t.TempDir(), region), loopback.Address()
		require.NoError(t, os.WriteFile(path+".yml", []byte(config), 0o600))
		launch(t, "http://"+addr+"/-/ready", path+".log", program,
			"serve", "--storage.path="+path, "--web.listen-address="+addr, "--config.file="+path+".yml", "--cluster.region="+region)
		return addr
	}
	asking := func(addr string) string {
		return "barograph: {regions: [{name: eu, urls: ['http://" + addr + "']}]}"
	}
	oracle := standalone(previous, "eu", "{}")
	globalOracle := standalone(previous, "us", asking(oracle))
	regions := []string{standalone(binary, "us", asking(r.nodes[0].web)), standalone(previous, "us", asking(r.nodes[5].web))}

	end := time.Now().Truncate(time.Minute)
	text := movingPods(end)
	write(t, oracle, text)
	write(t, r.nodes[0].web, text)
	const all = `sum(count_over_time(cpu_total[1d])) + sum(count_over_time(pod_info[1d])) + sum(count_over_time(latency_bucket[1d]))`
	for _, n := range r.nodes {
		eventually(t, time.Minute, n.name+" has all samples", func() bool {
			return strings.Contains(ask(t, n.web, "/api/v1/query?query="+url.QueryEscape(all)), fmt.Sprintf(`"%d"`, strings.Count(text, "\n")))
		})
	}

	for _, expr := range mixedQueries {
		for _, path := range []string{
			fmt.Sprintf("/api/v1/query?time=%d", end.Unix()),
			fmt.Sprintf("/api/v1/query_range?start=%d&end=%d&step=300", end.Add(-time.Hour).Unix(), end.Unix()),
		} {
			path += "&query=" + url.QueryEscape(expr)
			for _, n := range r.nodes {
				require.Equal(t, sortedAnswer(t, oracle, path), sortedAnswer(t, n.web, path), "%s on %s", expr, n.name)
			}
			path += "&region=all"
			for i, addr := range regions {
				require.Equal(t, sortedAnswer(t, globalOracle, path), sortedAnswer(t, addr, path), "%s from region %d", expr, i)
			}
		}
	}
}

// movingPods returns an hour of samples in the text format. Each pod is away for ten minutes, and returns on another node.
func movingPods(end time.Time) string {
	var b strings.Builder
	for minute := range 61 {
		at := end.Add(time.Duration(minute-60) * time.Minute).UnixMilli()
		for pod := range 40 {
			if pod < minute && minute <= pod+10 {
				continue
			}
			node := pod % 4
			if minute > pod {
				node++
			}
			fmt.Fprintf(&b, "pod_info{pod=\"p%d\",node=\"n%d\"} 1 %d\n", pod, node, at)
			fmt.Fprintf(&b, "cpu_total{pod=\"p%d\"} %d %d\n", pod, pod*minute, at)
			for i, le := range []string{"0.5", "2.5", "+Inf"} {
				fmt.Fprintf(&b, "latency_bucket{pod=\"p%d\",le=%q} %d %d\n", pod, le, (1+minute)*(pod+i), at)
			}
		}
	}
	return b.String()
}

// sortedAnswer returns the series of a query, which must have some, and its annotations.
func sortedAnswer(t *testing.T, addr, path string) []string {
	t.Helper()
	var answer struct {
		Data            struct{ Result []json.RawMessage }
		Warnings, Infos []string
	}
	require.NoError(t, json.Unmarshal([]byte(ask(t, addr, path)), &answer))
	require.NotEmpty(t, answer.Data.Result, path)

	lines := slices.Concat(answer.Warnings, answer.Infos)
	for _, s := range answer.Data.Result {
		lines = append(lines, string(s))
	}
	slices.Sort(lines)
	return lines
}
