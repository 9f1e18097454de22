//go:build !race

package e2e

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// repeatedQueries use summaries and cached selections. They only add up integers, so that the order of series does not
// matter, and always have a result. RANGE stands for a random duration.
var repeatedQueries = []string{
	"increase(cpu_total[RANGE])",
	"sum by (slot) (round(increase(cpu_total[RANGE]) + 0.013))",
	"sum_over_time(cpu_total[RANGE]) / count_over_time(cpu_total[RANGE])",
	"max by (slot) (changes(cpu_total[RANGE]) + resets(cpu_total[RANGE]) + min_over_time(cpu_total[RANGE]))",
	"sum by (slot) (increase(cpu_total[RANGE] anchored))",
	"max by (slot) (rate(cpu_total[RANGE] smoothed))",
	`absent_over_time(cpu_total{slot="3"}[RANGE]) or absent_over_time(cpu_total{slot="none"}[RANGE])`,
	`sum by (node) (count_over_time(cpu_total{pod=~"p1.*"}[RANGE]) * on (pod) group_left (node) topk by (pod) (1, last_over_time(pod_info[RANGE])))`,
	`count(last_over_time(cpu_total{pod=~"p.-.*"}[RANGE]) unless on (pod) pod_info{node="n1"}) or vector(0)`,
}

// TestRepeatedQueriesBesidePreviousRelease repeats queries on a half-upgraded cluster while its samples change, and compares the answers of
// all nodes with those of a standalone node of the previous release. Each node has to ask the others, since no series has a second replica.
func TestRepeatedQueriesBesidePreviousRelease(t *testing.T) {
	testenv.Long(t)
	previous := previousRelease.build(t)
	beside(t)
	rng, today := slicesRandom(t), time.Now().Truncate(day)

	const retention = "--storage.retention=400d"
	r, oracle := planRegion(t, 3, "--cluster.replication-factor=1", "--cluster.shards=16", retention), planRegion(t, 1, retention)
	pods := churningPods(rng, today)
	for _, one := range []*region{r, oracle} {
		one.program = previous
		one.start()
		one.importText(one.nodes[0], pods)
	}
	for _, n := range r.nodes[1:] {
		r.restartWith(n, binary)
		eventually(t, time.Minute, "all nodes have caught up", r.complete)
	}

	rounds := 0
	for begin := time.Now(); rounds < 8 || time.Since(begin) < *slicesTime; rounds++ {
		change := randomChange(rng, today, rounds)
		change(r)
		change(oracle)

		// The time advances through the last days, and then begins again.
		at := today.Add(-10*day + time.Duration(rounds%200)*67*time.Minute)
		for _, expr := range repeatedQueries {
			path := repeatedRequest(rng, expr, at)
			want := sortedAnswer(t, oracle.nodes[0].web, path)
			for _, n := range r.nodes {
				require.Equal(t, want, sortedAnswer(t, n.web, path), "round %d on %s: %s", rounds, n.name, path)
			}
		}
	}

	hits := r.metric(r.nodes[1], "barograph_summaries_hits_total")
	t.Logf("%d rounds, in which one node has found %g parts in its summaries", rounds, hits)
	require.Positive(t, hits)
}

// repeatedRequest returns the path of a rule or, less often, of a graph.
func repeatedRequest(rng *rand.Rand, expr string, at time.Time) string {
	expr = strings.ReplaceAll(expr, "RANGE", []string{"25h", "3d", "4w"}[rng.IntN(3)])
	params := "lookback_delta=4h&query=" + url.QueryEscape(expr)
	if rng.IntN(4) > 0 {
		return fmt.Sprintf("/api/v1/query?time=%d&%s", at.Unix(), params)
	}
	const step = 3 * time.Hour
	end := at.Truncate(step)
	return fmt.Sprintf("/api/v1/query_range?start=%d&end=%d&step=%g&%s", end.Add(-20*step).Unix(), end.Unix(), step.Seconds(), params)
}

// randomChange returns a function that adds a late sample to a region, deletes some, or flushes or seals its nodes.
func randomChange(rng *rand.Rand, today time.Time, round int) func(*region) {
	post := func(r *region, n *regionNode, path string) {
		status, text := r.send(n, http.MethodPost, "/api/v1/admin/"+path, "", "")
		require.Equal(r.t, http.StatusNoContent, status, text)
	}
	const meanLives = 40
	slot, life := rng.IntN(20), meanLives+rng.IntN(meanLives)
	at := today.Add(-time.Duration(churnedDays-life)*day + time.Duration(rng.Int64N(int64(day))))
	if at.After(today) {
		at = today
	}

	switch kind := rng.IntN(8); {
	case round == 0 || kind == 0:
		return func(r *region) {
			for _, n := range r.nodes {
				post(r, n, "storage/seal")
			}
		}
	case kind == 1:
		return func(r *region) { post(r, r.nodes[len(r.nodes)-1], "storage/flush") }
	case kind == 2:
		match := url.QueryEscape(fmt.Sprintf(`cpu_total{slot="%d"}`, slot))
		return func(r *region) {
			post(r, r.nodes[0], fmt.Sprintf("tsdb/delete_series?match[]=%s&start=%d&end=%d", match, at.Unix(), at.Add(time.Hour).Unix()))
		}
	}
	sample := fmt.Sprintf("cpu_total{pod=\"p%d-%d\",slot=\"%d\"} %d %d\n", slot, life, slot, rng.IntN(500), at.UnixMilli())
	return func(r *region) { r.importText(r.nodes[len(r.nodes)-1], sample) }
}
