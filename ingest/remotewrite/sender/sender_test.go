package sender

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func unavailable(bool) int { return http.StatusServiceUnavailable }

func TestEachSampleIsSentOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.startAll(oneDestination)
		w.scrape(60, 3*time.Second, 90*time.Second)
		w.requireAll()
		w.requireNoRepeats()
		for _, n := range w.nodes {
			require.Greater(t, n.metric("sent_samples_total", ""), 200.0, "the nodes share the work")
			require.Equal(t, Sending, n.status().State)
			require.LessOrEqual(t, n.metric("lag_seconds", ""), 6.0)
		}
		require.Equal(t, 2, locked(w, func() int { return w.mu.receivedMetadata }), "one node sends the metadata, once a minute")

		reads := locked(w, func() int { return w.mu.reads })
		time.Sleep(time.Hour)
		require.Equal(t, reads, locked(w, func() int { return w.mu.reads }), "nothing is read without writes")
		require.LessOrEqual(t, w.nodes[1].status().Lag, 6*time.Second)
	})
}

func TestOnlyWritesSinceTheStartAreSent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		start := now()
		w.write("old", start-1)
		w.startAll(oneDestination)
		w.write("old", start-2000, start)
		time.Sleep(time.Hour)
		w.store("imported", start+20*minute)
		w.write("late", start+30*minute)
		w.write("old", start-1000)
		time.Sleep(time.Minute)
		require.Equal(t, samples{"old": {start}, "late": {start + 30*minute}}, w.received())

		w.write("late", start+29*minute)
		time.Sleep(time.Minute)
		require.Equal(t, []int64{start + 30*minute}, w.received()["late"])
		w.requireNoRepeats()
	})
}

// A writer that catches up has written both samples between the report and the read.
func TestWriteThatOvertakesATask(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.startAll(oneDestination)
		time.Sleep(time.Hour)
		at := now()
		w.edit(func() { w.mu.onRead = func() { w.write("lagging", at-40*minute, at-2*minute, at) } })
		w.write("punctual", at)
		time.Sleep(5 * time.Second)
		w.requireAll()
		w.requireNoRepeats()
	})
}

func TestBackfillDuringATaskCostsNoCurrentSamples(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.startAll(oneDestination)
		time.Sleep(3 * time.Hour)
		at, tooOld := now(), now()-120*minute
		w.edit(func() {
			w.mu.since, w.mu.tooOld = at-60*minute, "out of bounds"
			w.mu.onRead = func() { w.write("backfilled", tooOld, at) }
		})
		w.write("punctual", at)
		time.Sleep(time.Minute)
		require.Equal(t, []sample{{"backfilled", tooOld}}, w.missing(nil))
	})
}

func TestOutageOfTheReceiver(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.startAll(oneDestination)
		w.scrape(30, 15*time.Second, time.Minute)
		w.respond(unavailable)
		w.scrape(30, 15*time.Second, 15*time.Minute)
		status := w.nodes[2].status()
		require.Equal(t, Failing, status.State)
		require.Contains(t, status.Error, "503")
		require.InDelta(t, 15*60, status.Lag.Seconds(), 20)
		require.Positive(t, w.nodes[1].metric("retried_samples_total", ""))

		w.nodes[0].kill()
		w.cluster.SetLeader(1)
		w.scrape(30, 15*time.Second, 15*time.Minute)
		w.respond(func(applied bool) int {
			oldest, newest := now(), int64(0)
			for _, times := range w.mu.received {
				oldest, newest = min(oldest, times[len(times)-1]), max(newest, times[len(times)-1])
			}
			if newest-oldest > 10*minute {
				t.Errorf("some series are %d ms ahead of others", newest-oldest)
			}
			return 0
		})
		time.Sleep(20 * time.Second)
		w.requireAll()
		w.requireNoRepeats()
		require.Equal(t, Sending, w.nodes[2].status().State)
	})
}

