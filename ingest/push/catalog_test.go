package push_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	. "github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/push/grouping"
)

// backUp returns the catalog, and after some time starts a gateway that has the samples but no groups.
func (w *world) backUp(after time.Duration) *catalog.Catalog {
	c := &catalog.Catalog{Time: time.Now().UnixMilli()}
	Export(w.file, c)
	w.stop()
	time.Sleep(after)
	w.fs = vfs.NewMem()
	w.start()
	return c
}

// outcomes imports a catalog, and returns the outcomes by job.
func (w *world) outcomes(c *catalog.Catalog) map[string]string {
	all, err := w.Import(w.t.Context(), c)
	require.NoError(w.t, err)
	texts := map[string]string{}
	for i, o := range all {
		text := "added"
		if o.Skipped {
			text = "skipped"
		} else if o.Rejected != nil {
			text = o.Rejected.Error()
		}
		texts[grouping.Group(c.PushedGroups[i].Key).Job()] = text
	}
	return texts
}

// repeats returns the series that are stored in the next minute, with their values.
func (w *world) repeats() map[string]float64 {
	from := time.Now().UnixMilli()
	w.after(time.Minute)
	w.mu.Lock()
	defer w.mu.Unlock()
	all := map[string]float64{}
	for key, samples := range w.samples {
		for at, v := range samples {
			if at > from {
				all[key] = v
			}
		}
	}
	return all
}

// An imported group is stored as if it had been pushed to this gateway, whatever the labels of either push port are.
func TestImportUnderAnotherTarget(t *testing.T) {
	const format = "[{job_name: %s, honor_labels: %t, static_configs: [{targets: ['%[1]s:9091'], labels: {env: %[1]s}}]}]"
	jobs := []string{"", fmt.Sprintf(format, "a", true), fmt.Sprintf(format, "a", false), fmt.Sprintf(format, "b", true), fmt.Sprintf(format, "b", false)}
	see := func(w *world, job string) {
		if job != "" {
			w.See(target(t, job))
		}
	}
	push := func(w *world, job string) map[string]float64 {
		see(w, job)
		require.Equal(t, 200, w.push("PUT", "/metrics/job/backup/host/h", "size{disk=\"1\"} 7\nown{env=\"mine\"} 8\n"))
		return w.repeats()
	}
	for _, to := range jobs {
		var want map[string]float64
		inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) { want = push(w, to) })
		require.Len(t, want, 4)
		for _, from := range jobs {
			inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
				push(w, from)
				c := w.backUp(10 * 24 * time.Hour)
				see(w, to)
				require.Equal(t, map[string]string{"backup": "added"}, w.outcomes(c))
				require.Equal(t, want, w.repeats(), "from %s to %s", from, to)
				w.restart()
				see(w, to)
				require.Equal(t, want, w.repeats(), "after a restart")
			})
		}
	}
}

func TestImportKeepsToTheLimits(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		for _, job := range []string{"deleted", "exists", "expired", "refused"} {
			require.Equal(t, 200, w.push("PUT", "/metrics/job/"+job, job+" 1\n"))
		}
		require.Equal(t, 200, w.push("PUT", "/metrics/job/large", "a 1\nb 1\n"))
		before := &catalog.Catalog{Time: time.Now().UnixMilli()}
		Export(w.file, before)
		w.after(time.Second)
		require.Equal(t, 202, w.push("DELETE", "/metrics/job/deleted", ""))
		w.settings.MaxSeries, w.settings.TTLs, w.refuses = 1, []TTL{{Job: "expired", After: time.Minute}}, "refused"
		w.backUp(time.Hour)
		require.Equal(t, 200, w.push("PUT", "/metrics/job/exists", "exists 2\n"))

		list := before.PushedGroups[0].List
		before.PushedGroups = append(before.PushedGroups,
			catalog.PushedGroup{Key: string(grouping.Of(map[string]string{"job": "reserved", "__target__": ""})), List: list},
			catalog.PushedGroup{Key: string(grouping.Of(map[string]string{"job": "malformed"}) + "\xff"), List: list},
			catalog.PushedGroup{Key: string(grouping.Of(map[string]string{"job": "corrupt"})), List: list[:len(list)-1]},
		)
		got := w.outcomes(before)
		for job, want := range map[string]string{
			"deleted": "added", "exists": "skipped", "expired": "skipped", "refused": "too-many-series", "large": "push-group-too-large",
			"reserved": "can't be the name of a label", "malformed": "malformed", "corrupt": "damaged",
		} {
			require.Contains(t, got[job], want, job)
		}
		repeats := w.repeats()
		require.Len(t, repeats, 6)
		require.Equal(t, []float64{1, 2}, []float64{repeats[`{__name__="deleted", job="deleted"}`], repeats[`{__name__="exists", job="exists"}`]})
	})
	for want, s := range map[string]Settings{"max_groups is 1": {MaxGroups: 1}, "max_bytes is 100": {MaxBytes: 100}} {
		inWorld(t, Settings{}, func(w *world) {
			require.Equal(t, 200, w.push("PUT", "/metrics/job/a", "m 1\n"))
			require.Equal(t, 200, w.push("PUT", "/metrics/job/b", "m 1\n"))
			w.settings = s
			got := fmt.Sprint(w.outcomes(w.backUp(time.Hour)))
			require.Equal(t, []int{1, 1}, []int{strings.Count(got, "added"), strings.Count(got, want)}, got)
		})
	}
}

// A group that lacks series is added, unless other snapshots can still bring them. A temporary error adds nothing.
func TestImportOfAnIncompleteGroup(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", backup, "a 1\nb 1\n"))
		c := w.backUp(time.Hour)
		delete(w.samples, fmt.Sprintf(`{__name__="b", %s`, grouping.Group(c.PushedGroups[0].Key).String()[1:]))
		c.Snapshots = []*catalog.Snapshot{{ShardCount: 2, Shards: catalog.Shards{0}}}
		require.Contains(t, w.outcomes(c)["backup"], "1 of its 4 series are missing")

		c.Snapshots, w.fails = nil, errors.New("no quorum")
		_, err := w.Import(w.t.Context(), c)
		require.ErrorIs(t, err, w.fails)
		w.fails = nil
		require.Equal(t, "added", w.outcomes(c)["backup"])
	})
}

func TestMirror(t *testing.T) {
	file, _, err := grouping.OpenFile(vfs.NewMem(), "")
	require.NoError(t, err)
	defer func() { require.NoError(t, file.Close()) }()
	group := func(job, list string) catalog.PushedGroup {
		return catalog.PushedGroup{Key: string(grouping.Of(map[string]string{"job": job})), List: []byte(list)}
	}
	mirror := func(c *catalog.Catalog, prune bool) []byte {
		require.NoError(t, Mirror(t.Context(), file, c, prune))
		got := &catalog.Catalog{}
		Export(file, got)
		return got.Encode()
	}
	first := &catalog.Catalog{PushedGroups: []catalog.PushedGroup{group("a", "1"), group("b", "1")}, PushTarget: []byte("target")}
	second := &catalog.Catalog{PushedGroups: []catalog.PushedGroup{group("b", "2")}}
	require.Equal(t, first.Encode(), mirror(first, true))
	first.PushedGroups[1] = group("b", "2")
	require.Equal(t, first.Encode(), mirror(second, false))
	require.Equal(t, second.Encode(), mirror(second, true))
}
