package cluster_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// A node that is older than the cluster's version is shown, but not added, and turns no feature off.
func TestOlderNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		n := f.start(1)
		f.eventually(10*time.Second, "all nodes support the protocol", func() bool { return f.agreed(1) && n.AllSupport(rpc.Supported.Highest) })
		require.False(t, n.AllSupport(rpc.Supported.Highest+1))
		host := f.net.Host("host2")
		pool, err := gossip.New(gossip.Options{
			Cluster: "test", Node: nodeID(2), Name: "older", Software: "0.0.1", Protocol: 2, LowestProtocol: 2, RPCAddr: ":11014",
			Listen: host.IP().String() + ":11015", Network: host, Logger: slog.New(slog.DiscardHandler),
			Join: []string{f.net.Host("host1").IP().String() + ":11015"},
		})
		require.NoError(t, err)
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- pool.Run(ctx) }()
		f.eventually(20*time.Second, "the older node is seen", func() bool { return len(n.Status().Nodes) == 2 })
		require.True(t, n.AllSupport(rpc.Supported.Highest))
		require.NoError(t, n.PublishHealth(cluster.NodeHealth{Web: "http://n1", Disk: cluster.Disk{Free: 1, Total: 2}}))
		s := n.Status()
		require.Equal(t, "http://n1", s.Nodes[0].Web)
		older := s.Nodes[1]
		require.Equal(t, "older", older.Name)
		require.True(t, older.Incompatible)
		require.NotZero(t, older.Started)
		require.Empty(t, older.Web)
		require.Nil(t, older.Disk)
		require.Nil(t, older.Memory)
		require.Nil(t, older.Repair)
		f.eventually(10*time.Second, "its clock is known all the same", func() bool { return n.Status().Nodes[1].Clock != nil })
		stop()
		require.NoError(t, <-ended)
	})
}
