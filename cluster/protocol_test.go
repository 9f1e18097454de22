package cluster

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/upgrade"
)

func TestAllSupport(t *testing.T) {
	id := func(n byte) placement.NodeID { return placement.NodeID{15: n} }
	nodes := []placement.Node{{ID: id(1)}, {ID: id(2)}}
	servers := []consensus.Server{{ID: id(1)}, {ID: id(3)}}
	members := func(change func(map[placement.NodeID]gossip.Member)) map[placement.NodeID]gossip.Member {
		all := map[placement.NodeID]gossip.Member{
			id(1): {Protocol: 3}, id(2): {Protocol: 4, State: gossip.Dead}, id(3): {Protocol: 3, State: gossip.Left},
			id(4): {Protocol: 2, State: gossip.Left}, // The node was removed.
		}
		change(all)
		return all
	}
	for name, c := range map[string]struct {
		change func(map[placement.NodeID]gossip.Member)
		want   bool
	}{
		"all do":                         {func(map[placement.NodeID]gossip.Member) {}, true},
		"a node that is away does not":   {func(m map[placement.NodeID]gossip.Member) { m[id(2)] = gossip.Member{Protocol: 2, State: gossip.Dead} }, false},
		"a node has not been heard of":   {func(m map[placement.NodeID]gossip.Member) { delete(m, id(2)) }, false},
		"a server has not been heard of": {func(m map[placement.NodeID]gossip.Member) { delete(m, id(3)) }, false},
		"one that joins does not":        {func(m map[placement.NodeID]gossip.Member) { m[id(5)] = gossip.Member{Protocol: 2} }, false},
	} {
		older := slices.ContainsFunc(releases(nodes, servers, members(c.change)), func(n upgrade.Node) bool { return n.Protocol < 3 })
		require.Equal(t, c.want, !older, name)
	}
}
