package push_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/admission"
	. "github.com/barograph-db/barograph/ingest/push"
)

// withGate restarts the gateway with a gate, and returns a function that fills the gate until its result is called.
func (w *world) withGate() (fill func() (free func())) {
	w.options.Gate = admission.New(admission.Options{Window: 100})
	w.restart()
	return func() func() {
		free, err := w.options.Gate.EnterPush(w.t.Context(), admission.Push{Samples: 1 << 30})
		require.NoError(w.t, err)
		return free
	}
}

func TestOnlyUnknownPushesWaitAtTheGate(t *testing.T) {
	inWorld(t, Settings{Interval: 2 * time.Second}, func(w *world) {
		fill := w.withGate()
		for _, job := range []string{"known", "deleted", "changed"} {
			require.Equal(t, 200, w.push("PUT", "/metrics/job/"+job, job+" 1\n"))
		}
		w.after(time.Millisecond) // Otherwise the DELETE would wait for the time of its markers.

		began, free := time.Now(), fill()
		first, changed := w.background("PUT", "/metrics/job/first", "first 1\n"), w.background("PUT", "/metrics/job/changed", "changed 2\nb 1\n")
		require.InDelta(t, 2, w.metric("waiting_requests"), 0)
		require.Equal(t, 200, w.push("PUT", "/metrics/job/known", "known 2\n"))
		require.Equal(t, 202, w.push("DELETE", "/metrics/job/deleted", ""))
		require.Zero(t, time.Since(began))
		w.after(w.settings.Interval) // A group is not repeated in the interval of its push.
		require.True(t, w.continues(`changed", job="changed`), "repeats don't wait either")

		require.Equal(t, []int{503, 503}, []int{first(), changed()})
		require.Equal(t, admission.MaxPushWait, time.Since(began))
		require.Zero(t, w.metric("waiting_requests"))
		require.InDelta(t, 2, w.metric("groups"), 0)

		// A push that is admitted after some repeats comes after them.
		changed = w.background("PUT", "/metrics/job/changed", "changed 2\nb 1\n")
		w.after(7 * time.Second)
		free()
		require.Equal(t, 200, changed())
		w.after(10 * time.Second)
		require.Equal(t, "1 2", w.runs(`changed", job="changed`))
	})
}

func TestRequestsTakeEffectInTheOrderOfTheirArrival(t *testing.T) {
	for last, want := range map[string]string{"PUT": "1 2 3 4", "DELETE": "1 2 3 x"} {
		inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
			fill := w.withGate()
			require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
			defer fill()()
			second, third := w.background("PUT", backup, "a 2\nb 1\n"), w.background("PUT", backup, "a 3\nc 1\n")

			require.Less(t, w.push(last, backup, "a 4\n"), 300)
			require.Equal(t, []int{200, 200}, []int{second(), third()})

			// Nothing waits at the gate. A DELETE waits for its markers, which follow the timestamps of the three pushes.
			require.Equal(t, map[string]time.Duration{"PUT": 0, "DELETE": 3 * time.Millisecond}[last], time.Since(w.begin))
			w.after(time.Minute)
			require.Equal(t, want, w.runs("a"))
			require.Equal(t, "1 x", w.runs("c"))
		})
	}
}

func TestFailedPushKeepsItsPattern(t *testing.T) {
	for name, prepare := range map[string]func(*world){
		"the first push": func(*world) {},
		"a changed push": func(w *world) { require.Equal(w.t, 200, w.push("PUT", backup, "b 1\n")) },
		"after a restart": func(w *world) {
			require.Equal(w.t, 200, w.push("PUT", backup, "a 1\n"))
			w.pushAll(1)
			w.restart()
			w.pushAll(1)
		},
	} {
		inWorld(t, Settings{Interval: 15 * time.Second}, func(w *world) {
			w.join(&ownership{})
			fill := w.withGate()
			prepare(w)
			w.failWith(errors.New("no quorum"))
			require.Equal(t, 503, w.push("PUT", backup, "# TYPE a counter\na 2\n"))
			w.failWith(nil)
			w.after(10 * time.Second)

			defer fill()()
			require.Equal(t, 200, w.push("PUT", backup, "# TYPE a counter\na 3\n"), name)
			require.Equal(t, "counter", w.kinds["a"], name)
			w.restart()
			require.InDelta(t, 3, w.values()[`{__name__="a", instance="db1", job="backup"}`], 0, name)
		})
	}
}

// The client has given up on a push that is waiting, and has sent a newer one to the group's next owner.
func TestWaitingPushIsOvertakenOnAnotherNode(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		w.join(&ownership{})
		free := w.withGate()()
		w.after(time.Second)
		old := w.background("PUT", backup, "a 2\n")

		w.after(5 * time.Second)
		w.mu.Lock()
		for _, samples := range w.samples {
			samples[time.Now().UnixMilli()] = 3
		}
		w.mu.Unlock()
		free()
		require.Equal(t, 503, old())
		w.after(time.Minute)
		require.Equal(t, "1 3", w.runs("a"))
	})
}

// Clients of a shared group push and delete at the same time, while writes fail. No acknowledged value is followed by an older one.
func TestConcurrentRequests(t *testing.T) {
	for seed := range uint64(10) {
		inWorld(t, Settings{Interval: time.Second}, func(w *world) {
			var o ownership
			w.join(&o)
			w.withGate()
			w.takes = 20 * time.Millisecond

			const processes, pushes = 8, 30
			acked := make([][]string, processes)
			var clients sync.WaitGroup
			for id := range processes {
				clients.Go(func() {
					rng := rand.New(rand.NewPCG(seed, uint64(id)))
					for value := 100; value < 100+pushes; value++ {
						time.Sleep(time.Duration(rng.IntN(1500)) * time.Millisecond)
						switch rng.IntN(40) {
						case 0:
							w.push("DELETE", sharedGroup, "")
						case 1:
							o.reload.Store(true)
						case 2:
							w.failWith(errors.New("no quorum"))
							time.Sleep(200 * time.Millisecond)
							w.failWith(nil)
						}
						if w.push("PUT", sharedGroup, process(id, value)) == 200 {
							acked[id] = append(acked[id], fmt.Sprint(value))
						}
					}
				})
			}
			clients.Wait()
			w.after(10 * time.Second)

			for id := range processes {
				stored := strings.Fields(strings.ReplaceAll(w.runs(fmt.Sprintf(`heap", job="flink", tm="%d`, id)), "x", ""))
				require.True(t, slices.IsSorted(stored), "seed %d: %v", seed, stored)
				require.Subset(t, stored, acked[id], "seed %d", seed)
			}
			require.Equal(t, 202, w.push("DELETE", sharedGroup, ""))
			require.Empty(t, w.repeats(), "seed %d", seed)
		})
	}
}