// The node dies after the receiver has applied some requests of a task. Repeats must not take new samples with them.
func TestRestartDuringATask(t *testing.T) {
	const config = `[{name: central, url: "http://receiver/write", queue_config: {max_samples_per_send: 25, max_shards: 2}}]`
	for _, outage := range []time.Duration{0, 7 * time.Minute} {
		for _, applied := range []int{0, 1, 4} {
			t.Run(fmt.Sprint(outage, applied), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					w := newWorld(t, 1)
					w.startAll(config)
					w.scrape(40, time.Second, 12*time.Second)
					w.respond(unavailable)
					w.scrape(40, time.Minute, outage)
					left := applied
					w.respond(func(done bool) int {
						if done {
							left--
						}
						if left < 0 { // The response to the last request that was applied is lost.
							return http.StatusBadGateway
						}
						return 0
					})
					w.scrape(40, time.Second, 12*time.Second)
					w.nodes[0].restart(config)
					w.respond(nil)
					w.scrape(40, time.Second, 5*time.Second)
					w.requireAll()
					require.Positive(t, w.nodes[0].metric("dropped_samples_total", "repeated"))
					require.Zero(t, w.nodes[0].metric("dropped_samples_total", "rejected"))
					require.Empty(t, w.nodes[0].status().Rejection)
				})
			})
		}
	}
}

func TestInvalidSamplesAreNotTriedSingly(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.startAll(oneDestination)
		time.Sleep(time.Minute)
		w.respond(unavailable)
		times := make([]int64, 20)
		for i := range times {
			times[i] = now() - int64(i)
		}
		for i := range 400 {
			w.write(fmt.Sprint("s", i), times...)
		}
		time.Sleep(time.Minute)
		requests := 0
		w.respond(func(bool) int { requests++; return http.StatusBadRequest })
		time.Sleep(time.Minute)
		require.LessOrEqual(t, locked(w, func() int { return requests }), 1<<feed.PartitionBits+len(times))
		require.EqualValues(t, 8000, w.nodes[0].metric("dropped_samples_total", ""))
		require.Less(t, w.nodes[0].status().Lag, 6*time.Second)
	})
}

// The primary has sent most of the last ten minutes.
func TestPromotion(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		newest := now()
		for i := range int64(200) {
			name := fmt.Sprint("s", i)
			for at := newest - 12*minute + 15_000 - 70*i; at <= newest; at += 15_000 {
				if w.store(name, at); at < newest-minute-7000 {
					w.mu.received[name] = append(w.mu.received[name], at)
				}
			}
		}
		time.Sleep(time.Hour)
		w.promotion = promotion(newest, nil)
		w.startAll(oneDestination)
		w.requireAll()
		require.Zero(t, w.nodes[0].metric("dropped_samples_total", "rejected"))
	})
}

func TestNodeThatCannotReachTheReceiver(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.nodes[1].cutOff = true
		w.startAll(oneDestination)
		w.scrape(40, 5*time.Second, time.Minute)
		w.requireAll()
		w.requireNoRepeats()
		require.Contains(t, w.nodes[0].status().Error, "node n1: ")

		w.edit(func() { w.nodes[1].cutOff = false })
		w.scrape(40, 20*time.Second, avoidTimeout)
		w.requireAll()
		require.Positive(t, w.nodes[1].metric("sent_samples_total", ""))
		require.Equal(t, Sending, w.nodes[0].status().State)
	})
}

func TestUnreadablePartitionDelaysNoOthers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.mu.unreadable = feed.OnePartition(labelsOf("s0").Fingerprint().Shard(feed.PartitionBits))
		w.startAll(oneDestination)
		w.scrape(2, time.Minute, 20*time.Minute)
		time.Sleep(7 * time.Second)
		require.Empty(t, w.received()["s0"])
		require.Len(t, w.received()["s1"], 20)
		require.Greater(t, w.nodes[0].status().Lag, 19*time.Minute)

		w.edit(func() { w.mu.unreadable = feed.Partitions{} })
		w.requireAll()
		w.requireNoRepeats()
	})
}

func TestRejectedSamplesAreDropped(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.startAll(oneDestination)
		w.respond(func(bool) int { return http.StatusUnprocessableEntity })
		w.write("a", now(), now()+1)
		time.Sleep(time.Minute)
		n := w.nodes[0]
		require.EqualValues(t, 2, n.metric("dropped_samples_total", "rejected"))
		require.Contains(t, n.status().Rejection, "422")

		w.respond(nil)
		w.scrape(1, time.Minute, 11*time.Minute)
		time.Sleep(7 * time.Second)
		require.Len(t, w.received(), 1)
		require.Empty(t, n.status().Rejection)
	})
}

