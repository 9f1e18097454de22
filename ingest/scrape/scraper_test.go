package scrape

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const oneJob = `[{job_name: j, scrape_interval: 10s, static_configs: [{targets: ["a:1"]}]}]`

// All samples of a scrape have the target's timestamp, however late the scrape begins.
func TestTimes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, oneJob)
		n := atomic.Int64{}
		w.target("a:1", exposes(func() string {
			time.Sleep(time.Duration(n.Load()) * time.Second)
			return fmt.Sprintf("c_total %d\nown 1 %d\n", n.Add(1), w.Active()[0].Target.Next(start).UnixMilli()-10_000)
		}))
		time.Sleep(40 * time.Second)
		require.Equal(t, "1@0 2@1 3@2 4@3", w.store.of("c_total", "a:1"))
		require.Equal(t, "1@0 1@1 1@2 1@3", w.store.of("up", "a:1"))
		require.Equal(t, "1@-1", w.store.of("own", "a:1"))
		w.stop()
	})
}

// A target that takes longer than its interval is scraped late, and missed times are skipped.
func TestSlowTarget(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, `[{job_name: j, scrape_interval: 10s, scrape_timeout: 10s, static_configs: [{targets: ["a:1"]}]}]`)
		n := atomic.Int64{}
		w.target("a:1", exposes(func() string {
			if n.Add(1) == 2 {
				time.Sleep(20 * time.Second)
			}
			return "x 1\n"
		}))
		time.Sleep(40 * time.Second)
		require.Equal(t, "1@0 0@1 1@2 1@3", w.store.of("up", "a:1"))
		require.Equal(t, "1@0 stale@1 1@2 1@3", w.store.of("x", "a:1"))
		require.Equal(t, "10@1", strings.Fields(w.store.of("scrape_duration_seconds", "a:1"))[1])
		w.stop()
	})
}

// There is a stale marker at the next timestamp for a series that is no longer exposed, after a failed scrape, and for a
// removed target.
func TestMarkers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, oneJob)
		text := atomic.Pointer[string]{}
		expose := func(s string) { text.Store(&s) }
		expose("x 1\ny 1\n")
		stop := w.target("a:1", exposes(func() string { return *text.Load() }))
		time.Sleep(10 * time.Second)
		expose("x 2\n")
		time.Sleep(10 * time.Second)
		require.Equal(t, "1@0 2@1", w.store.of("x", "a:1"))
		require.Equal(t, "1@0 stale@1", w.store.of("y", "a:1"))

		stop()
		time.Sleep(10 * time.Second)
		require.Equal(t, "1@0 2@1 stale@2", w.store.of("x", "a:1"))
		require.Equal(t, "1@0 1@1 0@2", w.store.of("up", "a:1"))
		require.Equal(t, Down, w.Active()[0].Health)
		require.Contains(t, w.Active()[0].LastError, "connection refused")
		time.Sleep(10 * time.Second)
		require.Equal(t, "1@0 2@1 stale@2", w.store.of("x", "a:1"), "there is only one marker")

		w.target("a:1", exposes(func() string { return *text.Load() }))
		time.Sleep(10 * time.Second)
		w.apply("[]")
		time.Sleep(22 * time.Second)
		require.Equal(t, "1@0 2@1 stale@2 2@4 stale@5", w.store.of("x", "a:1"))
		require.Equal(t, "1@0 1@1 0@2 0@3 1@4 stale@5", w.store.of("up", "a:1"))
		require.Empty(t, w.Active())
		w.stop()
	})
}

// A node that stops writes no stale markers, since it may be back soon.
func TestNoMarkersAtStop(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, oneJob)
		w.target("a:1", exposes(func() string { return "x 1\n" }))
		time.Sleep(10 * time.Second)
		w.stop()
		time.Sleep(time.Minute)
		require.Equal(t, "1@0", w.store.of("x", "a:1"))
	})
}

