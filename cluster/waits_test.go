package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
)

func TestWaiting(t *testing.T) {
	join := []string{"a:11015", "b:11015"}
	refused := []gossip.Unreached{{Address: "10.0.0.1:11015", Reason: "connection refused"}, {Address: "b", Reason: "no such host"}}
	for _, tc := range []struct {
		w    waiting
		want string
	}{
		{waiting{expect: 3}, "waiting for 2 more nodes (--cluster.bootstrap-expect=3). This node does not search for others: it has no --cluster.join. " +
			"Set it to the gossip addresses of all initial nodes, on each of them"},
		{waiting{expect: 3, join: join, unreached: refused}, "waiting for another node: none answers at the addresses of --cluster.join " +
			"(10.0.0.1:11015: connection refused; b: no such host). They must be gossip addresses of other nodes (--cluster.gossip-address, port 11015 by default), which must have the same --cluster.name"},
		{waiting{join: join}, "waiting for another node: none answers at the addresses of --cluster.join (a:11015; b:11015). " +
			"They must be gossip addresses of other nodes (--cluster.gossip-address, port 11015 by default), which must have the same --cluster.name"},
		{waiting{join: join, expect: 3, members: []member{alive(2)}}, "waiting for 1 more of the 3 nodes of --cluster.bootstrap-expect; it sees n2. " +
			"Start them all at once: none becomes ready before. A Kubernetes StatefulSet requires podManagementPolicy: Parallel"},
		{waiting{join: join, expect: 3, members: []member{alive(2), alive(3)}}, "waiting to form the cluster with n2, n3"},
		{waiting{join: join, members: []member{alive(2), dead(3, epochOne)}}, "waiting for a cluster to join: none of the nodes it sees is in one (n2). " +
			"Start the initial nodes with --cluster.bootstrap-expect set to their number"},
		{waiting{join: join, members: []member{of(clusterA, alive(2))}}, "waiting for the leader to add this node to the cluster; it sees n2. If this takes more than a few seconds, check that they can connect to its --cluster.rpc-address, and run barograph cluster status against one of them"},
		{waiting{join: join, clusterID: clusterA, members: []member{of(clusterA, alive(2))}}, "waiting to be added again: the cluster removed this node while it was down"},
		{waiting{join: join, members: []member{of(clusterA, alive(2)), bringing(1)}}, "this node has samples from before it joined a cluster; " +
			"to keep them it is not added. Move its data directory away, restart it, and then run barograph import with that directory. " + packageSteps},
		{waiting{join: join, expect: 2, members: []member{bringing(2), bringing(1)}}, "no cluster can form, because several nodes already have samples. " +
			"Move their data directories away, restart them, and then run barograph import with all these directories. The nodes are n1, n2, of which one may keep its directory. " + packageSteps},
	} {
		tc.w.self = node(1).ID
		tc.w.members = append([]member{alive(1)}, tc.w.members...)
		if len(tc.w.members) > 2 && tc.w.members[2].brings {
			tc.w.members = tc.w.members[1:]
		}
		require.Equal(t, tc.want, tc.w.String())
	}
	many := make([]gossip.Unreached, 7)
	require.Contains(t, waiting{join: join, unreached: many, members: []member{alive(1)}, self: placement.NodeID{15: 1}}.String(), "; 2 more)")
}

func TestElsewhere(t *testing.T) {
	at := func(region string, m member) member {
		m.region = region
		return m
	}
	members := []member{at("eu", alive(1)), at("us", alive(3)), at("us", alive(2)), at("us", dead(4, epochOne)), alive(5)}
	require.Equal(t, []string{"n2 (us)", "n3 (us)"}, elsewhere("eu", members))
	require.Empty(t, elsewhere("eu", members[:1]))
}
