package node

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestStandbyCopiesWhatItHasLost(t *testing.T) {
	testenv.NoRace(t)
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprintf("%d nodes", size), func(t *testing.T) {
			simulateCatalog(t, func(t *testing.T) { loseSamplesOfStandby(t, size) })
		})
	}
}

func loseSamplesOfStandby(t *testing.T, size int) {
	c := newCopied(t, 1)
	defer c.end()
	c.region.nodes, c.copy.nodes = c.region.nodes[:1], c.copy.nodes[:size]
	m := &losing{simulation: c.copy, late: time.Now().Add(-6 * time.Hour)}
	for _, n := range m.nodes {
		n.cfg.Cluster.Shards = monthShards
		n.cfg.opened = func(db *storage.DB) { m.stores.Store(n, db) }
	}
	if size == 1 {
		m.standaloneNode()
	}

	primary, first := c.region.standaloneNode(), m.nodes[0]
	c.region.configureAll("")
	m.follow(c.region)
	c.region.startReady()
	c.region.put(primary, m.late, 1)
	m.startReady()

	cursor := func() standby.Cursor { return first.running().node.standby.Load().Cursor() }
	awaitSamples := func() {
		t.Helper()
		m.awaitBody(first, fmt.Sprintf("/api/v1/query?query=sum(some)&time=%d", m.late.Unix()+1), fmt.Sprintf(`,"%d"]`, someSeries))

		// This node may get the samples before it applies the cursor of their round.
		arrived := time.Now().UnixMilli()
		require.True(t, m.eventually(10*time.Minute, func() bool { return cursor().At > arrived && len(cursor().Backlog) == 0 }))
	}
	lose := func() {
		m.deleteWALs(m.nodes...)
		m.startServing(m.nodes...)
		for _, n := range m.nodes {
			m.awaitBody(n, "/api/v1/status/problems", "This standby copies")
		}
		require.True(t, m.eventually(time.Minute, func() bool { return size == 1 || m.settled() == "" }))
	}
	awaitSamples()

	lose()
	awaitSamples()
	require.NotContains(t, m.problemsOf(first), "Restore a backup")

	// The second loss is acknowledged before the site can follow anybody.
	c.region.stop(primary)
	stopped := time.Now().UnixMilli()
	lose()
	m.clusterCommand(first, "acknowledge-loss", http.StatusOK)
	m.stopEach()
	m.startServing(m.nodes...)
	require.NotContains(t, m.countAt(first, m.late), `"value"`)
	c.region.startReady()
	awaitSamples()
	require.NotContains(t, m.countAt(first, m.late), `"cause":"lost"`)
	rechecked := cursor().Rechecked
	require.Greater(t, rechecked, stopped)

	awaitSamples()
	require.Equal(t, rechecked, cursor().Rechecked, "later rounds do not compare again")
}