// A reload does not interrupt unchanged jobs, and a target with changed relabelling misses no scrape.
func TestReload(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const two = `
- {job_name: j, scrape_interval: 10s, static_configs: [{targets: ["a:1"]}]}
- {job_name: k, scrape_interval: 10s, static_configs: [{targets: ["a:1"]}]%s}`
		w := newWorld(t, fmt.Sprintf(two, ""))
		w.target("a:1", exposes(func() string { return "x 1\ny 1\n" }))
		time.Sleep(10 * time.Second)
		for range 9 {
			time.Sleep(time.Second)
			w.apply(fmt.Sprintf(two, ""))
		}
		time.Sleep(time.Second)
		w.apply(fmt.Sprintf(two, `, metric_relabel_configs: [{source_labels: [__name__], regex: y, action: drop}]`))
		time.Sleep(10 * time.Second)
		require.Equal(t, "1@0 1@1 1@2", w.store.ofJob("j", "y", "a:1"))
		require.Equal(t, "1@0 1@1 1@2", w.store.ofJob("k", "x", "a:1"))
		require.Equal(t, "1@0 1@1 stale@2", w.store.ofJob("k", "y", "a:1"))
		w.stop()
	})
}

// A pod that returns at another address with the same labels continues its series.
func TestMovedTarget(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const pod = `[{job_name: j, scrape_interval: 10s, static_configs: [{targets: ["%s"], labels: {instance: pod}}]}]`
		w := newWorld(t, fmt.Sprintf(pod, "a:1"))
		w.target("a:1", exposes(func() string { return "x 1\nold 1\n" }))
		w.target("b:1", exposes(func() string { return "x 2\n" }))
		time.Sleep(10 * time.Second)
		w.apply(fmt.Sprintf(pod, "b:1"))
		time.Sleep(10 * time.Second)
		require.Equal(t, "1@0 2@1", w.store.of("x", "pod"))
		require.Equal(t, "1@0 stale@1", w.store.of("old", "pod"))
		require.Equal(t, "1@0 1@1", w.store.of("up", "pod"))
		require.Equal(t, "http://b:1/metrics", w.Active()[0].Target.URL)
		w.stop()
	})
}

// Samples that can't be stored are buffered, and stored in order later.
func TestBacklog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, oneJob)
		n := atomic.Int64{}
		w.target("a:1", exposes(func() string { return fmt.Sprintf("x %d\n", n.Add(1)) }))
		time.Sleep(10 * time.Second)
		w.store.fail(errDown)
		time.Sleep(30 * time.Second)
		require.Equal(t, "1@0", w.store.of("x", "a:1"))
		require.Contains(t, w.logs.String(), "buffering them in memory")
		w.store.fail(nil)
		time.Sleep(mostPause)
		require.Equal(t, "1@0 2@1 3@2 4@3", w.store.of("x", "a:1"))
		time.Sleep(10 * time.Second)
		require.Equal(t, "1@0 2@1 3@2 4@3 5@4", w.store.of("x", "a:1"))
		w.stop()
	})
}

