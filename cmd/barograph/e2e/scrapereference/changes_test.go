package scrapereference

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// state returns a line for each series: it goes on or has ended, and has ended and continued some times before.
func state(samples []sample) []string {
	of := map[string][]sample{}
	for _, s := range samples {
		of[s.labels.String()] = append(of[s.labels.String()], s)
	}
	var lines []string
	for ls, samples := range of {
		slices.SortFunc(samples, func(a, b sample) int { return int(a.t - b.t) })
		gaps := 0
		for i, s := range samples[:len(samples)-1] {
			if s.value == stale && samples[i+1].value != stale {
				gaps++
			}
		}
		word := "goes on"
		if samples[len(samples)-1].value == stale {
			word = "has ended"
		}
		lines = append(lines, fmt.Sprintf("%s %s, gaps: %d", ls, word, gaps))
	}
	slices.Sort(lines)
	return lines
}

// pair is Prometheus' package and a node with the same configuration.
type pair struct {
	dir  string
	peer *peer
	ours *ours
}

func startPair(t *testing.T, jobs string) *pair {
	t.Helper()
	p := &pair{dir: t.TempDir()}
	p.write(t, jobs)
	p.peer = startPeer(t, filepath.Join(p.dir, "prometheus.yml"))
	p.ours = startNode(t, p.dir, filepath.Join(p.dir, "barograph.yml"))
	return p
}

func (p *pair) write(t *testing.T, jobs string) {
	t.Helper()
	text := "global: {scrape_interval: 1s}\nscrape_configs:\n" + jobs
	write(t, filepath.Join(p.dir, "prometheus.yml"), text)
	write(t, filepath.Join(p.dir, "barograph.yml"), text+own)
}

func ofGone(line string) bool { return strings.Contains(line, `job="gone"`) }

func ofSlower(line string) bool { return strings.Contains(line, `job="slower"`) }

// await waits until both sides have series in the given states. Then all states must be equal, except for those of the
// jobs "gone" and "slower", which TestReload checks for the node alone.
func (p *pair) await(t *testing.T, lines ...string) {
	t.Helper()
	var want, got []string
	reached := func(state []string) bool {
		return !slices.ContainsFunc(lines, func(l string) bool { return !slices.Contains(state, l) })
	}
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(200 * time.Millisecond) {
		want, got = state(p.peer.recorder.all()), state(p.ours.read(t))
		want, got = slices.DeleteFunc(want, ofGone), slices.DeleteFunc(got, ofGone)
		want, got = slices.DeleteFunc(want, ofSlower), slices.DeleteFunc(got, ofSlower)
		if reached(want) && slices.Equal(want, got) {
			return
		}
	}
	for _, line := range lines {
		require.True(t, slices.Contains(want, line), "Prometheus lacks %s, and has:\n%s", line, strings.Join(want, "\n"))
	}
	require.Equal(t, strings.Join(want, "\n"), strings.Join(got, "\n"))
}

