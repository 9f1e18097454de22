package cluster

import (
	"encoding/json"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
)

func TestGapsOfStatus(t *testing.T) {
	a, b := &NodeStatus{}, &NodeStatus{}
	told := func(of int, mint, maxt int64) PublishedGap {
		return PublishedGap{Node: node(of).ID, Mint: mint, Maxt: maxt, By: node(2).ID}
	}
	addGaps([]PublishedGap{
		told(2, math.MinInt64, 1000), told(1, 9000, math.MaxInt64), told(1, 1000, 3000), told(3, 1000, 3000), told(1, 2000, 4000),
	}, map[placement.NodeID]*NodeStatus{node(1).ID: a, node(2).ID: b})
	text, err := json.Marshal([][]GapStatus{a.Gaps, b.Gaps})
	require.NoError(t, err)
	require.JSONEq(t, `[
		[{"from": "1970-01-01T00:00:01Z", "to": "1970-01-01T00:00:04Z"}, {"from": "1970-01-01T00:00:09Z", "to": null}],
		[{"from": null, "to": "1970-01-01T00:00:01Z"}]
	]`, string(text))
}

// without reports for each node of a placement whether it is alive, which all are except for dead.
func without(p *placement.Placement, dead []int) []bool {
	alive := make([]bool, len(p.Nodes))
	for i, n := range p.Nodes {
		alive[i] = !slices.ContainsFunc(dead, func(d int) bool { return node(d).ID == n.ID })
	}
	return alive
}

// A node or zone is needed if some shard could not be written, or read, without it.
func TestNeeds(t *testing.T) {
	in := func(zone string, i int) placement.Node {
		n := node(i)
		n.Zone = zone
		return n
	}
	for name, tc := range map[string]struct {
		nodes  []placement.Node
		dead   []int
		needed [][]int // nodes needed to write, nodes needed to read
		zones  []ZoneStatus
	}{
		"three in one zone":            {nodes: []placement.Node{in("", 1), in("", 2), in("", 3)}, needed: [][]int{nil, nil}},
		"one of them dead":             {nodes: []placement.Node{in("", 1), in("", 2), in("", 3)}, dead: []int{1}, needed: [][]int{{2, 3}, {2, 3}}},
		"two of them dead: it is lost": {nodes: []placement.Node{in("", 1), in("", 2), in("", 3)}, dead: []int{1, 2}, needed: [][]int{nil, nil}},
		"one alone":                    {nodes: []placement.Node{in("", 1)}, needed: [][]int{{1}, {1}}},
		"two, and both must write":     {nodes: []placement.Node{in("", 1), in("", 2)}, needed: [][]int{{1, 2}, nil}},
		"three zones": {
			nodes: []placement.Node{in("a", 1), in("b", 2), in("c", 3)}, needed: [][]int{nil, nil},
			zones: []ZoneStatus{{Name: "a"}, {Name: "b"}, {Name: "c"}},
		},
		"two zones": {
			nodes: []placement.Node{in("a", 1), in("a", 2), in("b", 3)}, needed: [][]int{{3}, nil},
			zones: []ZoneStatus{{"a", Needs{true, true}}, {"b", Needs{true, false}}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := placement.Bootstrap(4, 3, tc.nodes)
			require.NoError(t, err)
			o := newOutlook(p, without(p, tc.dead))
			needed := make([][]int, 2)
			for i := range tc.nodes {
				if n := o.nodes[node(i+1).ID]; n.NeededToWrite {
					needed[0] = append(needed[0], i+1)
				}
				if n := o.nodes[node(i+1).ID]; n.NeededToRead {
					needed[1] = append(needed[1], i+1)
				}
			}
			require.Equal(t, tc.needed, needed)
			require.Equal(t, tc.zones, o.zones)
		})
	}
}
