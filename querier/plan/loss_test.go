//go:build !race

package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

func TestLossBesideADeadNode(t *testing.T) {
	missingWith := func(first, second placement.GapKind) []Missing {
		return Make(Query{Maxt: 1000}, NewView(Cluster{
			Placement: region(t, 3, 3, 2), Self: id(0), Alive: func(n placement.NodeID) bool { return n != id(2) },
			Gaps: []placement.Gap{{Node: id(0), Span: series.Always(), Kind: first}, {Node: id(1), Span: series.Always(), Kind: second}},
		})).Missing
	}

	missing := missingWith(placement.LostAcknowledged, placement.Missed)
	require.Len(t, missing, 1)
	require.Equal(t, coverage.OnDownNode, missing[0].Cause)
	require.Empty(t, Refused(coverage.Rule, missing))
	for _, waits := range []coverage.Policy{coverage.Move, coverage.Feed, coverage.Cache, coverage.Command} {
		require.Equal(t, missing, Refused(waits, missing))
	}

	require.NotEmpty(t, Refused(coverage.Rule, missingWith(placement.LostAcknowledged, placement.LostAcknowledged)), "no replica is intact")
	require.NotEmpty(t, Refused(coverage.Rule, missingWith(placement.Expired, placement.Missed)), "a whole time range is gone")
}
