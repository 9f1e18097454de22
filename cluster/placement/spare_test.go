package placement

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

func TestSpareReplicaStaysBesideAnUnsoundOne(t *testing.T) {
	const perNode, shard = 32, series.Shard(0)
	nodes := []Node{{ID: NodeID{1}, Name: "a", Weight: 1}, {ID: NodeID{2}, Name: "b", Weight: 1}, {ID: NodeID{3}, Name: "c", Weight: 1}}
	p, err := BootstrapGrouped(2, 3, nodes)
	require.NoError(t, err)
	p, err = p.SetFactor(2)
	require.NoError(t, err)

	remaining := p.Target()[shard][:1]
	spare := without(p.wholeIDs(shard, NodeID{}), p.Target()[shard])
	for name, tc := range map[string]struct {
		down, lacking []NodeID
		stays         bool
	}{
		"all are sound":             {},
		"a remaining one is down":   {down: remaining, stays: true},
		"a remaining one has a gap": {lacking: remaining, stays: true},
		"the spare one has a gap":   {lacking: spare},
		"the spare one is down too": {down: spare, lacking: remaining},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, tc.stays, p.NextWithGaps(perNode, tc.down, tc.lacking).Holds(shard, spare[0]))
		})
	}
}
