package node

import (
	"context"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// drainableShapes are clusters that can spare a node.
var drainableShapes = []shape{
	{nodes: 4, factor: 3},
	{nodes: 5, factor: 3, zones: true},
	{nodes: 6, factor: 3},
}

// TestRemovedSeries is TestSimulation while the heads, which have a node's only copy of the labels, keep removing series that
// are being written. It begins with the drain of a node that has hints for such series.
func TestRemovedSeries(t *testing.T) {
	testenv.NoRace(t)
	if *simSeed == 0 {
		simulate(t, "TestRemovedSeries", 2, 2*simLimit)
		return
	}
	bubble.Test(t, func(t *testing.T) {
		m := newSimulationOf(t, *simSeed, drainableShapes)
		m.removesSeries = true
		m.run()
	})
}

// keepRemovingSeries removes series from the heads in the middle of writes, until ctx ends.
func (m *simulation) keepRemovingSeries(ctx context.Context, rng *rand.Rand) {
	const roundTrip = 2 * time.Millisecond // at most, on a healthy network

	var writes sync.WaitGroup
	removed := 0
	for pause(ctx, upTo(rng, 2*time.Second)) {
		own := rand.New(rand.NewPCG(rng.Uint64(), 0))
		writes.Go(func() { m.sendBatch(own, m.ledger, time.Now()) })

		time.Sleep(upTo(rng, roundTrip))
		for _, n := range m.nodes {
			if p := n.running(); p != nil && p.node.Ready() {
				removed += removeSeries(ctx, p.node.membership.Load().db)
			}
		}
	}
	writes.Wait()

	m.note("%d series were removed from the heads", removed)
	if removed == 0 {
		m.fail("no series was removed")
	}
}

// removeSeries makes a head remove the clients' series at once, as it does after an hour without samples, and returns their number.
// No sample is deleted.
func removeSeries(ctx context.Context, db *storage.DB) int {
	const noSamplesAt = 0
	written := labels.MustNewMatcher(labels.MatchEqual, "__name__", "sim")

	// Each step fails if the disk is full or the process has just been killed, which only leaves the series where they are.
	before := db.Active()
	if db.Flush(ctx) == nil && db.Delete(ctx, noSamplesAt, noSamplesAt, written) == nil {
		_ = db.CleanTombstones(ctx)
	}
	return max(before-db.Active(), 0)
}

// drainWithHints drains a node that has hints for a crashed peer. That peer starts again some time later.
func (m *simulation) drainWithHints() {
	holder := m.some(1)[0]
	peers, _ := m.peersOf(holder)
	crashed := peers[m.faults.IntN(len(peers))]
	restart := m.crash(100, []*simNode{crashed})
	defer restart()

	hasHints := func() bool { return holder.running().gaps() != "" }
	if !m.eventually(time.Minute, hasHints) {
		m.fail("%s has no hints for %s", holder.name, crashed.name)
		return
	}

	// The crashed node may have been the leader.
	drain := func() bool {
		return holder.running().do(context.Background(), http.MethodPost, "/api/v1/cluster/drain?node="+holder.name, nil).Code == http.StatusOK
	}
	m.drained = m.eventually(time.Minute, drain)
	if !m.drained {
		m.fail("%s does not drain", holder.name)
		return
	}
	m.note("FAULT: %s drains, and has hints for %s", holder.name, crashed.name)
	time.Sleep(m.between(time.Second, 30*time.Second))
}
