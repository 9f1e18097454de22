package sender

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// scrapeWithLag writes 40 punctual series, and 10 that are 30 s late, every second.
func (w *world) scrapeWithLag(total time.Duration) {
	for range total / time.Second {
		w.scrape(40, time.Second, time.Second)
		for i := range 10 {
			w.write(fmt.Sprint("late", i), now()-minute/2)
		}
	}
}

// newLaggingWorld returns a cluster that has been sending the samples of scrapeWithLag for a while.
func newLaggingWorld(t *testing.T, nodes int) *world {
	w := newWorld(t, nodes)
	w.startAll(oneDestination)
	time.Sleep(2 * time.Minute)
	w.scrapeWithLag(40 * time.Second)
	return w
}

func TestCleanRestartsRepeatNothing(t *testing.T) {
	rolling := func(w *world) {
		for i, n := range w.nodes {
			n.shutDown()
			w.cluster.SetLeader((i + 1) % len(w.nodes))
			w.scrapeWithLag(8 * time.Second)
			n.start(oneDestination)
			w.scrapeWithLag(9 * time.Second)
		}
	}
	together := func(w *world) {
		for _, n := range w.nodes {
			n.shutDown()
		}
		w.scrapeWithLag(8 * time.Second)
		w.startAll(oneDestination)
	}

	for name, c := range map[string]struct {
		nodes   int
		restart func(*world)
	}{
		"standalone":  {1, rolling},
		"in turn":     {3, rolling},
		"all at once": {3, together},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newLaggingWorld(t, c.nodes)
				w.latency.Store(int64(responseGrace - time.Millisecond)) // Requests are in flight most of the time.
				w.scrapeWithLag(7 * time.Second)
				c.restart(w)
				c.restart(w)

				w.latency.Store(0)
				w.scrapeWithLag(40 * time.Second)
				w.requireAll()
				w.requireNoRepeats()
			})
		})
	}
}

func TestHangingReceiverDelaysAStopByThreeSeconds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newLaggingWorld(t, 1)
		w.latency.Store(int64(20 * time.Second))
		w.scrapeWithLag(7 * time.Second)

		began := time.Now()
		w.nodes[0].shutDown()
		require.Equal(t, 3*time.Second, time.Since(began))

		w.latency.Store(0)
		w.nodes[0].start(oneDestination)
		w.scrapeWithLag(20 * time.Second)
		w.requireAll()
	})
}

func TestUnusableSavedPositionsLoseNothing(t *testing.T) {
	for name, spoil := range map[string]func(old, current []byte) []byte{
		"outdated": func(old, _ []byte) []byte { return old },
		"cut off":  func(_, current []byte) []byte { return current[:len(current)/2] },
		"damaged": func(_, current []byte) []byte {
			current[len(current)/2] ^= 0x40
			return current
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newLaggingWorld(t, 1)
				n := w.nodes[0]
				save := func() []byte {
					n.shutDown()
					file, err := durable.Read(n.disk, "/"+savedFile, maxSavedBytes)
					require.NoError(t, err)
					return file
				}
				old := save()
				n.start(oneDestination)
				w.scrapeWithLag(10 * time.Second)

				require.NoError(t, durable.Replace(n.disk, "/"+savedFile, spoil(old, save())))
				n.start(oneDestination)
				w.scrapeWithLag(10 * time.Second)
				w.requireAll()
				require.Positive(t, n.metric("dropped_samples_total", "repeated"))
			})
		})
	}
}

func TestHandoverOfSeveralPages(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.startAll(oneDestination)
		key := keyOf("central")
		positions := make([]seriesPosition, 2*pageSeries)
		for i := range positions {
			evenlySpread := series.Fingerprint(i) * 0x9e3779b97f4a7c15
			positions[i] = seriesPosition{evenlySpread, position{sample: now()}}
		}
		wrongClock := seriesPosition{1, position{sample: now() + ahead + 1}}
		count := func(n *testNode) (total int) {
			for part := range feed.AllPartitions().Shards().All() {
				total += len(n.sender.memoryOf(key).inbox.appendPositions(nil, part))
			}
			return total
		}
		first, second := w.nodes[0], w.nodes[1]
		second.sender.memoryOf(key).inbox.add(append(positions, wrongClock), now())

		second.shutDown()
		require.Equal(t, len(positions), count(first), "pushed")
		second.start(oneDestination)
		require.Equal(t, len(positions), count(second), "saved")
		second.kill()
		second.start(oneDestination)
		require.NoError(t, second.sender.fetch(t.Context(), first.Self(), getRequest{key, feed.AllPartitions()}))
		require.Equal(t, len(positions), count(second), "fetched")

		for range forgetSweeps + 1 {
			second.sender.memoryOf(key).inbox.sweep()
		}
		require.Zero(t, count(second), "inactive series are forgotten")
	})
}
