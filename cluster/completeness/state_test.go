package completeness

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

var (
	replica, writer, deadWriter = placement.NodeID{1}, placement.NodeID{2}, placement.NodeID{3}

	open   = placement.Gap{Node: replica, Mint: 100, Maxt: math.MaxInt64}
	closed = placement.Gap{Node: replica, Mint: 100, Maxt: 200}
	loss   = placement.Loss{Shards: &series.ShardSet{Bits: 2}, Before: 300}
)

func published(g placement.Gap, by placement.NodeID) Gap {
	return Published(g, by, func(id placement.NodeID) bool { return id != deadWriter })
}

// collected returns the state of a node with one source that has the closed gap.
func collected(source func(*Sources) *func() []placement.Gap) State {
	none := func() []placement.Gap { return nil }
	sources := Sources{
		Horizons:   func() ([]placement.Gap, placement.Loss) { return nil, placement.Loss{} },
		Unverified: none, Unconfirmed: none, UnconfirmedPeers: none, Own: none, Relayed: none, Undeleted: none,
	}
	*source(&sources) = func() []placement.Gap { return []placement.Gap{closed} }
	return NewState(sources.Collect())
}

func withHorizons(expired []placement.Gap, lost placement.Loss) State {
	none := func() []placement.Gap { return nil }
	return NewState(Sources{
		Horizons:   func() ([]placement.Gap, placement.Loss) { return expired, lost },
		Unverified: none, Unconfirmed: none, UnconfirmedPeers: none, Own: none, Relayed: none, Undeleted: none,
	}.Collect())
}

func TestTableHasEveryCell(t *testing.T) {
	for decision := range decisionCount {
		for cause := range causeCount {
			require.NotZero(t, table[decision][cause], "decision %d has no cell for cause %d", decision, cause)
		}
	}
}

func TestWhichDecisionsAGapAffects(t *testing.T) {
	of := func(g Gap) State { return NewState([]Gap{g}) }
	for name, tc := range map[string]struct {
		state State
		want  []Decision
	}{
		"hints":                {of(published(open, writer)), []Decision{Query, Drop, StopNext, Serve, Settle, FinishMove, Vouch, Snapshot, Shrink}},
		"hints on a dead node": {of(published(open, deadWriter)), []Decision{Query, Drop, StopNext, Settle, Vouch, Snapshot, Shrink}},
		"discarded hints":      {of(published(closed, deadWriter)), []Decision{Query, Drop, StopNext, Settle, FinishMove, Vouch, Repair, Snapshot, Shrink}},
		"missed heartbeats":    {of(published(open, replica)), []Decision{Query, Drop, StopNext, Settle, Snapshot, Shrink}},
		"pending repair":       {of(published(closed, replica)), []Decision{Query, Drop, StopNext, Settle, Vouch, Snapshot, Shrink}},

		"own gap":             {collected(func(s *Sources) *func() []placement.Gap { return &s.Own }), []Decision{Query}},
		"relayed gap":         {collected(func(s *Sources) *func() []placement.Gap { return &s.Relayed }), []Decision{Query}},
		"unverified volume":   {collected(func(s *Sources) *func() []placement.Gap { return &s.Unverified }), []Decision{Query, Snapshot}},
		"unconfirmed history": {collected(func(s *Sources) *func() []placement.Gap { return &s.Unconfirmed }), []Decision{Query, Drop, Snapshot, Shrink}},
		"unconfirmed peer":    {collected(func(s *Sources) *func() []placement.Gap { return &s.UnconfirmedPeers }), []Decision{Query, Drop, Snapshot, Shrink}},
		"pending deletion":    {collected(func(s *Sources) *func() []placement.Gap { return &s.Undeleted }), []Decision{Query}},
		"horizon":             {withHorizons([]placement.Gap{closed}, placement.Loss{}), []Decision{Query}},
		"recorded loss":       {withHorizons(nil, loss), []Decision{Query, Drop}},
		"nothing":             {withHorizons(nil, placement.Loss{}), nil},
	} {
		t.Run(name, func(t *testing.T) {
			var affected []Decision
			for decision := range decisionCount {
				counts := tc.state.Lacks(decision, replica) || tc.state.Loss(decision) == loss
				require.Equal(t, !counts, tc.state.Complete(decision))
				require.False(t, tc.state.Lacks(decision, writer))
				if counts {
					affected = append(affected, decision)
				}
			}
			require.Equal(t, tc.want, affected)
		})
	}
}

func TestNodesAreNamedOnce(t *testing.T) {
	state := NewState([]Gap{published(closed, writer), published(closed, writer), published(closed, deadWriter)})
	require.Equal(t, []placement.NodeID{writer, deadWriter}, state.Reporters(Repair, replica))
	require.Equal(t, []placement.NodeID{replica}, state.Lacking(Vouch, series.Span{Mint: closed.Maxt, Maxt: closed.Maxt + 1}))
	require.Empty(t, state.Lacking(Vouch, series.Span{Mint: closed.Maxt + 1, Maxt: math.MaxInt64}))
}

func TestPlannerGetsTheLossApart(t *testing.T) {
	state := withHorizons([]placement.Gap{closed}, loss)
	require.Equal(t, []placement.Gap{closed}, state.Gaps(Query))
	require.Equal(t, loss, state.Loss(Query))
}
