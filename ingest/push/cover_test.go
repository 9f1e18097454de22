package push_test

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	. "github.com/barograph-db/barograph/ingest/push"
)

const readOfFailures = `{__name__="push_failure_time_seconds"}`

// pushAll pushes two series to each of some groups.
func (w *world) pushAll(value int) {
	for job := range 5 {
		require.Equal(w.t, 200, w.push("PUT", fmt.Sprint("/metrics/job/", job), fmt.Sprintf("a %d\nb %[1]d\n", value)))
	}
}

func TestPushWithAllListedSeriesLoadsNothing(t *testing.T) {
	const job = "[{job_name: p, honor_labels: true, static_configs: [{targets: ['p:9091'], labels: {env: prod}}]}]"
	for name, outdate := range map[string]func(*world, *ownership){
		"restart":          func(w *world, _ *ownership) { w.restart(); w.See(target(w.t, job)) },
		"long outage":      func(w *world, _ *ownership) { w.stop(); time.Sleep(time.Hour); w.start(); w.See(target(w.t, job)) },
		"change of owners": func(_ *world, o *ownership) { o.reload.Store(true) },
	} {
		inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
			var o ownership
			w.join(&o)
			w.See(target(t, job))
			w.pushAll(1)
			require.Equal(t, 400, w.push("PUT", "/metrics/job/0", "a 1\na 1\n"))
			w.pushAll(1)
			failure, puts := w.runs(failureTime+`", env="prod", job="0`), w.puts

			w.after(time.Second)
			outdate(w, &o)
			for range 4 {
				w.after(8 * time.Second)
				w.pushAll(2)
			}
			require.Equal(t, []string{readOfFailures}, slices.Compact(w.takeSelects()), name)
			require.Equal(t, puts, w.puts, name)

			w.after(time.Minute)
			require.Empty(t, w.takeSelects(), "the repeats need no load either")
			require.Equal(t, failure, w.runs(failureTime+`", env="prod", job="0`), name)
			require.NotContains(t, w.show(), ":x")
		})
	}
}

// The previous owner's clock was ahead.
func TestPushAfterNewerSamples(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		for _, samples := range w.samples {
			samples[w.begin.UnixMilli()+5000] = samples[w.begin.UnixMilli()]
		}
		w.join(&ownership{})
		require.Equal(t, 200, w.push("PUT", backup, "a 2\nb 2\n"))
		require.Equal(t, []string{readOfFailures}, w.takeSelects())

		w.restart()
		w.after(25 * time.Second)
		require.Equal(t, `{__name__="a", instance="db1", job="backup"} 0:1 5:1 5.001:2 22.137:2`+"\n"+
			`{__name__="b", instance="db1", job="backup"} 5.001:2 22.137:2`, w.show(`"a"`, `"b"`))
	})
}

func TestPushesThatNeedALoad(t *testing.T) {
	const path, load = "/metrics/job/j/team/a", `{job="j", team="a"}`
	for name, push := range map[string]func(*world){
		"a series is missing": func(w *world) { w.as(nil, 200, "PUT", path, "a 2\n") },
		"another scope":       func(w *world) { w.as(team("a"), 200, "PUT", path, "a 2\nb 2\n") },
		"an import":           func(w *world) { w.as(nil, 409, "PUT", path+"?push_time_seconds=1", "a 2\nb 2\n") },
		"a contradiction":     func(w *world) { w.as(nil, 400, "PUT", path, "a 2\nb 2\nb 2\n") },
	} {
		inWorld(t, Settings{}, func(w *world) {
			w.as(nil, 200, "PUT", path, "a 1\nb 1\n")
			w.restart()
			push(w)
			require.Equal(t, []string{load}, w.takeSelects(), name)
		})
	}
}

// Another node has added a series, which this node's packed group lacks.
func TestKnownPatternDoesNotCoverAChangedList(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		var o ownership
		w.join(&o)
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		w.after(time.Second)

		opts := w.options
		opts.Registerer = nil
		other, err := New(opts, w.settings)
		require.NoError(t, err)
		answer := httptest.NewRecorder()
		other.ServeHTTP(answer, httptest.NewRequest("POST", backup, strings.NewReader("b 1\n")))
		require.Equal(t, 200, answer.Code)

		o.reload.Store(true)
		w.after(2 * time.Second)
		require.Equal(t, 200, w.push("PUT", backup, "a 2\n"))
		w.after(15 * time.Second)
		require.Equal(t, `{__name__="b", instance="db1", job="backup"} 1:1 3:x`, w.show(`"b"`))
	})
}

// The values of a covering push that has failed are repeated only if some replica may have them.
func TestFailedPushAfterARestart(t *testing.T) {
	for clustered, want := range map[bool]string{false: "1", true: "1 2"} {
		inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
			if clustered {
				w.join(&ownership{})
			}
			w.pushAll(1)
			w.after(time.Second)
			w.restart()
			require.Equal(t, 200, w.push("PUT", "/metrics/job/1", "a 1\nb 1\n"), "this reads the times of all groups")
			w.failWith(errors.New("no quorum"))
			require.Equal(t, 503, w.push("PUT", "/metrics/job/0", "a 2\nb 2\n"))
			w.failWith(nil)

			w.after(30 * time.Second)
			require.Contains(t, w.takeSelects(), `{job="0"}`)
			require.Equal(t, want, w.runs(`a", job="0`))
			require.True(t, w.continues(`a", job="0`))
		})
	}
}
