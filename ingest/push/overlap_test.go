package push_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	. "github.com/barograph-db/barograph/ingest/push"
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

func TestASeriesInTwoGroups(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		push := func(method, path, text string) {
			t.Helper()
			require.Equal(t, 200, w.push(method, path, text))
			w.after(35 * time.Second)
		}
		push("PUT", wideGroup, "files{disk=\"a\"} 100\nother 1\n")
		push("PUT", narrowGroup, "files 105\n")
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
				require.Equal(t, 200, w.push("PUT", narrowGroup, "files 105\n"))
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
