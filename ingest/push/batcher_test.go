package push_test

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	. "github.com/barograph-db/barograph/ingest/push"
)

// Pushes that arrive during a write are written together, and each gets the result of its own samples.
func TestPushesAreStoredTogether(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		push := func(n int, text string) (codes []int) {
			codes = make([]int, n)
			var all sync.WaitGroup
			for i := range codes {
				all.Go(func() { codes[i] = w.push("PUT", fmt.Sprint("/metrics/job/", i), text) })
			}
			all.Wait()
			return codes
		}
		w.takes = 5 * time.Millisecond
		require.Equal(t, []int{200, 200, 200, 200, 200, 200}, push(6, "a 1\n"))
		require.Equal(t, 2, w.appends, "the first push alone, then all others together")
		for i := range 6 {
			require.Contains(t, w.show(), fmt.Sprintf(`{__name__="a", job="%d"} 0:1`, i))
		}

		w.refuses = "b"
		codes := make(chan int, 2)
		go func() { codes <- w.push("PUT", "/metrics/job/0", "a 2\n") }()
		go func() { codes <- w.push("PUT", "/metrics/job/1", "a 2\n") }()
		code, answer := w.ask("PUT", "/metrics/job/2", "b 1\n")
		require.Equal(t, 400, code)
		require.Contains(t, answer, "err-barograph-too-many-series")
		require.Equal(t, []int{200, 200}, []int{<-codes, <-codes})

		w.fails = errors.New("the disk is away")
		require.Equal(t, []int{503, 503, 503}, push(3, "a 3\n"))
	})
}

// A push is rejected if its group's list can't be saved. The next push is accepted, and repeated as usual.
func TestAGroupWhoseListWasNotKept(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		w.loses = errors.New("no leader")
		require.Equal(t, 503, w.push("PUT", backup, "a 1\n"))
		w.mu.Lock()
		w.loses = nil
		w.mu.Unlock()
		w.after(time.Second)
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		w.after(35 * time.Second)
		w.mu.Lock()
		defer w.mu.Unlock()
		require.Len(t, w.samples[`{__name__="a", instance="db1", job="backup"}`], 5, "two pushes and three repeats")
	})
}

// Many pushes at once share a few syncs of the disk, and none waits for long.
func TestManyPushesShareASync(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		w.takes = 5 * time.Millisecond
		rounds := func(n int, every time.Duration) (appends int, longest time.Duration) {
			before := w.appends
			waits := make([]time.Duration, n)
			var all sync.WaitGroup
			for i := range n {
				time.Sleep(every)
				all.Go(func() {
					begin := time.Now()
					if w.push("PUT", fmt.Sprint("/metrics/job/", i), "a 1\n") == 200 {
						waits[i] = time.Since(begin)
					}
				})
			}
			all.Wait()
			require.NotContains(t, waits, time.Duration(0))
			return w.appends - before, slices.Max(waits)
		}
		appends, longest := rounds(200, time.Millisecond)
		require.LessOrEqual(t, appends, 6)
		require.LessOrEqual(t, longest, 60*time.Millisecond)

		w.after(time.Second)
		_, longest = rounds(20, 4*time.Millisecond)
		require.LessOrEqual(t, longest, 20*time.Millisecond, "a few pushes only wait for a moment")
	})
}

// A push waits only for a limited time for another one of its group, even if the server doesn't notice that the client
// has left.
func TestAPushWaitsForAWhile(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		const longestWait = 30 * time.Second
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		w.takes = longestWait + time.Second
		first := make(chan int)
		go func() { first <- w.push("PUT", backup, "a 2\n") }()
		synctest.Wait()
		began := time.Now()
		code, answer := w.ask("PUT", backup, "a 3\n")
		require.Equal(t, 503, code)
		require.Contains(t, answer, "wait for another push")
		require.Equal(t, longestWait, time.Since(began))
		require.Equal(t, 200, <-first)
		w.takes = 0
		require.Equal(t, 200, w.push("PUT", backup, "a 4\n"))
	})
}
