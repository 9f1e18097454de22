package main

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	placementBits = 8 // the default of 256 shards
	// smallestPlacement and largestPlacement are the sizes for which figures are reported.
	smallestPlacement, largestPlacement = 9, 100
	// movesUpTo is the size up to which moved replicas are counted.
	movesUpTo = 48
)

// placementStats describes the placements of a cluster that grows and shrinks. The slices are indexed by the number of
// nodes, and have the worse figure of the two directions.
type placementStats struct {
	fatalPairs []float64 // share of all pairs of nodes whose loss stops writes to some shard
	fullest    []float64 // replicas of the fullest node, divided by the mean
	moved      int       // replicas moved while the cluster grows to movesUpTo nodes
	minMoved   float64   // the same if each new node received exactly its share, and nothing else moved
}

// resize grows a cluster from three nodes to the given size and shrinks it again, one node at a time. The sizes of the
// zones never differ by more than one node.
func resize(seed uint64, largest int) (*placementStats, error) {
	rng := rand.New(rand.NewPCG(seed, 0))
	nodes := make([]placement.Node, largest)
	for i := range nodes {
		nodes[i] = placement.Node{Name: "n" + strconv.Itoa(i+1), Zone: zoneOf(i, scaleZones), Weight: 1, State: placement.Active}
		for k := range nodes[i].ID {
			nodes[i].ID[k] = byte(rng.Uint32())
		}
	}
	f := &placementStats{fatalPairs: make([]float64, largest+1), fullest: make([]float64, largest+1)}
	p, err := placement.BootstrapGrouped(placementBits, scaleReplicas, nodes[:scaleZones])
	if err != nil {
		return nil, err
	}
	for i := scaleZones; i < largest; i++ {
		if p, err = p.Join(nodes[i]); err != nil {
			return nil, err
		}
		var moved int
		if p, moved, err = finishMoves(p); err != nil {
			return nil, err
		}
		if i < movesUpTo {
			inZone := i/scaleZones + 1
			f.moved, f.minMoved = f.moved+moved, f.minMoved+float64(len(p.Shards))/float64(inZone)
		}
		f.observe(p)
	}
	for len(p.Nodes) > smallestPlacement {
		zone := zoneOf(len(p.Nodes)-1, scaleZones) // No zone has more nodes.
		candidates := slices.DeleteFunc(slices.Clone(p.Nodes), func(n placement.Node) bool { return n.Zone != zone })
		if p, err = decommission(p, candidates[rng.IntN(len(candidates))].ID); err != nil {
			return nil, err
		}
		f.observe(p)
	}
	return f, nil
}

// decommission drains a node and removes it.
func decommission(p *placement.Placement, id placement.NodeID) (_ *placement.Placement, err error) {
	if p, err = p.Drain(id); err != nil {
		return nil, err
	}
	if p, _, err = finishMoves(p); err != nil {
		return nil, err
	}
	if p, err = p.Remove(id, false); err != nil {
		return nil, err
	}
	p, _, err = finishMoves(p)
	return p, err
}

// finishMoves starts and completes moves until none are left, and counts them.
func finishMoves(p *placement.Placement) (_ *placement.Placement, moved int, err error) {
	const maxSteps = 1000
	for range maxSteps {
		next := p.Next(len(p.Shards))
		if next == p {
			return p, moved, nil
		}
		p = next
		shards := map[placement.NodeID][]series.Shard{}
		for _, m := range p.Moves() {
			shards[m.To] = append(shards[m.To], m.Shard)
			moved++
		}
		for _, n := range next.Nodes {
			if len(shards[n.ID]) == 0 {
				continue
			}
			if p, err = p.Filled(n.ID, shards[n.ID]...); err != nil {
				return nil, 0, err
			}
		}
	}
	return nil, 0, errors.New("the moves do not end")
}

func (f *placementStats) observe(p *placement.Placement) {
	fatal, held, total := map[[2]placement.NodeID]bool{}, map[placement.NodeID]int{}, 0
	fullest := 0
	for s := range p.Shards {
		replicas, _ := p.Replicas(series.Shard(s)) // sorted by ID
		for i, a := range replicas {
			held[a.Node]++
			total, fullest = total+1, max(fullest, held[a.Node])
			for _, b := range replicas[i+1:] {
				if !p.CanAcknowledge(series.Shard(s), func(id placement.NodeID) bool { return id != a.Node && id != b.Node }) {
					fatal[[2]placement.NodeID{a.Node, b.Node}] = true
				}
			}
		}
	}
	n := len(p.Nodes)
	f.fatalPairs[n] = max(f.fatalPairs[n], float64(len(fatal))/float64(n*(n-1)/2))
	f.fullest[n] = max(f.fullest[n], float64(fullest*n)/float64(total))
}

func (f *placementStats) print(out io.Writer) {
	fmt.Fprintf(out, "| placement of %d shards, the worse of growing and shrinking | |\n| --- | ---: |\n", 1<<placementBits)
	for _, sizes := range [][2]int{{23, 26}, {47, 50}} {
		fmt.Fprintf(out, "| pairs of nodes whose loss stops writes, %d to %d nodes | %.1f %% |\n",
			sizes[0], sizes[1], 100*slices.Max(f.fatalPairs[sizes[0]:sizes[1]+1]))
	}
	fmt.Fprintf(out, "| the fullest node beside the mean, %d to %d nodes | %.2f × |\n",
		smallestPlacement, len(f.fullest)-1, slices.Max(f.fullest[smallestPlacement:]))
	fmt.Fprintf(out, "| replicas moved while growing from %d to %d nodes, and beside the minimum | %d (%.2f ×) |\n",
		scaleZones, movesUpTo, f.moved, float64(f.moved)/f.minMoved)
}
