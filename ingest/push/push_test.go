package push_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	. "github.com/barograph-db/barograph/ingest/push"
)

const backup = "/metrics/job/backup/instance/db1"

func TestAPushIsStoredAtOnce(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		w.after(2500 * time.Millisecond)
		require.Equal(t, 200, w.push("PUT", backup, "# TYPE bytes gauge\n# HELP bytes Size.\nbytes{disk=\"a\",job=\"mine\"} 5\nbytes{disk=\"b\"} NaN\n"))
		seconds := float64(w.begin.UnixMilli()+2500) / 1000
		require.Equal(t, fmt.Sprintf(strings.TrimSpace(`
{__name__="bytes", disk="a", instance="db1", job="backup"} 2.5:5
{__name__="bytes", disk="b", instance="db1", job="backup"} 2.5:NaN
{__name__="push_failure_time_seconds", instance="db1", job="backup"} 2.5:0
{__name__="push_time_seconds", instance="db1", job="backup"} 2.5:%g`), seconds), w.show())
		require.Equal(t, map[string]string{"bytes": "gauge"}, w.kinds)

		require.Equal(t, 200, w.push("POST", "/metrics/job/other", "a 1\n"))
		require.Equal(t, `{__name__="a", job="other"} 2.5:1`, w.show(`"a", job`))
	})
}

func TestAnIdleGroupIsStoredAgain(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		w.after(35 * time.Second)
		// The times follow from the hash of the group's labels, so they are the same on all nodes and in all versions.
		require.Equal(t, `{__name__="a", instance="db1", job="backup"} 0:1 12.137:1 22.137:1 32.137:1`, w.show(`"a"`))

		for range 6 { // Now the pushes are more frequent than the repeats.
			require.Equal(t, 200, w.push("PUT", backup, "a 2\n"))
			w.after(5 * time.Second)
		}
		require.Equal(t, `{__name__="a", instance="db1", job="backup"} 0:1 12.137:1 22.137:1 32.137:1 35:2 40:2 45:2 50:2 55:2 60:2`, w.show(`"a"`))
	})
}

func TestWhatAPushLeavesOutEnds(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", backup, "a 1\nb{x=\"1\"} 1\nb{x=\"2\"} 1\n"))
		w.after(time.Second)
		require.Equal(t, 200, w.push("POST", backup, "b{x=\"1\"} 2\n"))
		w.after(time.Second)
		require.Equal(t, 200, w.push("PUT", backup, "b{x=\"1\"} 3\n"))
		w.after(10 * time.Second)
		require.Equal(t, strings.TrimSpace(`
{__name__="a", instance="db1", job="backup"} 0:1 2:x
{__name__="b", instance="db1", job="backup", x="1"} 0:1 1:2 2:3
{__name__="b", instance="db1", job="backup", x="2"} 0:1 1:x`), w.show(`"a"`, `"b"`))
	})
}

func TestProcessesShareAGroup(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		for i := range 5 {
			require.Equal(t, 200, w.push("PUT", backup, fmt.Sprintf("# TYPE a counter\na{host=\"1\"} %d\n", i)))
			w.after(time.Second)
			require.Equal(t, 200, w.push("PUT", backup, fmt.Sprintf("# TYPE a counter\na{host=\"2\"} %d\n", i)))
			w.after(4 * time.Second)
		}
		for range 4 { // One process has ended.
			require.Equal(t, 200, w.push("PUT", backup, "# TYPE a counter\na{host=\"2\"} 9\n"))
			w.after(5 * time.Second)
		}
		require.Equal(t, strings.TrimSpace(`
{__name__="a", host="1", instance="db1", job="backup"} 0:0 5:1 10:2 15:3 20:4 41:x
{__name__="a", host="2", instance="db1", job="backup"} 1:0 6:1 11:2 16:3 21:4 25:9 30:9 35:9 40:9`), w.show(`"a"`))
		require.Equal(t, 1, len(w.lists()))
	})
}

func (w *world) lists() map[string]int {
	all := map[string]int{}
	for g, list := range w.file.All() {
		all[g.String()] = len(list)
	}
	return all
}

func TestDelete(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		require.Equal(t, 202, w.push("DELETE", backup, ""), "there is no such group")
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		require.Equal(t, 200, w.push("PUT", "/metrics/job/backup", "a 1\n"))
		w.after(time.Second)
		require.Equal(t, 202, w.push("DELETE", backup, ""))
		w.after(time.Second)
		require.Equal(t, `{__name__="a", instance="db1", job="backup"} 0:1 1:x`, w.show(`"a", instance`))
		require.Contains(t, w.show(`"push_time_seconds", instance`), "1:x")
		require.Equal(t, `{__name__="a", job="backup"} 0:1`, w.show(`"a", job`), "another group stays")
		require.Len(t, w.lists(), 1)
		w.after(time.Minute)
		require.Equal(t, `{__name__="a", instance="db1", job="backup"} 0:1 1:x`, w.show(`"a", instance`))
		require.Equal(t, 200, w.push("PUT", backup, "a 2\n"))
		require.Contains(t, w.show(`"a", instance`), "1:x 62:2")
	})
}

