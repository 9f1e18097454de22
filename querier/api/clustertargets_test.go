package api

import (
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
)

// Every node lists each invalid or dropped target once, also if only other nodes have discovered it.
func TestInactiveTargetsOfACluster(t *testing.T) {
	invalid := InactiveTarget{DiscoveredLabels: labels.FromStrings("__address__", "http://a"), ScrapePool: "pods", Error: "not HOST:PORT"}
	dropped := InactiveTarget{DiscoveredLabels: labels.FromStrings("__address__", "b:1"), ScrapePool: "pods", DroppedInPool: 7}
	static := InactiveTarget{DiscoveredLabels: labels.FromStrings("__address__", "c:1"), ScrapePool: "static", DroppedInPool: 1}
	everything := []InactiveTarget{invalid, dropped, static}

	cluster := peerstest.New(&placement.Placement{Nodes: peerstest.Members(3)})
	var nodes []*ClusterTargets
	for _, discovered := range [][]InactiveTarget{{static}, everything, everything} {
		nodes = append(nodes, NewClusterTargets(cluster.Add(), LocalTargets{Inactive: func(withDropped bool) []InactiveTarget {
			return slices.DeleteFunc(slices.Clone(discovered), func(t InactiveTarget) bool { return t.Error == "" && !withDropped })
		}}))
	}
	list := func(node *ClusterTargets, withDropped bool) []InactiveTarget {
		targets, err := node.Inactive(t.Context(), withDropped)
		require.NoError(t, err)
		return targets
	}
	for _, node := range nodes {
		require.ElementsMatch(t, everything, list(node, true))
		require.Equal(t, []InactiveTarget{invalid}, list(node, false))
	}
	require.Equal(t, map[string]int{"pods": 7, "static": 1}, new(Targets).countDropped(list(nodes[0], true)))

	cluster.SetVersion(protocol.Release080)
	require.Equal(t, []InactiveTarget{static}, list(nodes[0], true), "other nodes are asked before the upgrade is finalized")
}
