//go:build !race

package placement

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

// must returns the result of a step that can't fail.
func must(p *Placement, err error) *Placement {
	if err != nil {
		panic(err)
	}
	return p
}

// randomFleet is fleet with random IDs, so that their order says nothing about zones or age.
func randomFleet(nodes, zones int, rng *rand.Rand) []Node {
	all := fleet(nodes, max(zones, 1))
	for i := range all {
		all[i].ID[1], all[i].ID[2] = byte(rng.Uint32()), byte(rng.Uint32())
		if zones == 0 {
			all[i].Zone = ""
		}
	}
	return all
}

// jump returns the placement after all moves, and their number. It is a quick settle.
func jump(p *Placement) (*Placement, int) {
	next := p.step()
	for s, ids := range p.Target() {
		next.setShard(series.Shard(s), slices.Clone(ids), nil)
	}
	return next, len(p.Copies())
}

// fewestMoves returns how many moves it takes to give each node its share, whatever the replica sets become.
func fewestMoves(p *Placement) int {
	scattered := *p
	scattered.Layout, scattered.target = Scattered, nil
	return len(scattered.Copies())
}

// fatalShare returns the share of all pairs of nodes without which some shard can't acknowledge writes.
func fatalShare(p *Placement) float64 {
	fatal := map[[2]NodeID]bool{}
	for s, replicas := range p.Shards {
		for i, a := range replicas {
			for _, b := range replicas[:i] {
				if !p.CanAcknowledge(series.Shard(s), func(id NodeID) bool { return id != a.Node && id != b.Node }) {
					fatal[[2]NodeID{a.Node, b.Node}] = true
				}
			}
		}
	}
	return float64(len(fatal)) / float64(len(p.Nodes)*(len(p.Nodes)-1)/2)
}

// fullest returns the replicas of the fullest node as a multiple of the mean.
func fullest(p *Placement) float64 {
	b, most := newBoard(p), 0
	for _, shards := range b.on {
		most = max(most, len(shards))
	}
	return float64(most*len(b.ids)) / float64(len(p.Shards)*b.replicas)
}

// leave removes a random node from one of the largest zones, and returns the placement before its replicas have moved.
func leave(p *Placement, rng *rand.Rand) *Placement {
	b, most := newBoard(p), 0
	for _, z := range b.zones {
		most = max(most, len(z.nodes))
	}
	for {
		if n := rng.IntN(len(b.ids)); len(b.zones[b.zoneOf[n]].nodes) == most {
			return must(p.Remove(b.ids[n], true))
		}
	}
}

// With three replicas in three zones, few pairs of nodes stop writes, nodes are evenly full, and few replicas move,
// however the cluster has reached its size. The test logs the worst figures.
func TestThreeZones(t *testing.T) {
	worst := map[string]float64{}
	atMost := func(what string, got, limit float64, p *Placement) {
		worst[what] = max(worst[what], got)
		if got > limit {
			t.Errorf("%s: %.3f with %d nodes, want at most %v", what, got, len(p.Nodes), limit)
		}
	}
	check := func(p *Placement) {
		switch n := len(p.Nodes); {
		case n >= 23 && n <= 26:
			atMost("fatal pairs of 23 to 26 nodes", fatalShare(p), 0.20, p)
		case n >= 47 && n <= 50:
			atMost("fatal pairs of 47 to 50 nodes", fatalShare(p), 0.10, p)
		}
		if len(p.Nodes) >= 9 {
			atMost("fullest node", fullest(p), 1.25, p)
		}
		if len(p.Nodes)%3 == 0 {
			require.Equal(t, len(p.Nodes), p.SharingPairs(), "each node has two peers\n%v", p)
		}
	}
	for seed := range uint64(2) {
		rng := rand.New(rand.NewPCG(seed, 3))
		all := randomFleet(100, 3, rng)
		p, scattered := must(BootstrapGrouped(8, 3, all[:3])), found(t, 8, 3, all[:3])
		moved, movedScattered := 0, 0
		for _, n := range all[3:] {
			var moves int
			p, moves = jump(must(p.Join(n)))
			check(p)
			if len(p.Nodes) > 48 {
				continue
			}
			moved += moves
			scattered, moves = jump(must(scattered.Join(n)))
			movedScattered += moves
			regrouped, _ := jump(must(scattered.StartForwarding().Regroup()))
			check(regrouped)
		}
		atMost("moves from 3 to 48 nodes beside scattered", float64(moved)/float64(movedScattered), 2, p)
		for len(p.Nodes) > 9 {
			left := leave(p, rng)
			var moves int
			p, moves = jump(left)
			check(p)
			if len(p.Nodes) <= 50 { // In larger clusters a node has so few shards that rounding dominates.
				atMost("moves after a loss beside the fewest", float64(moves)/float64(fewestMoves(left)), 2.1, p)
			}
		}
	}
	for _, what := range slices.Sorted(maps.Keys(worst)) {
		t.Logf("%s: %.3f", what, worst[what])
	}
}

