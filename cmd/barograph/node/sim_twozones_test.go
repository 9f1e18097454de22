package node

import (
	"fmt"
	"testing"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestFaultsInTwoZones is TestSimulation with all nodes in two zones, where fewer replicas than a quorum may have everything.
func TestFaultsInTwoZones(t *testing.T) {
	testenv.NoRace(t)
	if *simSeed != 0 {
		bubble.Test(t, func(t *testing.T) {
			m := newSimulation(t, *simSeed)
			for i, n := range m.nodes {
				n.cfg.Cluster.Zone = fmt.Sprint("z", i%2)
			}
			m.run()
		})
		return
	}
	simulate(t, "TestFaultsInTwoZones", 4, simLimit) // These have a cluster of each size and replication factor that the first eight have.
}
