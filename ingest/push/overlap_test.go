package push_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	. "github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/scrape/job"
)

// Two groups that can push the same series.
const wideGroup, narrowGroup = "/metrics/job/backup", "/metrics/job/backup/disk/a"

// runs returns the values of a series in order, without repetitions.
func (w *world) runs(name string) string {
	_, samples, _ := strings.Cut(w.show(`"`+name+`"`), "} ")
	var values []string
	for sample := range strings.FieldsSeq(samples) {
		if _, v, _ := strings.Cut(sample, ":"); len(values) == 0 || values[len(values)-1] != v {
			values = append(values, v)
		}
	}
	return strings.Join(values, " ")
}

// continues reports whether a series has a value from the last interval.
func (w *world) continues(name string) bool {
	before := w.show(`"` + name + `"`)
	w.after(w.settings.Interval + time.Second)
	after := w.show(`"` + name + `"`)
	return after != before && !strings.HasSuffix(after, ":x")
}

func TestSeriesOfAnotherGroupIsRefused(t *testing.T) {
	const wide = "files{disk=\"a\"} 100\nother 1\n"
	for name, c := range map[string]struct{ first, firstText, second, secondText, other string }{
		"a label moves into the URL":  {wideGroup, wide, narrowGroup, "files 105\n", `{job="backup"}`},
		"a label moves into the body": {narrowGroup, "files 100\n", wideGroup, wide, `{disk="a", job="backup"}`},
		"both have another label":     {narrowGroup, "files{host=\"h\"} 100\n", wideGroup + "/host/h", "files{disk=\"a\"} 105\n", `{disk="a", job="backup"}`},
		"a label is empty":            {wideGroup + "/disk@base64/=", "files 100\n", wideGroup, "files 105\n", `{disk="", job="backup"}`},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
				require.Equal(t, 200, w.push("PUT", c.first, c.firstText))
				for _, method := range []string{"PUT", "PUT", "POST"} {
					status, text := w.ask(method, c.second, c.secondText)
					require.Equal(t, 400, status)
					require.Contains(t, text, "is in the group "+c.other)
					w.after(time.Second)
					if method == "PUT" {
						w.restart()
					}
				}
				w.after(time.Minute)
				require.Equal(t, "100", w.runs("files"))
				require.Equal(t, 200, w.push("POST", c.second, "unrelated 1\n"))

				require.Equal(t, 202, w.push("DELETE", c.first, ""))
				w.after(time.Second)
				require.Equal(t, 200, w.push("PUT", c.second, c.secondText))
				w.after(time.Minute)
				require.Contains(t, w.runs("files"), "100 x 10")
				require.True(t, w.continues("files"))
			})
		})
	}
}

// A series that is about to end may move to another group, and can't return then.
func TestSeriesThatWasLeftOutMoves(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", wideGroup, "files{disk=\"a\"} 100\n"))
		require.Equal(t, 200, w.push("PUT", wideGroup, "other 1\n"))
		w.after(time.Second)
		require.Equal(t, 200, w.push("PUT", narrowGroup, "files 105\n"))
		require.Equal(t, 400, w.push("PUT", wideGroup, "files{disk=\"a\"} 100\n"))
		w.after(time.Minute)
		require.Equal(t, "100 105", w.runs("files"))
	})
}

// If the groups have different owners, only the one with the newer push repeats the series, and it outlasts the other.
func TestASeriesInGroupsOfTwoNodes(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		wide := grouping.Of(map[string]string{"job": "backup"}).Hash()
		opts := w.options
		opts.Registerer, opts.Mine = nil, func(hash uint64) (bool, bool) { return hash != wide, true }
		w.options.Mine = func(hash uint64) (bool, bool) { return hash == wide, true }
		w.restart()
		opts.Lists = w.options.Lists
		first := w.Gateway
		second, err := New(opts, w.settings)
		require.NoError(t, err)
		ctx, stop := context.WithCancel(w.t.Context())
		defer stop()
		go func() { assert.NoError(t, second.Run(ctx)) }()

		push := func(owner *Gateway, path, text string) {
			w.Gateway = owner
			require.Equal(t, 200, w.pushUnnoticed(path, text))
			w.after(35 * time.Second)
		}
		push(first, wideGroup, "files{disk=\"a\"} 100\nother 1\n")
		push(second, narrowGroup, "files 105\n")
		push(first, wideGroup, "files{disk=\"a\"} 110\nother 1\n")
		push(second, narrowGroup, "files 115\n")
		require.Equal(t, "100 105 110 115", w.runs("files"))
		require.True(t, w.continues("other"))
		n, example := first.Overlaps()
		require.Equal(t, 1, n)
		require.Equal(t, `{__name__="files", disk="a", job="backup"} is in the groups {job="backup"} and {disk="a", job="backup"}`, example)

		w.Gateway = first
		require.Equal(t, 202, w.push("DELETE", wideGroup, ""))
		require.True(t, w.continues("files"))
		require.Equal(t, "100 105 110 115", w.runs("files"))
		for _, owner := range []*Gateway{first, second} {
			n, _ = owner.Overlaps()
			require.Zero(t, n)
		}
	})
}

