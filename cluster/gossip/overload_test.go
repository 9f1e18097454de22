package gossip_test

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// countingFleet returns n nodes that know each other, and the number of deaths that they have reported.
func countingFleet(t *testing.T, n int) (*fleet, *atomic.Int64) {
	t.Helper()
	f, deaths := newFleet(t, 1), &atomic.Int64{}
	f.edit = func(o *gossip.Options) { o.Logger = slog.New(&deathCounter{slog.DiscardHandler, deaths}) }
	f.join(n)
	return f, deaths
}

// starve lets each of the nodes run for only 0.3 s in every 3 s, each at another time.
func (f *fleet) starve(nodes []*node, span time.Duration) {
	const slice, slices = 300 * time.Millisecond, 10
	for turn := range int(span / slice) {
		for i, n := range nodes {
			if i == turn%slices {
				f.net.Resume(n.host)
			} else {
				f.net.Pause(n.host)
			}
		}
		time.Sleep(slice)
	}
	for _, n := range nodes {
		f.net.Resume(n.host)
	}
}

// awaitDeath fails unless the first node reports the last one as dead within the limit.
func (f *fleet) awaitDeath(limit time.Duration) {
	f.t.Helper()
	first, last := f.nodes[0], f.nodes[len(f.nodes)-1]
	first.await(f.t, limit, func() bool { return first.member(last.id).State == gossip.Dead })
}

// Starved nodes are soon hardly ever reported as dead, but a node that freezes for good still is.
func TestStarvedNodesStopFlapping(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, deaths := countingFleet(t, 10)
		f.starve(f.nodes[1:5], 30*time.Second)
		deaths.Store(0)
		f.starve(f.nodes[1:5], time.Minute)
		// Probes go to random nodes at random times, so a rare one still fails. One false death is up to nine reports.
		t.Logf("%d reports of deaths in a minute", deaths.Load())
		require.LessOrEqual(t, deaths.Load(), int64(2*9))
		f.net.Pause("h10")
		defer f.net.Resume("h10")
		f.awaitDeath(30 * time.Second)
	})
}

// Once the overload is over, a node that freezes is noticed as soon as before.
func TestExtensionEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, _ := countingFleet(t, 5)
		f.starve(f.nodes[:4], time.Minute)
		time.Sleep(2 * time.Minute)
		f.net.Pause("h5")
		defer f.net.Resume("h5")
		f.awaitDeath(5 * time.Second)
	})
}

// A node whose process has ended refuses connections, so no probe waits for it.
func TestCrashDuringOverload(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, _ := countingFleet(t, 5)
		f.starve(f.nodes[:4], time.Minute)
		time.Sleep(3 * time.Second)
		f.nodes[4].stop()
		f.awaitDeath(5 * time.Second)
	})
}
