package standby

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// A standby region stores old days in 256 parts, whatever its number of shards is.
func TestPartsOn(t *testing.T) {
	nodes := []placement.Node{{ID: placement.NodeID{1}, Weight: 1}, {ID: placement.NodeID{2}, Weight: 1}, {ID: placement.NodeID{3}, Weight: 1}}
	for _, bits := range []uint8{4, 8, 10} {
		p, err := placement.BootstrapGrouped(bits, 1, nodes)
		require.NoError(t, err)
		for _, n := range nodes {
			parts := partsOn(p, n.ID)
			require.Less(t, parts.Len(), 100)
			for s := range p.Shards {
				first, last := series.Shard(s).Fingerprints(bits)
				require.True(t, !p.Holds(series.Shard(s), n.ID) || parts.Shards().Has(first) && parts.Shards().Has(last))
			}
		}
	}
}