func TestSamplesThatAreLeftOut(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.retention = time.Hour
		w.startAll(`[{url: "http://receiver/write", queue_config: {sample_age_limit: 9m30s},
			write_relabel_configs: [{source_labels: [__name__], regex: s1, action: drop}]}]`)
		time.Sleep(time.Minute)
		w.respond(unavailable)
		w.scrape(2, time.Minute, 70*time.Minute)
		w.respond(nil)
		time.Sleep(30 * time.Second)
		n := w.nodes[0]
		require.Len(t, w.received(), 1)
		require.Len(t, w.received()["s0"], 10)
		require.EqualValues(t, 60, n.metric("dropped_samples_total", "too_old"))
		require.EqualValues(t, 70, n.metric("dropped_samples_total", "relabelled"))
	})
}

func TestBacklogEndsWithTheRetention(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.retention = 10 * time.Minute
		w.startAll(oneDestination)
		time.Sleep(time.Minute)
		w.respond(unavailable)
		w.scrape(1, time.Minute, 15*time.Minute)
		w.respond(nil)
		time.Sleep(30 * time.Second)
		require.Subset(t, []int{10, 11}, []int{len(w.received()["s0"])})
		require.Positive(t, w.nodes[0].metric("expired_seconds_total", ""))
	})
}

func TestReloads(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.startAll(oneDestination)
		n := w.nodes[0]
		w.scrape(3, time.Second, 12*time.Second)

		n.sender.Set([]Entry{{ID: "central", Err: errors.New("the token file is missing")}})
		w.scrape(3, time.Minute, 5*time.Minute)
		require.Equal(t, Status{ID: "central", State: Unusable, Error: "the token file is missing"}, n.status())
		n.sender.Set(entries(t, strings.Replace(oneDestination, "/write", "/moved", 1)))
		w.requireAll()
		w.requireNoRepeats()

		n.sender.TurnOff()
		w.write("between", now())
		time.Sleep(time.Second)
		require.Empty(t, w.state.Cursor().Checkpoint)
		require.Zero(t, n.metric("sent_samples_total", ""))
		commits := w.state.Cursor().Number
		time.Sleep(time.Hour)
		require.Equal(t, commits, w.state.Cursor().Number)

		w.write("between", now()-1)
		n.sender.Set(entries(t, oneDestination))
		w.write("after", now())
		time.Sleep(7 * time.Second)
		require.Contains(t, w.received(), "after")
		require.NotContains(t, w.received(), "between")
	})
}

func TestTooManyEntries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		config := "["
		for i := range MaxDestinations + 1 {
			config += fmt.Sprintf(`{url: "http://receiver/%d"},`, i)
		}
		w.startAll(config + "]")
		time.Sleep(time.Second)
		all := w.nodes[0].sender.Status()
		require.Equal(t, Sending, all[MaxDestinations-1].State)
		require.Equal(t, "only the first 32 entries of remote_write take effect", all[MaxDestinations].Error)
	})
}

func TestLeaderWithoutTheDestination(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.nodes[1].start(oneDestination)
		w.nodes[2].start("[]")
		w.nodes[0].start("[]")
		w.scrape(20, 5*time.Second, time.Minute)
		w.requireAll()
		w.nodes[1].kill()
		w.scrape(20, 5*time.Second, unlistedTimeout/2)
		w.nodes[1].start(oneDestination)
		time.Sleep(maxInterval)
		w.requireAll()
	})
}

func TestExemplars(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.startAll(`[{url: "http://receiver/write", send_exemplars: true}]`)
		time.Sleep(time.Minute)
		observed := now() - 10_000
		w.edit(func() {
			w.mu.exemplars = []frame.ExemplarSeries{{Labels: labelsOf("s0"), Exemplars: []frame.Exemplar{{T: observed, Labels: labelsOf("trace")}}}}
		})
		w.scrape(2, 10*time.Second, time.Minute)
		w.requireAll()
		require.Equal(t, []int64{observed}, locked(w, func() []int64 { return w.mu.receivedExemplars }))
	})
}

func TestInactiveSeriesAreForgotten(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.startAll(`[{url: "http://receiver/write", queue_config: {batch_send_deadline: 1m}}]`)
		w.scrape(50, time.Minute, time.Minute)
		// A sweep waits for the next task, so each can be late by one scrape interval.
		w.scrape(1, time.Minute, (forgetSweeps+2)*sweepInterval)
		time.Sleep(time.Minute)
		w.nodes[0].kill()
		count := 0
		for _, p := range &w.nodes[0].sender.destinations()[0].memory.parts {
			count += len(p.series)
		}
		require.Equal(t, 1, count)
	})
}
