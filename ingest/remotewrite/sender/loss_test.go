package sender

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// A scrape of one target is stored in two steps, and the node restarts in between.
func TestNewSampleAmongRepeatsOfItsTimestamp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.startAll(oneDestination)
		time.Sleep(2 * time.Minute)
		at := now()
		for i := range 300 {
			w.write(fmt.Sprint("s", i), at-1, at)
		}
		w.requireAll()
		w.nodes[0].kill()
		for i := range 20 {
			w.write(fmt.Sprint("late", i), at-1)
		}
		w.nodes[0].start(oneDestination)
		w.requireAll()
		require.Zero(t, w.nodes[0].metric("dropped_samples_total", "rejected"))
	})
}

// A node takes over series that have many samples within a second, and the receiver is further ahead with some of them.
func TestNewSamplesAfterManyRepeats(t *testing.T) {
	const count = 20
	for _, repeats := range []int64{1000, 5000} {
		bubble.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			w.startAll(oneDestination)
			time.Sleep(2 * time.Minute)
			first := now()
			write := func(series, extra int64) {
				for i := range repeats/count + extra {
					w.write(fmt.Sprint("s", series), first+i)
				}
			}
			for s := range int64(count) {
				write(s, s%2*2)
			}
			w.requireAll()
			w.nodes[0].kill()
			for s := range int64(count) {
				write(s, 5)
			}
			w.nodes[0].start(oneDestination)
			time.Sleep(time.Minute)
			require.Empty(t, w.missing(nil), "after %d repeats", repeats)
		})
	}
}

func TestRefusedBacklogIsLost(t *testing.T) {
	for name, c := range map[string]struct {
		outage  func(w *world, on bool)
		refusal string
	}{
		"too old after 503":          {func(w *world, on bool) { w.respond(map[bool]func(bool) int{true: unavailable}[on]) }, "too old sample"},
		"never reached the receiver": {func(w *world, on bool) { w.edit(func() { w.nodes[0].cutOff = on }) }, "out of order sample"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, 1)
				n := w.nodes[0]
				c.outage(w, true)
				w.startAll(oneDestination)
				time.Sleep(2 * time.Minute)
				w.scrape(10, time.Second, 40*time.Second)
				w.edit(func() { w.mu.since, w.mu.tooOld = now()+1, c.refusal })
				c.outage(w, false)
				time.Sleep(time.Minute)
				require.EqualValues(t, 400, n.metric("dropped_samples_total", "rejected"))
				require.Zero(t, n.metric("dropped_samples_total", "repeated"))
				require.Contains(t, n.status().Rejection, c.refusal)
			})
		})
	}
}

func TestSamplesBehindOneFromTheFuture(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.startAll(oneDestination)
		w.scrape(4, time.Second, 2*time.Minute)
		for i := range 3 { // The series are partly polled and partly read.
			w.write(fmt.Sprint("s", i), now()+5*minute+500)
		}
		time.Sleep(10 * time.Second)
		w.nodes[0].shutDown()
		w.nodes[0].start(oneDestination)
		w.scrape(4, time.Second, 6*time.Minute)
		time.Sleep(7 * time.Second)
		require.Len(t, w.missing(nil), 3*290)
		require.EqualValues(t, 3*290, w.nodes[0].metric("dropped_samples_total", "out_of_order"))
		require.Contains(t, w.nodes[0].status().Rejection, "from the future")
	})
}

func TestWriterWhoseClockIsAheadLosesNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.startAll(oneDestination)
		for range 300 {
			time.Sleep(700 * time.Millisecond)
			w.write("ahead", now()+30_000)
			w.write("punctual", now())
		}
		w.requireAll()
		require.Zero(t, w.nodes[0].metric("dropped_samples_total", ""))
	})
}

