package node

import (
	"fmt"
	"net/http"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestImportIntoPromotedSite imports the samples of a primary that took pushes after its standby's last poll.
func TestImportIntoPromotedSite(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		c := newCopied(t, 1)
		defer c.end()
		first, second := c.region, c.copy
		var firstDB atomic.Pointer[storage.DB]
		first.nodes[0].cfg.opened = firstDB.Store
		first.configureAll("")
		second.follow(first)
		first.startAll(first.nodes)
		second.startAll(second.nodes)
		require.True(t, first.settle("the first start") && second.settle("the first start"))

		push := func(to *simulation, name string, v int) {
			to.call(http.MethodPut, "/metrics/job/"+name, fmt.Sprintf("%s %d\n", name, v))
		}
		for _, name := range []string{"moved_total", "idle_total", "falling"} {
			push(first, name, 100)
		}
		first.call(http.MethodPost, "/config/v1/rules/team", "{name: g, interval: 1s, rules: [{record: seen_resets, expr: 'resets(idle_total[1h])'}]}")
		time.Sleep(30 * time.Second)

		second.kill(c.rng, 100, second.nodes...)
		push(first, "moved_total", 110)
		push(first, "idle_total", 110)
		push(first, "falling", 90)
		time.Sleep(15 * time.Second)
		directory := storedSeries(t, firstDB.Load())
		first.kill(c.rng, 100, first.nodes...)

		second.startAll(second.nodes)
		require.True(t, second.settle("the loss of the primary"))
		second.changeRole("promote")
		time.Sleep(30 * time.Second)
		push(second, "moved_total", 120)
		second.requireWritten(map[string]int{"idle_total": 100, "falling": 100})

		// One node misses the corrections.
		second.kill(c.rng, 100, second.nodes[0])
		time.Sleep(30 * time.Second)
		for range 2 {
			require.NoError(t, second.nodes[1].sendChunks(directory))
		}
		second.start(second.nodes[0])
		require.True(t, second.settle("the import"))
		time.Sleep(time.Minute)

		second.requireWritten(map[string]int{"moved_total": 120, "idle_total": 110, "falling": 90})
		for expr, want := range map[string]int{
			"changes(moved_total[1h])": 2, "changes(idle_total[1h])": 1, "changes(falling[1h])": 1,
			"max(resets(push_time_seconds[1h]))": 0, "max_over_time(seen_resets[1h])": 0,
			"count_over_time(idle_total[2m] offset 5s)": 24, // The pause has left no hole.
		} {
			for _, n := range second.nodes {
				w := n.running().do(t.Context(), http.MethodGet, "/api/v1/query?query="+url.QueryEscape(expr), nil)
				require.Contains(t, w.Body.String(), fmt.Sprintf(`,"%d"]}]`, want), "%s at %s", expr, n.name)
			}
		}
	})
}

// storedSeries returns all that a node has stored.
func storedSeries(t *testing.T, db *storage.DB) (all []chunk.Series) {
	set, err := db.Select(t.Context(), series.Selector{Maxt: time.Now().UnixMilli()})
	require.NoError(t, err)
	for set.Next() {
		all = append(all, set.At())
	}
	require.NoError(t, set.Err())
	return all
}