func TestASeriesInTwoGroups(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		push := func(method, path, text string) {
			t.Helper()
			require.Equal(t, 200, w.push(method, path, text))
			w.after(35 * time.Second)
		}
		push("PUT", wideGroup, "files{disk=\"a\"} 100\nother 1\n")
		require.Equal(t, 200, w.pushUnnoticed(narrowGroup, "files 105\n"))
		w.after(35 * time.Second)
		require.Equal(t, "100 105", w.runs("files"))
		require.True(t, w.continues("files"))
		require.True(t, w.continues("other"), "the older group keeps its other series")
		n, example := w.Overlaps()
		require.Equal(t, 1, n)
		require.Equal(t, `{__name__="files", disk="a", job="backup"} is in the groups {job="backup"} and {disk="a", job="backup"}`, example)

		push("POST", wideGroup, "other 2\n")
		require.Equal(t, "100 105", w.runs("files"), "a push of another metric changes nothing")
		for range 3 {
			push("PUT", wideGroup, "files{disk=\"a\"} 110\nother 1\n")
		}
		push("PUT", narrowGroup, "files 115\n")
		require.Equal(t, "100 105 110 115", w.runs("files"))

		w.mu.Lock()
		w.fails = errors.New("no quorum")
		w.mu.Unlock()
		require.Equal(t, 503, w.push("PUT", wideGroup, "files{disk=\"a\"} 120\nother 1\n"))
		w.mu.Lock()
		w.fails = nil
		w.mu.Unlock()
		require.True(t, w.continues("files"))
		require.Equal(t, "100 105 110 115", w.runs("files"), "a push that fails changes nothing")

		w.restart()
		n, _ = w.Overlaps()
		require.Equal(t, 1, n)
		w.after(35 * time.Second)
		push("PUT", narrowGroup, "files 125\n")
		require.Equal(t, "100 105 110 115 125", w.runs("files"))
	})
}

// A series ends with the last group that has it.
func TestASeriesLeavesOneOfTwoGroups(t *testing.T) {
	for name, leave := range map[string]func(*world){
		"deleted":  func(w *world) { require.Equal(w.t, 202, w.push("DELETE", wideGroup, "")) },
		"left out": func(w *world) { require.Equal(w.t, 200, w.push("PUT", wideGroup, "other 1\n")) },
		"deleted after a restart": func(w *world) {
			w.restart()
			require.Equal(w.t, 202, w.push("DELETE", wideGroup, ""))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
				require.Equal(t, 200, w.push("PUT", wideGroup, "files{disk=\"a\"} 100\n"))
				w.after(time.Second)
				require.Equal(t, 200, w.pushUnnoticed(narrowGroup, "files 105\n"))
				w.after(time.Second)
				leave(w)
				w.after(35 * time.Second)
				require.Equal(t, "100 105", w.runs("files"))
				require.True(t, w.continues("files"))
				n, _ := w.Overlaps()
				require.Zero(t, n)

				require.Equal(t, 202, w.push("DELETE", narrowGroup, ""))
				require.Equal(t, 202, w.push("DELETE", wideGroup, ""))
				require.Equal(t, "100 105 x", w.runs("files"))

				// A series that no group has any more does not count as an overlap when it comes back.
				require.Equal(t, 200, w.push("PUT", narrowGroup, "files 110\n"))
				n, _ = w.Overlaps()
				require.Zero(t, n)
			})
		})
	}
}

// Relabelling can make the series of different groups equal.
func TestGroupsOverlapAfterRelabelling(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		w.See(target(t, "[{job_name: gateway, honor_labels: true, static_configs: [{targets: ['gateway:9091']}], "+
			"metric_relabel_configs: [{action: labeldrop, regex: run}]}]"))
		for _, run := range []string{"1", "2", "3"} {
			require.Equal(t, 200, w.push("PUT", "/metrics/job/etl/run/"+run, "rows "+run+"\n"))
			w.after(35 * time.Second)
		}
		require.Equal(t, "1 2 3", w.runs("rows"))
		require.Len(t, strings.Fields(w.runs(pushTime)), 3)
	})
}