func TestPushRightAfterADeletion(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", importGroup, "a 1\n"))
		require.Equal(t, 202, w.push("DELETE", importGroup, ""))
		require.Equal(t, 200, w.push("PUT", importGroup, "a 2\n"))
		require.Equal(t, []string{"a"}, w.current())
	})
}

func TestARestartGoesOn(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", backup, "b 1\n"))
		w.after(time.Second)
		require.Equal(t, 200, w.push("PUT", backup, "# TYPE a counter\na 2\n"))
		w.restart()
		w.after(29 * time.Second)
		seconds := w.begin.Unix()
		require.Equal(t, strings.TrimSpace(fmt.Sprintf(`
{__name__="a", instance="db1", job="backup"} 1:2 12.137:2 22.137:2
{__name__="b", instance="db1", job="backup"} 0:1 12.2:x
{__name__="push_time_seconds", instance="db1", job="backup"} 0:%g 1:%g 12.137:%[2]g 22.137:%[2]g`, float64(seconds), float64(seconds+1))),
			w.show(`"a"`, `"b"`, `"push_time_seconds"`))
	})
}

func TestATTLEndsAGroup(t *testing.T) {
	s := Settings{Interval: 10 * time.Second, TTLs: []TTL{{Job: "flink.*", After: 30 * time.Second}, {Job: "flink-long", After: time.Hour}}}
	inWorld(t, s, func(w *world) {
		require.Equal(t, 200, w.push("PUT", "/metrics/job/flink-1", "a 1\n"))
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		w.after(15 * time.Second)
		w.restart() // A restart doesn't restart the TTL.
		w.after(25 * time.Second)
		require.Contains(t, w.show(`"flink-1"`), ":x")
		require.Len(t, w.lists(), 1)
		require.NotContains(t, w.show(`"backup"`), ":x")
	})
}

func TestWhatFailsIsTriedAgain(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		fail := func(err error) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.fails = err
		}
		fail(errors.New("no quorum"))
		require.Equal(t, 503, w.push("PUT", backup, "a 1\n"))
		require.Empty(t, w.lists())
		require.Equal(t, "[]", w.shownTo(nil), "nothing is left of the group")
		fail(nil)
		require.Equal(t, 200, w.push("PUT", backup, "# TYPE a gauge\na 1\nb 1\n"))
		require.Equal(t, map[string]string{"a": "gauge"}, w.kinds)
		w.after(time.Second)
		fail(errors.New("no quorum"))
		require.Equal(t, 503, w.push("PUT", backup, "c 1\n"))
		w.after(25 * time.Second)
		fail(nil)
		w.after(10 * time.Second)
		require.Equal(t, `{__name__="a", instance="db1", job="backup"} 0:1 12.137:1 22.137:1 32.137:1`, w.show(`"a"`))
		require.NotContains(t, w.show(), "x")
		require.Empty(t, w.show(`"c"`))

		fail(errors.New("no quorum"))
		require.Equal(t, 503, w.push("DELETE", backup, ""))
		fail(nil)
		w.after(2 * time.Second)
		require.Contains(t, w.show(`"a"`), "x")
		require.Empty(t, w.lists())
	})
}

// Pushes that differ only in their values are stored without checking the series. The newest values are exposed and
// repeated.
func TestPushesThatAreAlike(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		push := func(a, b int) {
			t.Helper()
			require.Equal(t, 200, w.push("PUT", backup, fmt.Sprintf("a %d\nb %d\n", a, b)))
		}
		for i := range 5 {
			push(i, 2*i)
			w.after(time.Second)
		}
		require.Contains(t, w.scrape(nil), fmt.Sprintf("a{instance=\"db1\",job=\"backup\"} 4 %d\n", w.begin.UnixMilli()+4000))
		push(5, 10)
		w.after(20 * time.Second)
		require.Equal(t, strings.TrimSpace(`
{__name__="a", instance="db1", job="backup"} 0:0 1:1 2:2 3:3 4:4 5:5 22.137:5
{__name__="b", instance="db1", job="backup"} 0:0 1:2 2:4 3:6 4:8 5:10 22.137:10`), w.show(`"a"`, `"b"`))

		for i := range 3 { // After these, a push lacks b.
			push(i, i)
			w.after(time.Second)
		}
		require.Equal(t, 200, w.push("PUT", backup, "a 7\n"))
		w.after(11 * time.Second)
		require.Equal(t, `{__name__="b", instance="db1", job="backup"} 0:0 1:2 2:4 3:6 4:8 5:10 22.137:10 25:0 26:1 27:2 28:x`, w.show(`"b"`))
	})
}

// A group whose deletion failed continues if it is pushed again.
func TestAPushAfterADeletionThatFailed(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		for range 3 {
			require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
			w.after(100 * time.Millisecond)
		}
		w.fails = errors.New("the disk is away")
		require.Equal(t, 503, w.push("DELETE", backup, ""))
		w.fails = nil
		require.Equal(t, 200, w.push("PUT", backup, "a 2\n"))
		w.after(15 * time.Second)
		require.Equal(t, `{__name__="a", instance="db1", job="backup"} 0:1 0.1:1 0.2:1 0.301:2 12.137:2`, w.show(`"a"`))
	})
}
