package problems

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup"
	"github.com/barograph-db/barograph/cluster/backup/archive"
)

// listOfAll returns the list of a cluster whose nodes all have the same conditions.
func listOfAll(conditions []Condition) []Problem {
	k := three()
	for i := range k.Status.Nodes {
		k.Status.Nodes[i].Conditions = conditions
	}
	return List(k)
}

func TestBackupLate(t *testing.T) {
	const day = 24 * time.Hour
	n, at := newFakeNode(t), now
	after := func(d time.Duration) string {
		at = at.Add(d)
		return text(listOfAll(n.conditions(at)))
	}
	require.Empty(t, after(0), "backups are not configured")

	h := &n.backup.health
	h.Interval = 300 * time.Second
	h.Backlog = 30 * day
	require.Empty(t, after(0))
	h.Age = 900 * time.Second
	require.Empty(t, after(15*time.Minute))
	h.Age = 960 * time.Second
	require.Contains(t, after(time.Minute), "warning | backup-late |  | No backup has been completed yet")

	h.Backlog = 20 * day
	require.Contains(t, after(time.Minute), "info | backup-late |  | The first backup is still in progress, with about 20 days of samples left to copy. |")
	require.Contains(t, after(14*time.Minute), "info | backup-late")
	h.Backlog += 300 * time.Second
	require.Contains(t, after(time.Minute), "warning | backup-late", "the backlog has stopped shrinking")
	h.Backlog = 10 * time.Second
	require.Contains(t, after(time.Minute), "warning | backup-late", "all is copied, but no round completes")

	h.CompleteAt = now.UnixMilli()
	h.Backlog = day
	n.backup.lastError = "write s3://backups/prod/" + strings.Repeat("0123456789abcdef", 10) + ": the secret access key is wrong"
	list := after(time.Minute)
	require.Contains(t, list, "warning | backup-late |  | The last complete backup is from 2026-01-02 03:04:05 UTC. A restore could lack later samples. "+
		"The last error was: write s3://backups/prod/0123456789abcd…: the secret access key is wrong. |")
	require.Equal(t, 1, strings.Count(list, "\n"))

	h.Interval = time.Second
	h.Age = 300 * time.Second
	require.Empty(t, after(time.Minute), "short intervals allow for five minutes")
	h.Age = 301 * time.Second
	require.NotEmpty(t, after(time.Second))
}

// The error of the leader, which runs the backups, is preferred, and dead nodes are ignored.
func TestBackupLateCause(t *testing.T) {
	k := three()
	k.Status.Leader = "id-2"
	for i := range k.Status.Nodes {
		k.Status.Nodes[i].Conditions = []Condition{{ID: backupLate.id, Text: "error of " + k.Status.Nodes[i].Name}}
	}
	require.Contains(t, text(List(k)), "error of n2.")
	k.Status.Nodes[1].Health = "dead"
	require.Contains(t, text(List(k)), "error of n1.")
}

// Each problem is listed once, although all nodes report it.
func TestBackupProblems(t *testing.T) {
	for want, health := range map[string]backup.Health{
		`^critical \| backup-forked .* --resolve-fork`:                                                    {Forked: true},
		`^critical \| backup-vanished .* --start-over`:                                                    {Vanished: true},
		`^warning \| backup-not-shared .* 1 of the nodes`:                                                 {Unshared: 1},
		`^warning \| backup-samples-lost .* between 1970-01-01 00:00:00 UTC and 1970-01-01 00:00:01 UTC `: {Loss: &archive.Range{Maxt: 1000}},
	} {
		n := newFakeNode(t)
		n.backup.health = health
		list := listOfAll(n.conditions(now))
		require.Len(t, list, 1, want)
		require.Regexp(t, want, text(list))
	}
}