// twoOwners restarts the gateway as one of two nodes, of which the second owns only one group. Both apply a target.
func (w *world) twoOwners(ofSecond map[string]string, t *job.Target) (first, second *Gateway) {
	w.options.Mine = func(hash uint64) (bool, bool) { return hash != grouping.Of(ofSecond).Hash(), true }
	w.restart()
	synctest.Wait() // The first runs before the test changes w.Gateway.
	opts := w.options
	opts.Registerer, opts.Mine = nil, func(hash uint64) (bool, bool) { return hash == grouping.Of(ofSecond).Hash(), true }
	second, err := New(opts, w.settings)
	require.NoError(w.t, err)
	go func() { assert.NoError(w.t, second.Run(w.t.Context())) }()
	w.See(t)
	second.See(t)
	return w.Gateway, second
}

func relabelingTarget(t *testing.T, rule string) *job.Target {
	return target(t, "[{job_name: gateway, honor_labels: true, static_configs: [{targets: ['gateway:9091']}], metric_relabel_configs: ["+rule+"]}]")
}

const dropRun, firstRun, secondRun = "{action: labeldrop, regex: run}", "/metrics/job/etl/run/1", "/metrics/job/etl/run/2"

var secondRunKey = map[string]string{"job": "etl", "run": "2"}

// The newest push of a merged series is repeated, whichever node owns its group.
func TestGroupsOfTwoNodesOverlapAfterRelabelling(t *testing.T) {
	for name, c := range map[string]struct{ rule, firstPath string }{
		"a label is dropped":      {dropRun, firstRun},
		"a value becomes another": {"{source_labels: [run], regex: '2', target_label: run, replacement: '1'}", firstRun},
		"push times are dropped":  {dropRun + ", {action: drop, source_labels: [__name__], regex: 'push_.*'}", firstRun},
		"the keys differ in form": {dropRun, "/metrics/job/etl"},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
				first, second := w.twoOwners(secondRunKey, relabelingTarget(t, c.rule))
				push := func(owner *Gateway, path, text string) {
					w.Gateway = owner
					require.Equal(t, 200, w.push("PUT", path, text))
					w.after(45 * time.Second)
				}
				push(second, secondRun, "rows 1\nother 1\n")
				push(first, c.firstPath, "rows 2\n")
				push(second, secondRun, "rows 3\nother 1\n")
				push(first, c.firstPath, "rows 4\n")
				require.Equal(t, "1 2 3 4", w.runs("rows"))
				require.True(t, w.continues("rows"))
				require.True(t, w.continues("other"))
				n, _ := first.Overlaps()
				require.NotZero(t, n)

				require.Equal(t, 202, w.push("DELETE", c.firstPath, ""))
				require.True(t, w.continues("rows"))
				require.Equal(t, "1 2 3 4", w.runs("rows"))
				w.Gateway = second
				require.Equal(t, 202, w.push("DELETE", secondRun, ""))
				require.Empty(t, w.current())
			})
		})
	}
}

// A reload merges groups that exist, and a repeat of the older one overtakes a push of the other.
func TestNewerPushOutlastsARepeatOfAMergedGroup(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		first, second := w.twoOwners(secondRunKey, nil)
		require.Equal(t, 200, w.push("PUT", firstRun, "rows 1\n"))
		w.after(time.Second)
		w.Gateway = second
		require.Equal(t, 200, w.push("PUT", secondRun, "rows 2\n"))
		first.See(relabelingTarget(t, dropRun))
		second.See(relabelingTarget(t, dropRun))
		w.after(time.Minute)
		const merged = `"rows", job="etl"}`
		require.Regexp(t, `( [0-9.]+:2){3}$`, w.show(merged))

		require.Equal(t, 200, w.push("PUT", secondRun, "rows 3\n"))
		w.mu.Lock()
		overtaken := time.Now().UnixMilli() + 100
		w.samples[`{__name__="rows", job="etl"}`][overtaken] = 2
		w.samples[`{__name__="push_time_seconds", job="etl"}`][overtaken] = float64(w.begin.Unix() + 1)
		w.mu.Unlock()
		w.after(time.Minute)
		require.Regexp(t, `( [0-9.]+:3){3}$`, w.show(merged))
	})
}

// Relabeling that leaves the keys alone causes no reads.
func TestRepeatsOfDistinctGroupsReadNothing(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		_, second := w.twoOwners(secondRunKey, relabelingTarget(t, "{action: labeldrop, regex: host}"))
		require.Equal(t, 200, w.push("PUT", firstRun, "rows 1\n"))
		w.Gateway = second
		require.Equal(t, 200, w.push("PUT", secondRun, "rows 2\n"))
		w.after(time.Minute)
		require.Empty(t, w.takeSelects())
	})
}
