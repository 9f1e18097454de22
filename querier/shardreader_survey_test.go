package querier

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/series"
)

func TestSurveyAcrossChangesOfMembership(t *testing.T) {
	// Each letter is a node. There is one shard.
	for _, c := range []struct {
		name                                string
		before, nodes, replicas, responding string
		// complete and writesComplete are those of the two views. copies says that the times of moves are reported.
		complete, writesComplete, copies bool
	}{
		{name: "moved to new nodes", before: "abc", nodes: "abcde", replicas: "cde", responding: "abcde", complete: true, writesComplete: true},
		{name: "one node replaced", before: "abc", nodes: "bcd", replicas: "bcd", responding: "bcd", complete: true, writesComplete: true},
		{name: "new node silent", before: "abc", nodes: "abcd", replicas: "bcd", responding: "abc", complete: true, writesComplete: true},
		{name: "a quorum drained and removed", before: "abc", nodes: "cde", replicas: "cde", responding: "cde", complete: true, copies: true},
		{name: "only replica drained and stopped", before: "ab", nodes: "ab", replicas: "b", responding: "b", complete: true, writesComplete: true, copies: true},
		{name: "another cluster", before: "xyz", nodes: "abc", replicas: "abc", responding: "abc"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := &placement.Placement{Factor: len(c.replicas), Shards: make([][]placement.Replica, 1)}
			s := survey{placement: p, before: map[placement.NodeID]changes.Stamp{}}
			journal := changes.NewJournal(true)
			for _, n := range []byte(c.before) {
				s.before[placement.NodeID{n}] = journal.History(changes.Stamp{}).Now
			}
			for _, n := range []byte(c.nodes) {
				p.Nodes = append(p.Nodes, placement.Node{ID: placement.NodeID{n}})
			}
			for _, n := range []byte(c.replicas) {
				p.Shards[0] = append(p.Shards[0], placement.Replica{Node: placement.NodeID{n}})
			}
			s.shards, s.wanted = replicasOf(p, nil)

			journal.Begin(&changes.Entry{Cause: changes.Copied, Spans: []series.Span{{Mint: 1, Maxt: 2}}})
			responses := map[placement.NodeID]changes.History{}
			for _, n := range []byte(c.responding) {
				responses[placement.NodeID{n}] = journal.History(s.stampOf(placement.NodeID{n}))
			}
			require.Equal(t, c.writesComplete, s.result(responses).Complete)

			s.seesCopies = true
			got := s.result(responses)
			require.Equal(t, c.complete, got.Complete)
			require.Equal(t, c.copies, len(got.Spans) > 0)
			require.False(t, got.Restarted)
			require.Len(t, got.Stamps, len(c.nodes))
		})
	}
}
