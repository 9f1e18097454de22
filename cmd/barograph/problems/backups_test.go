package problems

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/stretchr/testify/require"
)

func TestBackupLate(t *testing.T) {
	reg, state := NewRegistry(prometheus.NewRegistry()), &nodeState{phase: Serving, metrics: &metricHistory{}}
	at := now
	// after lets time pass, and returns the list of a cluster whose nodes all have the same metrics.
	after := func(d time.Duration) string {
		at = at.Add(d)
		require.NoError(t, state.metrics.read(at, reg.watched))
		k := three()
		for i := range k.Status.Nodes {
			k.Status.Nodes[i].Conditions = conditionsOf(at, state)
		}
		return text(List(k))
	}
	require.Empty(t, after(0), "backups are not configured")

	gauge := func(name string) prometheus.Gauge {
		return promauto.With(reg).NewGauge(prometheus.GaugeOpts{Name: "barograph_backup_" + name + "_seconds"})
	}
	age, last, interval, backlog := gauge("age"), gauge("last_complete_timestamp"), gauge("interval"), gauge("backlog")
	interval.Set(300)
	backlog.Set(30 * 86400)
	require.Empty(t, after(0))
	age.Set(900)
	require.Empty(t, after(15*time.Minute))
	age.Set(960)
	require.Contains(t, after(time.Minute), "warning | backup-late |  | No backup has been completed yet")

	backlog.Set(20 * 86400)
	require.Contains(t, after(time.Minute), "info | backup-late |  | The first backup is still in progress, with about 20 days of samples left to copy. |")
	require.Contains(t, after(14*time.Minute), "info | backup-late")
	backlog.Add(300)
	require.Contains(t, after(time.Minute), "warning | backup-late", "the backlog has stopped shrinking")
	backlog.Set(10)
	require.Contains(t, after(time.Minute), "warning | backup-late", "all is copied, but no round completes")

	last.Set(float64(now.Unix()))
	backlog.Set(86400)
	state.backupError = "write s3://backups/prod/" + strings.Repeat("0123456789abcdef", 10) + ": the secret access key is wrong"
	list := after(time.Minute)
	require.Contains(t, list, "warning | backup-late |  | The last complete backup is from 2026-01-02 03:04:05 UTC. A restore could lack later samples. "+
		"The last error was: write s3://backups/prod/0123456789abcd…: the secret access key is wrong. |")
	require.Equal(t, 1, strings.Count(list, "\n"))

	interval.Set(1)
	age.Set(300)
	require.Empty(t, after(time.Minute), "short intervals allow for five minutes")
	age.Set(301)
	require.NotEmpty(t, after(time.Second))
}

// The error of the leader, which runs the backups, is preferred, and dead nodes are ignored.
func TestBackupLateCause(t *testing.T) {
	k := three()
	k.Status.Leader = "id-2"
	for i := range k.Status.Nodes {
		k.Status.Nodes[i].Conditions = []Condition{{ID: backupLate, Text: "error of " + k.Status.Nodes[i].Name}}
	}
	require.Contains(t, text(List(k)), "error of n2.")
	k.Status.Nodes[1].Health = "dead"
	require.Contains(t, text(List(k)), "error of n1.")
}

// Each problem is listed once, although all nodes report it.
func TestBackupProblems(t *testing.T) {
	for name, want := range map[string]string{
		"forked":                     `^critical \| backup-forked .* --resolve-fork`,
		"vanished":                   `^critical \| backup-vanished .* --start-over`,
		"unshared_nodes":             `^warning \| backup-not-shared .* 1 of the nodes`,
		"loss_end_timestamp_seconds": `^warning \| backup-samples-lost .* between 1970-01-01 00:00:00 UTC and 1970-01-01 00:00:01 UTC `,
	} {
		reg, state := NewRegistry(prometheus.NewRegistry()), &nodeState{phase: Serving, metrics: &metricHistory{}}
		promauto.With(reg).NewGauge(prometheus.GaugeOpts{Name: "barograph_backup_" + name}).Set(1)
		require.NoError(t, state.metrics.read(now, reg.watched))
		k := three()
		for i := range k.Status.Nodes {
			k.Status.Nodes[i].Conditions = conditionsOf(now, state)
		}
		require.Len(t, List(k), 1, name)
		require.Regexp(t, want, text(List(k)))
	}
}