func TestDroppedBacklogIsReported(t *testing.T) {
	const unnamed = `[{url: "http://receiver/old"}]`
	for cause, drop := range map[Cause]func(w *world){
		Removed: func(w *world) {
			w.nodes[0].sender.Set(nil)
			time.Sleep(discardDelay + maxInterval)
		},
		Expired: func(w *world) { w.keptFrom.Store(now() + 1) },
	} {
		t.Run(string(cause), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, 1)
				w.retention = 2 * discardDelay
				w.startAll(unnamed)
				time.Sleep(time.Minute)
				w.respond(unavailable)
				backlog := series.Span{Mint: now() + 10_000, Maxt: now() + 3*minute}
				w.scrape(1, 10*time.Second, 3*time.Minute)
				drop(w)
				time.Sleep(10 * time.Second)
				w.nodes[0].restart(`[]`)
				losses := w.nodes[0].sender.Losses()
				require.NotEmpty(t, losses)
				require.Equal(t, Loss{Destination: "http://receiver/old", Cause: cause, Span: losses[0].Span, At: losses[0].At}, losses[0])
				require.True(t, losses[0].Contains(backlog), losses[0])
				require.Equal(t, backlog.Mint, losses[0].Mint)

				w.nodes[0].sender.TurnOff()
				time.Sleep(time.Hour + time.Minute)
				require.Empty(t, w.nodes[0].sender.Losses())
				require.Empty(t, w.state.Cursor().Checkpoint)
			})
		})
	}
}

func TestStartWithoutTheDestinationReportsItsLastWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newLaggingWorld(t, 1)
		n := w.nodes[0]
		w.scrapeWithLag(2 * time.Second)
		n.shutDown()
		n.start("[]")
		time.Sleep(discardDelay + time.Minute)
		require.NotEmpty(t, w.missing(nil))
		require.Empty(t, w.missing(n.sender.Losses()))
	})
}

func TestBacklogWaitsForItsDestination(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, nodes)
				w.retention = 2 * discardDelay
				restartAll := func(config string) {
					for _, n := range w.nodes {
						n.restart(config)
					}
				}
				w.startAll(oneDestination)
				time.Sleep(time.Minute)
				w.respond(unavailable)
				oldest := time.UnixMilli(now() + 10_000)
				w.scrape(3, 10*time.Second, time.Minute)

				restartAll("[]")
				due := time.Now().Add(discardDelay)
				w.scrape(3, time.Minute, 3*time.Minute)
				restartAll("[]") // The wait does not begin again.
				time.Sleep(time.Until(due) - time.Minute)
				unlisted := w.nodes[nodes-1].sender.Unlisted()
				require.Len(t, unlisted, 1)
				require.Equal(t, "central", unlisted[0].Destination)
				require.LessOrEqual(t, unlisted[0].Since, oldest)
				require.WithinRange(t, unlisted[0].Discard, due.Add(-time.Second), due.Add(2*unlistedTimeout+time.Second))

				w.respond(nil)
				restartAll(oneDestination)
				time.Sleep(time.Hour)
				w.requireAll()
				require.Empty(t, w.nodes[0].sender.Unlisted())
				require.Empty(t, w.nodes[0].sender.Losses())
			})
		})
	}
}

func TestBacklogsAreDiscardedOnceMostNodesAreOff(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.startAll(oneDestination)
		time.Sleep(time.Minute)
		w.respond(unavailable)
		w.scrape(1, 10*time.Second, time.Minute)
		for _, n := range w.nodes {
			n.sender.Set(nil)
		}

		leader := w.nodes[w.cluster.Leader()].sender
		leader.TurnOff()
		time.Sleep(3 * unlistedTimeout)
		require.Len(t, leader.Unlisted(), 1)

		w.nodes[(w.cluster.Leader()+1)%len(w.nodes)].sender.TurnOff()
		time.Sleep(3 * unlistedTimeout)
		require.Empty(t, leader.Unlisted())
		require.Len(t, leader.Losses(), 1)
	})
}

func TestUntrackedWritesAreReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.startAll(oneDestination)
		w.scrape(3, time.Minute, time.Hour)
		n := w.nodes[0]
		n.kill()
		w.write("backlog", now()-30*minute)
		n.restart(oneDestination)
		time.Sleep(time.Minute)

		losses := n.sender.Losses()
		require.Len(t, losses, 1)
		require.Equal(t, Untracked, losses[0].Cause)
		require.Len(t, w.missing(nil), 1)
		require.Empty(t, w.missing(losses))
	})
}

