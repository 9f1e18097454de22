package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
)

// scattered returns the placement of a cluster of an earlier release, with three zones.
func scattered(t *testing.T, nodes int) *placement.Placement {
	var all []placement.Node
	for i := range nodes {
		all = append(all, placement.Node{ID: placement.NodeID{byte(i + 1)}, Name: fmt.Sprint("n", i), Zone: fmt.Sprint(i % 3), Weight: 1})
	}
	p, err := placement.Bootstrap(8, 3, all)
	require.NoError(t, err)
	return p
}

func TestPlanRegroup(t *testing.T) {
	p := scattered(t, 6)
	_, err := planRegroup(p, nil)
	require.ErrorIs(t, err, placement.ErrNotUpgraded)

	// Each node has 128 replicas. Nodes that have published nothing do not lower the estimate.
	plan, err := planRegroup(p.StartForwarding(), map[placement.NodeID]NodeHealth{
		{1}: {DataBytes: 128 * 900}, {2}: {DataBytes: 128 * 1100},
	})
	require.NoError(t, err)
	require.Equal(t, "scattered", plan.Layout)
	require.Equal(t, []int{12, 6}, []int{plan.SharingPairs, plan.GroupedPairs})
	require.Positive(t, plan.Replicas)
	require.EqualValues(t, plan.Replicas*1000, plan.Bytes)
	for _, n := range plan.Nodes {
		require.EqualValues(t, n.Replicas*1000, n.Bytes)
		plan.Replicas -= n.Replicas
	}
	require.Zero(t, plan.Replicas)
}

func TestRegroupIsRecommended(t *testing.T) {
	recommended := func(p *placement.Placement) bool {
		var s Status
		newOutlook(p, make([]bool, len(p.Nodes))).shards(&s)
		return s.RegroupRecommended
	}
	p := scattered(t, 6)
	require.False(t, recommended(p), "some nodes are not upgraded")
	require.True(t, recommended(p.StartForwarding()))
	require.False(t, recommended(scattered(t, 3).StartForwarding()), "it would change nothing")
	p, err := p.StartForwarding().Regroup()
	require.NoError(t, err)
	require.False(t, recommended(p), "it has started")
}

// The leader switches the layout by itself only if that moves nothing.
func TestLeaderGroupsIfFree(t *testing.T) {
	want := wanted{hold: time.Minute, moves: 32}
	s, ok := decide(time.Now(), scattered(t, 3).StartForwarding(), placement.NodeID{9}, nil, want)
	require.True(t, ok)
	require.Equal(t, placement.Grouped, s.next.Layout)
	_, ok = decide(time.Now(), scattered(t, 6).StartForwarding(), placement.NodeID{9}, nil, want)
	require.False(t, ok)
}
