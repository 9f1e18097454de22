package cluster_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestCleanedIgnoresEntriesOfEarlierReleases(t *testing.T) {
	for version, entries := range map[uint8]int{protocol.Release050: 0, protocol.Release060: 1} {
		bubble.Test(t, func(t *testing.T) {
			f := newFleet(t)
			f.edit = func(o *cluster.Options) { o.Protocol, o.BootstrapExpect = version, 1 }
			n := f.start(1)
			f.eventually(time.Minute, "the node has a placement", func() bool { return n.Placement() != nil })

			require.NoError(t, n.PublishCleaned(0))
			require.Len(t, n.Cleaned(), entries)
		})
	}
}
