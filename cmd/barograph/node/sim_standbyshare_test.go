package node

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// newStandbyOfOneNode returns a primary of one node and a standby of some size, which have not started yet.
func newStandbyOfOneNode(t *testing.T, size int) *copied {
	f := newFleet(t, 1, shape{nodes: 1 + size})
	join := f.nodes[0].cfg.Cluster.Join
	site := func(name string, from, to int) *simulation {
		nodes := f.nodes[from:to]
		for _, n := range nodes {
			c := &n.cfg.Cluster
			c.Name, c.Join = name, join[from:to]
			c.BootstrapExpect, c.ReplicationFactor = len(nodes), min(len(nodes), 3)
		}
		return &simulation{fleet: &fleet{t: t, began: f.began, net: f.net, nodes: nodes}, seed: 1}
	}

	c := &copied{region: site("region", 0, 1), copy: site("copy", 1, 1+size), rng: rand.New(rand.NewPCG(1, 0))}
	c.region.configureAll("")
	c.copy.follow(c.region)
	return c
}

func (c *copied) startBothSites() {
	c.region.startAll(c.region.nodes)
	c.copy.startAll(c.copy.nodes)
	require.True(c.copy.t, c.region.settle("the first start") && c.copy.settle("the first start"))
}

// replicateMetric writes current and late samples of many series to the primary, and waits until the standby has them.
func (c *copied) replicateMetric(name string) {
	const seriesCount, scrapes = 2000, 4
	for range scrapes {
		var text strings.Builder
		for i := range seriesCount {
			fmt.Fprintf(&text, "%s{i=\"%d\"} %g %d\n", name, i, c.rng.Float64(), time.Now().Add(-time.Hour).UnixMilli())
			fmt.Fprintf(&text, "%s{i=\"%d\"} %g\n", name, i, c.rng.Float64())
		}
		c.region.call(http.MethodPost, "/api/v1/import/prometheus", text.String())
		time.Sleep(10 * time.Second)
	}

	want := fmt.Sprintf(`,"%d"]`, 2*seriesCount*scrapes)
	require.True(c.copy.t, c.copy.eventually(6*time.Minute, func() bool {
		return strings.Contains(c.copy.instant("sum(count_over_time("+name+"[2h]))"), want)
	}))
}

// busiestShare returns the largest share that one node has of a counter.
func (m *simulation) busiestShare(counter string) float64 {
	var values []int
	total := 0
	for i, n := range m.nodes {
		values = append(values, n.running().metric(counter))
		total += values[i]
	}
	share := float64(slices.Max(values)) / float64(total)
	m.t.Logf("%s: the busiest node has %.1f %% of %v", counter, 100*share, values)
	return share
}

func TestStandbySharesThePulling(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		c := newStandbyOfOneNode(t, 6)
		defer c.end()
		c.startBothSites()
		time.Sleep(30 * time.Second) // Nodes that have started after the leader are left out at first.

		c.replicateMetric("before")
		require.LessOrEqual(t, c.copy.busiestShare("barograph_follow_received_bytes_total"), 0.3)
		require.LessOrEqual(t, c.copy.busiestShare("barograph_follow_samples_total"), 0.3)

		c.copy.kill(c.rng, 0, c.copy.nodes[1])
		c.replicateMetric("after")
	})
}

// The primary downsamples a day that its standby keeps raw. One window has more samples than the standby has in that time.
func TestWindowsDoNotReplaceRawSamplesOfAStandby(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		const day = 24 * time.Hour
		c := newStandbyOfOneNode(t, 1)
		defer c.end()
		primary, standby := c.region.nodes[0], c.copy.nodes[0]
		var primaryDB, standbyDB atomic.Pointer[storage.DB]
		primary.cfg.opened, standby.cfg.opened = primaryDB.Store, standbyDB.Store
		maintain := func(db *storage.DB) {
			db.Maintain(t.Context(), time.Now())
			db.Maintain(t.Context(), time.Now().Add(time.Hour)) // The clock is on trial until then.
		}
		c.startBothSites()

		old := time.Now().Truncate(day).Add(-9 * day)
		query := func(m *simulation, expr string) string {
			return m.call(http.MethodGet, fmt.Sprint("/api/v1/query?query=", expr, "&time=", old.Add(day).Unix()), "")
		}
		c.region.fillDay(old)
		raw := query(c.region, "old_total[1d]")
		require.True(t, c.copy.eventually(10*time.Minute, func() bool { return query(c.copy, "old_total[1d]") == raw }))

		// While the standby is down, the primary gets two more samples, and downsamples the day.
		c.copy.stop(standby)
		at := old.Add(time.Hour + 100*time.Second).UnixMilli()
		c.region.call(http.MethodPost, "/api/v1/import/prometheus", fmt.Sprintf("old_total{s=\"0\"} 1 %d\nlate 1 %[1]d\n", at))
		c.region.call(http.MethodPost, "/api/v1/import/prometheus", "current 1\n") // Otherwise the restart looks like a jump of the clock.
		c.region.call(http.MethodPost, "/api/v1/admin/storage/flush", "")
		c.region.stop(primary)
		require.NoError(t, primary.cfg.Storage.Retention.Set("5d,5m:1y"))
		require.NoError(t, primary.cfg.Storage.RetentionConfirm.Set("5d,5m:1y"))
		c.region.start(primary)
		require.True(t, c.region.settle("a restart"))
		maintain(primaryDB.Load())
		require.Equal(t, 1, primary.folds())

		c.copy.start(standby)
		require.True(t, c.copy.settle("a restart"))
		time.Sleep(time.Minute)
		maintain(standbyDB.Load())
		require.Contains(t, query(c.copy, "count_over_time(late[1d])"), `,"1"]`, "windows fill what the standby lacks")
		require.Equal(t, raw, query(c.copy, "old_total[1d]"))

		// The day differs for good, but it is done with: for longer than the time between comparisons, only polls arrive.
		receivedIn := func(d time.Duration) int {
			before := standby.running().metric("barograph_follow_received_bytes_total")
			time.Sleep(d)
			return standby.running().metric("barograph_follow_received_bytes_total") - before
		}
		polls := receivedIn(time.Minute)
		for range 6 {
			require.Zero(t, standby.running().metric("barograph_follow_owed_seconds"))
			require.InEpsilon(t, polls, receivedIn(time.Minute), 0.2)
		}
	})
}