func TestOutOfOrderAppendsAreCountedFromTheStartOfADestination(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.outOfOrder.Add(100)
		w.startAll(oneDestination)
		w.outOfOrder.Add(3)
		w.nodes[0].sender.Set(entries(t, strings.Replace(oneDestination, "/write", "/moved", 1)))
		require.EqualValues(t, 3, w.nodes[0].metric("out_of_order_appends_total", ""))
	})
}

func TestRateLimit(t *testing.T) {
	limited := func(bool) int { return http.StatusTooManyRequests }
	for keys, lost := range map[string][2]float64{"": {0, 0}, "retry_on_http_429: false": {5, 60}, "retry_on_http_429: true": {0, 0}} {
		t.Run(keys, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, 1)
				w.startAll(`[{url: "http://receiver/write", queue_config: {` + keys + `}}]`)
				time.Sleep(2 * time.Minute)
				for i, outage := range []time.Duration{0, time.Minute} {
					before := w.nodes[0].metric("dropped_samples_total", "rejected")
					w.respond(unavailable)
					w.scrape(5, 5*time.Second, outage)
					if w.respond(limited); outage == 0 {
						w.scrape(5, time.Second, time.Second)
					}
					time.Sleep(20 * time.Second)
					w.respond(nil)
					time.Sleep(30 * time.Second)
					require.Equal(t, lost[i], w.nodes[0].metric("dropped_samples_total", "rejected")-before, outage)
				}
				require.Len(t, w.missing(nil), int(lost[0]+lost[1]))
			})
		})
	}
}

func TestDeniedAccessLosesNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.startAll(oneDestination)
		n := w.nodes[0]
		time.Sleep(time.Minute)
		requests := 0
		w.respond(func(bool) int { requests++; return http.StatusUnauthorized })
		w.scrape(20, 15*time.Second, 10*time.Minute)
		require.InDelta(t, 10, locked(w, func() int { return requests }), 1)
		require.Equal(t, Failing, n.status().State)
		require.Contains(t, n.status().Error, "401 Unauthorized: not now")

		w.respond(nil)
		time.Sleep(90 * time.Second)
		require.Empty(t, w.missing(nil))
		require.Zero(t, n.metric("dropped_samples_total", "rejected"))
		require.Equal(t, Sending, n.status().State)
	})
}

func TestEntriesWithOneURL(t *testing.T) {
	const red, blue = `{url: "http://receiver/write", headers: {tenant: red}}`, `{headers: {tenant: blue}, url: "http://receiver/write"}`
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		n := w.nodes[0]
		// A queue as release 0.3.0 has written it, which used only the first entry.
		start := now() - minute
		cursor := w.state.Cursor()
		cursor.Checkpoint = fmt.Appendf(nil, `{"queues": {%q: {"start": %d, "sent": 0, "caught_up": 0}}}`, keyOf("http://receiver/write"), start)
		cursor.Number++
		n.SetDown(false)
		require.NoError(t, w.state.Commit(t.Context(), n.Propose, cursor))
		ids := func(config ...string) (all []string) {
			n.restart("[" + strings.Join(config, ",") + "]")
			time.Sleep(10 * time.Second)
			for _, s := range n.sender.Status() {
				require.Equal(t, Sending, s.State)
				all = append(all, s.ID)
			}
			return all
		}
		first := ids(red, blue)
		require.Equal(t, "http://receiver/write", first[0])
		require.Regexp(t, `^http://receiver/write #[0-9a-f]{8}$`, first[1])
		require.Equal(t, start, n.sender.checkpoint().Queues[keyOf(first[0])].Start)
		w.write("a", now())
		w.requireAll()
		require.EqualValues(t, 2, n.metric("sent_samples_total", ""))

		require.Equal(t, []string{first[1], first[0]}, ids(blue, red), "the order changes")
		require.Equal(t, first, ids(strings.Replace(red, "red", "green", 1), blue), "the first entry is edited")
		require.Equal(t, first[1:], ids(blue), "the first entry is removed")
	})
}