// Buffered samples and stale markers keep their labels while series come and go, a response is rejected, a reload changes the
// relabeling, and the target is removed.
func TestBacklogAcrossChurnAndReload(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		// Each pod is exposed twice. There are enough of them for the Reader to forget the old ones several times.
		const newPods, scrapes, malformed, reloaded = 600, 10, 4, 7
		var scrape atomic.Int64
		w := newWorld(t, oneJob)
		w.target("a:1", exposes(func() string {
			n := int(scrape.Add(1)) - 1
			var text strings.Builder
			for pod := n * newPods; pod < (n+2)*newPods; pod++ {
				fmt.Fprintf(&text, "x{pod=\"%d\"} %d\n", pod, pod)
			}
			if n == malformed {
				text.WriteString("x{\n")
			}
			return text.String()
		}))

		w.store.fail(errDown)
		time.Sleep(reloaded * 10 * time.Second)
		w.apply(withKeys(`metric_relabel_configs: [{source_labels: [pod], target_label: copy}]`))
		time.Sleep((scrapes - reloaded) * 10 * time.Second)
		w.apply("[]")
		time.Sleep(30 * time.Second)
		require.Empty(t, w.store.names("x"))
		w.store.fail(nil)
		time.Sleep(2 * mostPause)
		w.stop()

		// Every sample is followed by a marker, unless the next scrape has its series too.
		first := slices.Min(slices.Collect(maps.Keys(w.store.samples[`{__name__="up", instance="a:1", job="j"}`])))
		want := map[string]map[int64]string{}
		for n := range scrapes {
			if n == malformed {
				continue
			}
			at := first + int64(n)*10_000
			for pod := n * newPods; pod < (n+2)*newPods; pod++ {
				name := fmt.Sprintf(`{__name__="x", instance="a:1", job="j", pod="%d"}`, pod)
				if n >= reloaded {
					name = fmt.Sprintf(`{__name__="x", copy="%d", instance="a:1", job="j", pod="%[1]d"}`, pod)
				}
				if want[name] == nil {
					want[name] = map[int64]string{}
				}
				want[name][at], want[name][at+10_000] = strconv.Itoa(pod), "stale"
			}
		}
		require.Len(t, w.store.names("x"), len(want))
		for name, samples := range want {
			require.Equal(t, samples, w.store.samples[name], name)
		}
	})
}

// The buffer is limited: the oldest samples are dropped. At shutdown there is a last attempt to store the rest.
func TestFullBacklog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, oneJob, func(o *Options) { o.BacklogBytes = 1500 }) // Two scrapes or so.
		w.target("a:1", exposes(func() string { return "x 1\n" }))
		w.store.fail(errDown)
		time.Sleep(50 * time.Second)
		w.store.fail(nil)
		w.stop()
		kept := w.store.of("x", "a:1")
		require.Contains(t, kept, "1@4")
		require.NotContains(t, kept, "1@1")
	})
}

// The end of a target leaves no hole in a series that another target continues.
func TestSeriesMovesToAnotherTarget(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const pods = `[{job_name: j, scrape_interval: 10s, static_configs: [{targets: [%s]}],
			metric_relabel_configs: [{source_labels: [__name__], regex: x, target_label: instance, replacement: both}]}]`
		w := newWorld(t, fmt.Sprintf(pods, `"a:1", "b:1"`))
		w.target("a:1", exposes(func() string { return "x 1\nown 1\n" }))
		w.target("b:1", exposes(func() string { return "x 1\n" }))
		time.Sleep(10 * time.Second)
		w.apply(fmt.Sprintf(pods, `"b:1"`))
		time.Sleep(30 * time.Second)
		require.NotContains(t, w.store.of("x", "both"), "stale")
		require.Equal(t, "1@0 stale@1", w.store.of("own", "a:1"))
		require.Equal(t, "1@0 stale@1", w.store.of("up", "a:1"))
		w.stop()
	})
}

// Samples with an older timestamp than the target has exposed for their series are dropped, counted and logged once.
func TestOutOfOrderTimestamps(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, withKeys("metric_relabel_configs: [{action: labeldrop, regex: id}]"))
		n := int64(0)
		w.target("a:1", exposes(func() string {
			at := w.Active()[0].Target.Next(start).UnixMilli() + 10_000*n
			n++
			return fmt.Sprintf("c{id=\"new\"} %d %d\nc{id=\"old\"} 9000 %d\n", n, at, at-700)
		}))
		time.Sleep(31 * time.Second)
		require.Equal(t, "1@0 2@1 3@2", w.store.of("c", "a:1"))
		require.Equal(t, 3.0, testutil.ToFloat64(w.metrics.outOfOrder))
		require.Equal(t, 1, strings.Count(w.logs.String(), "Dropping out-of-order samples"))
		w.stop()
	})
}
