package push_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	. "github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/scrape/job"
)

func TestARefusedPushChangesNothing(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		w.after(time.Second)
		for text, why := range map[string]string{
			"a":            "unexpected end of input stream",
			"a 1 1000\n":   "pushed metrics must not have timestamps",
			"a 2\na 3\n":   "was collected before",
			"b 1\nb{} 1\n": "was collected before",
		} {
			code, answer := w.ask("PUT", backup, text)
			require.Equal(t, 400, code, text)
			require.Contains(t, answer, "err-barograph-bad-push: ")
			require.Contains(t, answer, why)
		}
		require.Equal(t, `{__name__="a", instance="db1", job="backup"} 0:1`, w.show(`"a"`, `"b"`))
		require.Contains(t, w.show(`"push_failure_time_seconds"`), fmt.Sprintf(" 1:%g", float64(w.begin.Unix()+1)), "pushes that can't be parsed don't count")
		require.Contains(t, w.show(`"push_time_seconds"`), fmt.Sprintf(" 1:%g", float64(w.begin.Unix())), "the time of the last accepted push")
		w.after(15 * time.Second)
		require.Contains(t, w.show(`"a"`), ":1 ")

		code, answer := w.ask("POST", "/metrics/job/a/b", "a 1\n")
		require.Equal(t, 400, code)
		require.Contains(t, answer, `err-barograph-bad-push-path: the URL names no group of pushed series: the label "b" has no value`)
	})
}

// Series that the storage rejects are reported, and the rest is stored.
func TestSeriesThatAreRefused(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		w.refuses = "b"
		code, answer := w.ask("PUT", backup, "a 1\nb 1\n")
		require.Equal(t, 400, code)
		require.Contains(t, answer, "err-barograph-too-many-series")
		require.Contains(t, w.show(), `"a"`)
	})
}

func TestLimits(t *testing.T) {
	inWorld(t, Settings{MaxGroups: 2, MaxSeries: 3}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", "/metrics/job/1", "a 1\nb 1\nc 1\n"), "the times of pushes don't count")
		code, answer := w.ask("POST", "/metrics/job/1", "d 1\n")
		require.Equal(t, 400, code)
		require.Contains(t, answer, "err-barograph-push-group-too-large")
		require.Contains(t, answer, "the limit is 3")
		require.Equal(t, 200, w.push("POST", "/metrics/job/1", "c 2\n"))
		require.Equal(t, 200, w.push("PUT", "/metrics/job/2", "a 1\n"))
		code, answer = w.ask("PUT", "/metrics/job/3", "a 1\n")
		require.Equal(t, 400, code)
		require.Contains(t, answer, "err-barograph-too-many-push-groups")
		require.Contains(t, answer, "barograph.push.max_groups is 2")
		require.Equal(t, 202, w.push("DELETE", "/metrics/job/1", ""))
		require.Equal(t, 200, w.push("PUT", "/metrics/job/3", "a 1\n"))
	})
	inWorld(t, Settings{MaxBytes: 200}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", "/metrics/job/1", "a 1\nb 1\nc 1\n"))
		code, answer := w.ask("PUT", "/metrics/job/2", "a 1\n"+strings.Repeat("b", 10)+" 1\nc 1\nd 1\ne 1\nf 1\ng 1\nh 1\ni 1\nj 1\nk 1\nl 1\n")
		require.Equal(t, 400, code)
		require.Contains(t, answer, "barograph.push.max_bytes is 200")
		require.Empty(t, w.show(`job="2"`))
		require.Len(t, w.lists(), 1)
		require.Equal(t, 200, w.push("PUT", "/metrics/job/1", "a 2\nb 1\nc 1\n"), "pushes of known series are still accepted")
	})
}

func TestSettingsAreChecked(t *testing.T) {
	for want, s := range map[string]Settings{
		"interval must be at least 1s":         {Interval: time.Millisecond},
		"max_groups must not be negative":      {MaxGroups: -1},
		"ttl of job \"a\" must be more than 0": {TTLs: []TTL{{Job: "a"}}},
		"ttl: job \"(\":":                      {TTLs: []TTL{{Job: "(", After: time.Second}}},
	} {
		s.EnsureDefaults()
		require.ErrorContains(t, s.Validate(), want)
	}
}

// target reads a job with one target.
func target(t *testing.T, text string) *job.Target {
	var section yaml.Node
	require.NoError(t, yaml.Unmarshal([]byte(text), &section))
	jobs, err := job.Parse(section.Content[0], nil, "", job.Defaults{})
	require.NoError(t, err)
	targets := targetsOf(jobs[0])
	require.Len(t, targets, 1)
	return targets[0]
}

// Series are stored with the labels that the job gives them, including those that were pushed before the job was known.
func TestAJobThatScrapesThePort(t *testing.T) {
	const theirs = "[{job_name: pushed, honor_labels: false, static_configs: [{targets: ['localhost:9091'], labels: {env: prod}}], " +
		"metric_relabel_configs: [{action: drop, source_labels: [__name__], regex: push_.*}, {action: labeldrop, regex: x}]}]"
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", backup, "a{x=\"1\"} 1\n"))
		w.after(time.Second)
		w.See(target(t, theirs))
		w.after(12 * time.Second)
		require.Equal(t, strings.TrimSpace(`
{__name__="a", env="prod", exported_instance="db1", exported_job="backup", instance="localhost:9091", job="pushed"} 2.2:1
{__name__="a", instance="db1", job="backup", x="1"} 0:1 2.2:x`), w.show(`"a"`))
		require.Equal(t, 200, w.push("PUT", backup, "a{x=\"1\"} 2\n"))
		w.restart()
		text, err := w.Part(w.t.Context(), TextListing)
		require.NoError(t, err)
		require.Contains(t, string(text), `exported_job="backup"`, "the original labels are known only with the job")
		w.See(target(t, theirs))
		w.after(20 * time.Second)
		require.NotContains(t, w.show(`env="prod"`), ":x")
		require.Equal(t, 200, w.push("PUT", backup, "a{x=\"1\"} 3\n"))
		text, err = w.Part(w.t.Context(), TextListing)
		require.NoError(t, err)
		require.Contains(t, string(text), `a{instance="db1",job="backup",x="1"} 3 `)
		require.Equal(t, 1, strings.Count(w.show(`"a"`), `env="prod"`))
	})
}

// Once nodes agree on the owners of groups, each repeats its own groups, including repeats that were missed until then.
func TestGroupsThatMove(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		mine, agreed := true, true
		w.stop()
		w.options.Mine = func(uint64) (bool, bool) {
			w.mu.Lock()
			defer w.mu.Unlock()
			return mine, agreed
		}
		set := func(m, a bool) {
			w.mu.Lock()
			defer w.mu.Unlock()
			mine, agreed = m, a
		}
		w.start()
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		set(true, false)
		w.after(25 * time.Second)
		require.Equal(t, `{__name__="a", instance="db1", job="backup"} 0:1`, w.show(`"a"`))
		set(false, true)
		w.after(5 * time.Second)
		require.Zero(t, w.metric("groups"))
		require.Len(t, w.lists(), 1, "the list stays for the group's new owner")
		w.samples[`{__name__="a", instance="db1", job="backup"}`][w.begin.UnixMilli()+26000] = 2 // The other node accepts a push.
		set(true, true)
		w.after(22 * time.Second)
		require.Equal(t, `{__name__="a", instance="db1", job="backup"} 0:1 26:2 42.137:2`, w.show(`"a"`))
	})
}
