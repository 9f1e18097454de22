package share

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
)

const zonalKeys = 100

// zonalCluster returns ready nodes with one job. Node i has the ID i+1 and is in zones[i].
func zonalCluster(zones ...string) Cluster {
	c := Cluster{States: map[placement.NodeID]NodeState{}}
	for i, zone := range zones {
		state := NodeState{Zonal: true}
		state.Describe(jobsOf("F"))
		c.Nodes = append(c.Nodes, Node{ID: id(i + 1), Zone: zone})
		c.States[id(i+1)] = state
	}
	return c
}

// scrapersOf returns the indexes of the nodes that scrape a target.
func scrapersOf(c Cluster, zone string, key uint64) (indexes []int) {
	now := time.Unix(0, 0)
	for i, n := range c.Nodes {
		if NewTargets(n.ID).With(jobsOf("F"), c, now).hasInZone("0", zone, key, now) {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

func TestTargetsStayInTheirZone(t *testing.T) {
	notReady := NodeState{Zonal: true}
	notReady.Describe(jobsOf("S"))

	for name, c := range map[string]struct {
		zone   string
		states map[int]NodeState
		want   []int
	}{
		"two nodes share":       {zone: "a", want: []int{0, 1}},
		"one node takes all":    {zone: "b", want: []int{2}},
		"no zone":               {zone: "", want: []int{0, 1, 2, 3}},
		"a zone without nodes":  {zone: "c", want: []int{0, 1, 2, 3}},
		"one of two is unfit":   {zone: "a", states: map[int]NodeState{0: {Zonal: true}}, want: []int{1}},
		"its node is not ready": {zone: "b", states: map[int]NodeState{2: notReady}, want: []int{0, 1, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := zonalCluster("a", "a", "b", "")
			for i, state := range c.states {
				cluster.States[id(i+1)] = state
			}

			var owners []int
			for key := range uint64(zonalKeys) {
				scrapers := scrapersOf(cluster, c.zone, key)
				require.Len(t, scrapers, 1)
				owners = append(owners, scrapers[0])
			}
			slices.Sort(owners)
			require.Equal(t, c.want, slices.Compact(owners))
		})
	}
}

func TestHandoverToAReturningZone(t *testing.T) {
	now := time.Unix(0, 0)
	targets := NewTargets(id(1)).With(jobsOf("F"), zonalCluster("a"), now)
	now = now.Add(time.Minute)
	targets = targets.With(jobsOf("F"), zonalCluster("a", "b"), now)

	for key := range uint64(zonalKeys) {
		require.True(t, targets.hasInZone("0", "b", key, now.Add(Keep-1)))
		require.False(t, targets.hasInZone("0", "b", key, now.Add(Keep)))
	}
}
