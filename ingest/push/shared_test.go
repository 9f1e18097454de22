package push_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	. "github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const sharedGroup = "/metrics/job/flink"

// process returns the push of one of the processes that share a group.
func process(id, value int) string {
	return fmt.Sprintf("# TYPE heap gauge\nheap{tm=\"%d\"} %d\n", id, value)
}

// The pushes of known series neither write the list, nor read storage, nor allocate more in a larger group.
func TestKnownSeriesCostTheSameInASharedGroup(t *testing.T) {
	testenv.NoRace(t)
	for _, method := range []string{"PUT", "POST"} {
		allocations := map[int]float64{}
		for _, processes := range []int{2, 200} {
			inWorld(t, Settings{Interval: time.Minute}, func(w *world) {
				round := func() {
					for id := range processes {
						require.Equal(t, 200, w.push(method, sharedGroup, string(flinkText(5, id, 1))))
					}
				}
				round()
				round()
				puts := w.puts
				allocations[processes] = testing.AllocsPerRun(3, round) / float64(processes)
				require.Equal(t, puts, w.puts)
				require.Empty(t, w.takeSelects())
			})
		}
		require.Less(t, allocations[200], 1.1*allocations[2], method)
	}
}

func TestWaitingPushesShareAWriteOfTheList(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		const processes = 20
		w.takes = time.Second
		var statuses []func() int
		for id := range processes {
			statuses = append(statuses, w.background("PUT", sharedGroup, process(id, 1)))
		}
		for _, status := range statuses {
			require.Equal(t, 200, status())
		}
		require.Equal(t, []int{2, 2}, []int{w.appends, w.puts}, "the first push alone, then all others together")

		w.restart()
		require.Equal(t, 202, w.push("DELETE", sharedGroup, ""))
		require.Equal(t, processes, strings.Count(w.show(`"heap"`), ":x"), "all were in the list")
	})
}

// Each push of a batch gets its own result.
func TestResultsOfPushesThatAreStoredTogether(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		require.Equal(t, 200, w.push("POST", sharedGroup, "known 1\n"))
		w.takes, w.refuses = time.Second, "refused"
		w.loseLists(errors.New("no leader"))
		var statuses []func() int
		for _, text := range []string{"known 2\n", "known 3\n", "# TYPE h histogram\nh_count 1\n", "h_sum 1\n", "refused 1\n"} {
			statuses = append(statuses, w.background("POST", sharedGroup, text))
		}
		var got []int
		for _, status := range statuses {
			got = append(got, status())
		}
		require.Equal(t, []int{200, 200, 503, 400, 503}, got, "only new series need the list, and h_sum contradicts the push before it")
		require.Equal(t, "1 2 3", w.runs("known"))
	})
}

// Flink pauses for its interval after each push. No series of a live process ends, while others join and the node restarts.
func TestProcessesThatPushAtTheInterval(t *testing.T) {
	const (
		interval = 10 * time.Second
		pause    = interval + 300*time.Millisecond
		rounds   = 12
		// The first processes push in the first round, and one more joins in each.
		first = 4
	)
	inWorld(t, Settings{Interval: interval}, func(w *world) {
		for round := range rounds {
			if round%4 == 3 {
				w.restart()
			}
			began := time.Now()
			for id := range first + round {
				require.Equal(t, 200, w.push("PUT", sharedGroup, process(id, round)))
				w.after(500 * time.Millisecond)
			}
			w.after(pause - time.Since(began))
		}
		require.NotContains(t, w.show(`"heap"`), ":x")

		// All but one have left, and end two intervals after the push that has left them out.
		leftOut := time.Since(w.begin) - pause + 500*time.Millisecond
		for range 3 {
			require.Equal(t, 200, w.push("PUT", sharedGroup, process(1, 0)))
			w.after(pause)
		}
		require.Equal(t, first+rounds-2, strings.Count(w.show(`"heap"`), ":x"))
		require.Contains(t, w.show(`tm="0"`), fmt.Sprintf(" %g:x", (leftOut+2*interval).Seconds()))
	})
}

// A series that comes back just after its end shows that its group is shared too.
func TestSlowProcessesShareAGroup(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		for i := range 10 {
			require.Equal(t, 200, w.push("PUT", sharedGroup, process(i%2, i)))
			w.after(12 * time.Second)
		}
		require.Equal(t, 1, strings.Count(w.show(`"heap"`), ":x"), w.show(`"heap"`))
	})
}

// A process that interrupts another once makes their group shared, but they do not take turns.
func TestInterruptingProcessEndsAfterARestart(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		for _, text := range []string{"ok 1\n", "failed 1\n", "ok 1\n"} {
			require.Equal(t, 200, w.push("PUT", backup, text))
		}
		w.restart()
		w.after(time.Minute)
		require.Equal(t, "1 x", w.runs("failed"))
		require.True(t, w.continues("ok"))
	})
}

// A restart does not revive the processes that have stopped just before it. Only what the last push has not left out continues.
func TestStoppedProcessesEndAfterARestart(t *testing.T) {
	for method, want := range map[string][]string{"PUT": {`heap{tm="2"}`}, "POST": {`heap{tm="2"}`, "jobs"}} {
		inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
			for range 2 {
				for _, text := range []string{"jobs 1\n", process(0, 1), process(1, 1), process(2, 1)} {
					require.Equal(t, 200, w.push(method, sharedGroup, text))
					w.after(time.Second)
				}
			}
			for range 2 {
				w.restart()
				w.after(time.Minute)
				require.Equal(t, want, w.current(), method)
			}
		})
	}
}

// The previous release can read all lists until the upgrade is finalized, and no restart causes a gap in a shared group.
func TestListsOfSharedGroupsWaitForFinalization(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		var finalized atomic.Bool
		w.options.ListsTurns = finalized.Load
		w.restart()
		versionAfterRound := func() byte {
			for id := range 3 {
				require.Equal(t, 200, w.push("PUT", sharedGroup, process(id, 1)))
				w.after(time.Second)
			}
			return w.file.Get(grouping.Of(map[string]string{"job": "flink"}))[0]
		}
		for range 3 {
			require.EqualValues(t, 1, versionAfterRound())
		}

		// The first restart repeats the series of all processes together, so the second can't tell them apart.
		w.restart()
		w.after(20 * time.Second)
		w.restart()
		for range 2 {
			require.EqualValues(t, 1, versionAfterRound())
		}
		finalized.Store(true)
		require.EqualValues(t, 3, versionAfterRound())
		require.NotContains(t, w.show(`"heap"`), ":x")
	})
}

// A scraper gets the series of all processes from their first push on. Others see a PUT replace them, until they come back.
func TestScraperOfANewSharedGroup(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		for id := range 3 {
			require.Equal(t, 200, w.push("PUT", sharedGroup, process(id, 1)))
			require.Equal(t, id+1, strings.Count(w.scrape(nil), "heap{"))
			require.Equal(t, 1, strings.Count(get(w.Metrics, "GET").Body.String(), "heap{"))
		}
	})
}