// A reload changes labels, relabelling and an interval, and removes a job.
func TestReload(t *testing.T) {
	t.Parallel()
	m := newMock(t, map[string]page{"metrics": text("a{x=\"1\"} 1\nb 2\n")}, false)
	job := func(name, keys string) string {
		return fmt.Sprintf("- job_name: %s\n  static_configs: [{targets: [%q]}]\n  relabel_configs: [{target_label: instance, replacement: i}]\n%s", name, m.address(), keys)
	}
	before := job("same", "") + job("gone", "") + job("slower", "") + job("dropping", "") + job("labels", "")
	p := startPair(t, before)
	p.await(t,
		`{__name__="a", instance="i", job="same", x="1"} goes on, gaps: 0`,
		`{__name__="a", instance="i", job="dropping", x="1"} goes on, gaps: 0`,
		`{__name__="a", instance="i", job="labels", x="1"} goes on, gaps: 0`,
	)
	eventually(t, hang, "the node has scraped the other jobs", func() bool {
		lines := state(p.ours.read(t))
		return slices.ContainsFunc(lines, ofGone) && slices.ContainsFunc(lines, ofSlower)
	})

	p.write(t, job("same", "")+job("slower", "  scrape_interval: 2s\n")+
		job("dropping", "  metric_relabel_configs: [{source_labels: [__name__], regex: b, action: drop}, {regex: x, action: labeldrop}]\n")+
		strings.Replace(job("labels", ""), "replacement: i", "replacement: j", 1)+job("new", ""))
	p.peer.reload(t)
	require.NoError(t, p.ours.Reload())
	p.await(t,
		`{__name__="a", instance="i", job="same", x="1"} goes on, gaps: 0`,
		`{__name__="a", instance="i", job="dropping", x="1"} has ended, gaps: 0`,
		`{__name__="a", instance="i", job="dropping"} goes on, gaps: 0`,
		`{__name__="b", instance="i", job="dropping"} has ended, gaps: 0`,
		`{__name__="b", instance="i", job="labels"} has ended, gaps: 0`,
		`{__name__="b", instance="j", job="labels"} goes on, gaps: 0`,
		`{__name__="b", instance="i", job="new"} goes on, gaps: 0`,
	)

	// Prometheus leaves the series of a removed job to the lookback.
	p.awaitNode(t, ofGone, "has ended, gaps: 0")

	// Prometheus replaces a target whose interval has changed. If the old one is scraped between the reload and the next
	// round of service discovery, its stale markers can land between two scrapes of the new one. A node never leaves that gap.
	p.awaitNode(t, ofSlower, "goes on, gaps: 0")
}

// awaitNode waits until all of the node's series of one job are in the given state.
func (p *pair) awaitNode(t *testing.T, ofJob func(line string) bool, want string) {
	t.Helper()
	const seriesOfJob = 7 // two of the target, and five about the scrape

	eventually(t, hang, "each series of the job "+want, func() bool {
		lines := slices.DeleteFunc(state(p.ours.read(t)), func(line string) bool { return !ofJob(line) })
		differs := func(line string) bool { return !strings.HasSuffix(line, want) }
		return len(lines) == seriesOfJob && !slices.ContainsFunc(lines, differs)
	})
}

// A pod is replaced by one with the same labels at another address. Later it is removed.
func TestPodMoves(t *testing.T) {
	t.Parallel()
	var list atomic.Value
	list.Store("[]")
	old := newMock(t, map[string]page{"metrics": text("requests_total 5\nonly_old 1\n"), "list": func(_ int, w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, list.Load())
	}}, false)
	moved := newMock(t, map[string]page{"metrics": text("requests_total 1\nonly_new 1\n")}, false)
	at := func(m *mock) {
		list.Store(fmt.Sprintf(`[{"targets": [%q], "labels": {"__meta_pod": "web-0"}}]`, m.address()))
	}
	at(old)
	p := startPair(t, fmt.Sprintf(`- job_name: pods
  http_sd_configs: [{url: "http://%s/list", refresh_interval: 1s}]
  relabel_configs: [{source_labels: [__meta_pod], target_label: instance}]
`, old.address()))
	const of = `, instance="web-0", job="pods"} `
	p.await(t, `{__name__="requests_total"`+of+`goes on, gaps: 0`)
	at(moved)
	p.await(t,
		`{__name__="requests_total"`+of+`goes on, gaps: 0`, `{__name__="up"`+of+`goes on, gaps: 0`,
		`{__name__="only_old"`+of+`has ended, gaps: 0`, `{__name__="only_new"`+of+`goes on, gaps: 0`,
	)
	list.Store("[]")
	p.await(t, `{__name__="requests_total"`+of+`has ended, gaps: 0`, `{__name__="up"`+of+`has ended, gaps: 0`, `{__name__="only_new"`+of+`has ended, gaps: 0`)
}