// A new cluster, and one that grows and shrinks at random, has all the properties of doc.go with any number of nodes,
// zones and replicas, and with weights.
func TestGroupedInvariants(t *testing.T) {
	shapes := map[string]func(rng *rand.Rand) []Node{
		"no zones":    func(rng *rand.Rand) []Node { return randomFleet(200, 0, rng) },
		"two zones":   func(rng *rand.Rand) []Node { return randomFleet(200, 2, rng) },
		"three zones": func(rng *rand.Rand) []Node { return randomFleet(200, 3, rng) },
		"unequal zones": func(rng *rand.Rand) []Node {
			all := randomFleet(200, 1, rng)
			for i := range all {
				all[i].Zone = []string{"a", "a", "a", "a", "b", "b", "b", "c", "c", "d"}[rng.IntN(10)]
			}
			return all
		},
		"weights": func(rng *rand.Rand) []Node {
			all := randomFleet(200, 3, rng)
			for i := range all {
				all[i].Weight = []uint32{1, 1, 2, 3, 10}[rng.IntN(5)]
			}
			return all
		},
	}
	for name, shape := range shapes {
		for _, factor := range []int{1, 2, 3, 5} {
			t.Run(fmt.Sprintf("%s/%d replicas", name, factor), func(t *testing.T) {
				t.Parallel()
				rng := rand.New(rand.NewPCG(uint64(factor), 4))
				all := shape(rng)
				for _, size := range []int{1, 2, 3, 4, 5, 6, 7 + rng.IntN(10), 17 + rng.IntN(30), 47 + rng.IntN(100), 199} {
					p := must(BootstrapGrouped(uint8(6+min(size/20, 3)), factor, all[:size]))
					checkGrouped(t, p)
					p = settleGrouped(t, must(p.Join(all[size])))
					gone := all[rng.IntN(size+1)].ID
					if factor == 1 || size < factor {
						p = must(p.Drain(gone))
					} else {
						p = must(p.Lose(gone))
					}
					settleGrouped(t, p)
				}
			})
		}
	}
}

// settleGrouped completes all moves, and checks every step and the result.
func settleGrouped(t *testing.T, p *Placement) *Placement {
	t.Helper()
	target, b := p.Target(), newBoard(p)
	for {
		next := p.Next(32)
		checkStep(t, p, next)
		if next == p {
			checkGrouped(t, p)
			return p
		}
		byNode := map[NodeID][]series.Shard{}
		for _, m := range next.Moves() {
			byNode[m.To] = append(byNode[m.To], m.Shard)
		}
		for _, id := range b.ids {
			if shards := byNode[id]; shards != nil {
				next = must(next.Filled(id, shards...))
			}
		}
		for s := range p.Shards {
			if shard := series.Shard(s); zoneCount(next, shard) < min(zoneCount(p, shard), len(b.zones)) {
				t.Fatalf("shard %d is in fewer zones than before:%s, then%s\n%v", s, p.line(shard), next.line(shard), next)
			}
		}
		p = must(Decode(next.Append(nil)))
		require.True(t, slices.EqualFunc(target, p.Target(), slices.Equal), "the target has changed during the moves")
	}
}

// zoneCount returns in how many zones a shard has complete replicas.
func zoneCount(p *Placement, s series.Shard) int {
	zones := map[string]bool{}
	for _, id := range p.wholeIDs(s, NodeID{}) {
		n, _ := p.Node(id)
		zones[n.Zone] = true
	}
	return len(zones)
}

// checkGrouped checks a placement whose moves have ended.
func checkGrouped(t *testing.T, p *Placement) {
	t.Helper()
	checkSpread(t, p)
	b := newBoard(p)
	require.LessOrEqual(t, len(b.replicaSets()), len(b.ids)+len(b.zones), "replica sets")
	again := p.step()
	again.retarget()
	require.True(t, again.onTarget(), "computing the target again moves replicas")
}
