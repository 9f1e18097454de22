package sender

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// crashBeforeSlowReceiver restarts a node that has forgotten its positions. It is down for so long that no time between the
// lagging and the punctual writer is settled, so it has about 1,600 repeats to find, one at a time.
func crashBeforeSlowReceiver(t *testing.T, latency time.Duration) *world {
	w := newLaggingWorld(t, 1)
	w.nodes[0].kill()
	w.scrapeWithLag(30 * time.Second)
	w.latency.Store(int64(latency))
	w.nodes[0].start(`[{name: central, url: "http://receiver/write", queue_config: {max_shards: 1}}]`)
	return w
}

func TestLaggingWriterCastsNoDoubtOnPunctualSeries(t *testing.T) {
	const punctual = 1000
	for _, lag := range []int64{minute * 3 / 4, 2 * minute} {
		bubble.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			w.startAll(oneDestination)
			time.Sleep(3 * time.Minute)
			write := func(scrapes int) {
				for range scrapes {
					w.scrape(punctual, 15*time.Second, 15*time.Second)
					w.write("lagging", now()-lag)
				}
			}
			write(10)
			w.nodes[0].kill()
			w.nodes[0].start(oneDestination)
			write(10)

			w.requireAll()
			refusals := locked(w, func() int { return w.mu.refusals })
			require.LessOrEqual(t, refusals, feed.AllPartitions().Len(), "at most one for each partition")
		})
	}
}

func TestDividingPausesForCurrentSamples(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := crashBeforeSlowReceiver(t, 30*time.Millisecond)
		n := w.nodes[0]
		w.scrapeWithLag(5 * time.Second)

		w.write("current", now())
		w.scrapeWithLag(15 * time.Second)
		require.Contains(t, w.received(), "current")
		repeats := n.metric("dropped_samples_total", "repeated")

		w.scrapeWithLag(2 * time.Minute)
		require.Greater(t, n.metric("dropped_samples_total", "repeated"), repeats, "it was still dividing")
		w.requireAll()
		require.Empty(t, n.sender.Losses())
	})
}

func TestEndlessDividingIsGivenUpAndReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := crashBeforeSlowReceiver(t, 200*time.Millisecond)
		n := w.nodes[0]
		w.scrapeWithLag(5 * time.Minute)
		require.Less(t, n.status().Lag, 10*time.Second)
		time.Sleep(10 * time.Second)

		unconfirmed := n.metric("dropped_samples_total", "unconfirmed")
		require.NotEmpty(t, w.missing(nil))
		require.LessOrEqual(t, float64(len(w.missing(nil))), unconfirmed)

		n.kill()
		n.start(oneDestination)
		losses := n.sender.Losses()
		require.Len(t, losses, 1)
		require.Equal(t, Unconfirmed, losses[0].Cause)
		require.Empty(t, w.missing(losses))
	})
}
