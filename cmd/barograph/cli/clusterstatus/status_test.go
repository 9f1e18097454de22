package clusterstatus

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
)

func someStatus(now time.Time) cluster.Status {
	return cluster.Status{
		Cluster: "prod", Region: "eu", ClusterID: "r", Self: "id-b", Leader: "id-a", Epoch: 42, Shards: 256, ReplicationFactor: 3,
		Nodes: []cluster.NodeStatus{
			{ID: "id-a", Name: "a", Zone: "z1", Address: "10.0.0.1:11014", Software: "0.2.0", Health: "alive", Since: now.Add(-time.Hour), State: "active", Voter: true, Replicas: 170},
			{ID: "id-b", Name: "b", Zone: "z2", Address: "10.0.0.2:11014", Software: "0.2.0", Health: "alive", Since: now.Add(-time.Minute), State: "active", Voter: true, Replicas: 171, Filling: 2},
			{ID: "id-c", Name: "c\x1b[2J", Zone: "z3", Address: "10.0.0.3:11014", Software: "0.1.0", Health: "dead", Since: now.Add(-90 * time.Second), State: "active"},
		},
	}
}

func TestPrintStatus(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	s := someStatus(now)
	s.Moving, s.Thin, s.Unwritable = 2, 170, 3
	var b bytes.Buffer
	wrong := []problems.Problem{{Severity: "critical", Since: now.Add(-90 * time.Second), Text: "c\x1b is dead.", Mend: "Have it forgotten:", Command: "barograph cluster remove c"}}
	require.NoError(t, Print(&b, &s, wrong, now))
	require.Equal(t, `cluster prod, region eu, epoch 42: 256 shards, replication factor 3

NODE      ZONE  ADDRESS         HEALTH  FOR     STATE   RAFT      SHARDS  COPYING  VERSION  ID
a         z1    10.0.0.1:11014  alive   1h0m0s  active  leader    170     0        0.2.0    id-a
b *       z2    10.0.0.2:11014  alive   1m0s    active  voter     171     2        0.2.0    id-b
c\x1b[2J  z3    10.0.0.3:11014  dead    1m30s   active  follower  0       0        0.1.0    id-c

b  [#############################.]   98%  has 169 of 171 shards; 0 waiting, 2 being copied

2 shard moves are in progress, 0 are waiting

CRITICAL, for 1m30s: c\x1b is dead.
    Have it forgotten:
    $ barograph cluster remove c
`, b.String())

	for _, edit := range []func(*cluster.Status){
		func(s *cluster.Status) { s.Nodes[1].Incompatible = true },
		func(s *cluster.Status) { s.Nodes[1].BringsSamples = true },
		func(s *cluster.Status) { s.Nodes[1].Gaps = make([]cluster.GapStatus, 1) },
		func(s *cluster.Status) { s.ClusterID, s.Waits = "", "waiting for c" },
		func(s *cluster.Status) { s.Leader = "" },
		func(s *cluster.Status) { s.Thin = 1 },
		func(s *cluster.Status) { s.Waiting = 1 },
	} {
		s := someStatus(now)
		b.Reset()
		require.NoError(t, Print(&b, &s, nil, now))
		require.True(t, strings.HasSuffix(b.String(), "\n\nAll shards are complete.\n"), b.String())
		edit(&s)
		b.Reset()
		require.NoError(t, Print(&b, &s, nil, now))
		require.NotContains(t, b.String(), "whole")
	}

	s = someStatus(now)
	b.Reset()
	require.NoError(t, Print(&b, &s, []problems.Problem{{ID: "shards-thin", Text: "Some shards have fewer than 3 replicas."}}, now))
	require.NotContains(t, b.String(), "whole", "the text does not contradict a problem from some seconds ago")
}

func TestPrintGaps(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	s := someStatus(now)
	s.Nodes[1].Filling = 0
	s.Nodes[0].Gaps = []cluster.GapStatus{{To: &now}, {From: &now}}
	s.Nodes[2].Gaps = make([]cluster.GapStatus, 7)
	var out bytes.Buffer
	require.NoError(t, Print(&out, &s, nil, now))
	_, after, _ := strings.Cut(out.String(), "id-c\n")
	all := "c\\x1b[2J may lack samples from the beginning to now\n"
	require.Equal(t, `
a may lack samples from the beginning to 2026-01-02T03:04:05Z
`+strings.Repeat(all, 5)+`c\x1b[2J may lack samples in 2 more time ranges
This is expected while a node is down, and does not mean that samples are lost. Queries for these times read other replicas.
`, after)
}

func TestPrintMoves(t *testing.T) {
	s := &cluster.Status{
		Moving: 40, Waiting: 100,
		Nodes: []cluster.NodeStatus{
			{Name: "n1", Replicas: 140, Leaving: 140},
			{
				Name: "n2", Replicas: 60, Filling: 40, Waiting: 60,
				Copy: &cluster.Filling{Shards: 32, DaysDone: 15, DaysLeft: 15, Bytes: 3 << 30},
			},
		},
	}
	var out bytes.Buffer
	require.NoError(t, printMoves(&out, s))
	require.Equal(t, `
n1                                          140 shards to move away
n2  [##########....................]   33%  has 20 of 120 shards; 60 waiting, 40 being copied (15 of 30 days; 3GiB received)
`, out.String())
	out.Reset()
	s.Nodes[1].Copy.Bytes = 0
	require.NoError(t, printMoves(&out, s))
	require.NotContains(t, out.String(), "0B")
	out.Reset()
	require.NoError(t, printMoves(&out, &cluster.Status{Nodes: s.Nodes[:0]}))
	require.Empty(t, out.String())
}

func TestRemovedNodeIsNotShownAsDead(t *testing.T) {
	var out bytes.Buffer
	s := &cluster.Status{Cluster: "prod", Nodes: []cluster.NodeStatus{{ID: "id-1", Name: "n1", Health: "dead", State: "outside"}}}
	require.NoError(t, Print(&out, s, nil, time.Now()))
	require.Regexp(t, `n1 +gone +- +outside +- `, out.String())
}

func TestNeverHeardOf(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	s := someStatus(now)
	s.Nodes = []cluster.NodeStatus{{ID: "id-d", Name: "d", Health: "unknown", State: "active"}}
	var b bytes.Buffer
	require.NoError(t, Print(&b, &s, nil, now))
	require.Regexp(t, `d +unknown +- +active`, b.String())
}
