package share

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func id(n int) placement.NodeID {
	return placement.NodeID{0: byte(n * 37), 14: byte(n >> 8), 15: byte(n)}
}

func nodesOf(weights ...uint32) (nodes []Node) {
	for i, w := range weights {
		nodes = append(nodes, Node{ID: id(i + 1), Weight: w})
	}
	return nodes
}

// The function must never change: nodes of two versions share work during an upgrade.
func TestOwnerIsStable(t *testing.T) {
	var b strings.Builder
	for _, weights := range [][]uint32{{1, 1, 1}, {1, 2, 4}, {0, 1 << 20, 3, 7, 7}} {
		fmt.Fprintln(&b, weights)
		for i := range uint64(24) {
			key := i * 0x9e3779b97f4a7c15
			owner, ok := Owner(key, nodesOf(weights...))
			require.True(t, ok)
			fmt.Fprintf(&b, "%016x %s\n", key, owner)
		}
	}
	fmt.Fprintln(&b, "rank")
	for _, n := range byRank(nodesOf(1, 2, 3, 1, 1)) {
		fmt.Fprintln(&b, n.ID)
	}
	want, err := os.ReadFile("testdata/v1/owners.txt")
	require.NoError(t, err)
	require.Equal(t, string(want), b.String())
}

func TestNoNodes(t *testing.T) {
	_, ok := Owner(1, nil)
	require.False(t, ok)
	s := New(id(1))
	require.False(t, s.Has(1, time.Now()))
	require.False(t, s.Agreed(time.Now().Add(time.Hour)))
}

func TestDistance(t *testing.T) {
	testenv.NoRace(t)
	const unit = 1 << fraction
	for _, h := range []uint64{0, 1, 2, 3, 1 << 20, 1<<63 - 1, 1 << 63, 1<<63 + 1, math.MaxUint64 - 1, math.MaxUint64} {
		want := 64 - math.Log2(float64(max(1, h)))
		require.InDelta(t, want*unit, float64(distance(h)), 2, "%x", h)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for range 100_000 {
		a := rng.Uint64() >> rng.IntN(64)
		b := a + rng.Uint64()>>(1+rng.IntN(63))
		if b >= a {
			require.LessOrEqual(t, distance(b), distance(a), "%x and %x", a, b)
		}
	}
}

// Each node has keys according to its weight. A new node takes keys and moves none between others, and likewise for a
// removed node.
func TestOwnersMoveLittle(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	const keys = 50_000
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		weights := make([]uint32, 2+rng.IntN(8))
		sum := 0.0
		for i := range weights {
			if weights[i] = 1; seed%2 == 1 {
				weights[i] = 1 + rng.Uint32N(8)
			}
			sum += float64(weights[i])
		}
		nodes := nodesOf(weights...)
		rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
		fewer, last := nodes[:len(nodes)-1], nodes[len(nodes)-1]
		count := map[placement.NodeID]int{}
		for range keys {
			key := rng.Uint64()
			with, _ := Owner(key, nodes)
			without, _ := Owner(key, fewer)
			count[with]++
			require.True(t, with == last.ID || with == without)
		}
		for _, n := range nodes {
			want := keys * float64(n.Weight) / sum
			require.InDelta(t, want, count[n.ID], 6*math.Sqrt(want), "seed %d, weights %v", seed, weights)
		}
	}
}

func TestScrapers(t *testing.T) {
	testenv.NoRace(t)
	nodes := nodesOf(1, 1, 1, 1, 1)
	ready := map[placement.NodeID]bool{}
	for _, n := range nodes {
		ready[n.ID] = true
	}
	isReady := func(id placement.NodeID) bool { return ready[id] }
	discover, scrape := Scrapers(nodes, 0, isReady)
	require.Equal(t, nodes, discover)
	require.Equal(t, nodes, scrape)
	rank := byRank(nodes)
	discover, scrape = Scrapers(nodes, 2, isReady)
	require.Equal(t, rank[:2], discover)
	require.Equal(t, rank[:2], scrape)

	// Another node replaces one that is not ready until it is.
	ready[rank[0].ID] = false
	discover, scrape = Scrapers(nodes, 2, isReady)
	require.Equal(t, rank[:3], discover)
	require.Equal(t, rank[1:3], scrape)
	clear(ready)
	discover, scrape = Scrapers(nodes, 2, isReady)
	require.Equal(t, rank, discover)
	require.Empty(t, scrape)
}

// Pushed groups are repeated once all nodes agree on their owners.
func TestAgreed(t *testing.T) {
	now := time.UnixMilli(1e12)
	two, three := nodesOf(1, 1), nodesOf(1, 1, 1)
	s := New(id(1)).With(two, now)
	require.False(t, s.Agreed(now.Add(Pause-1)))
	require.True(t, s.Agreed(now.Add(Pause)))
	require.Same(t, s, s.With([]Node{two[1], two[0]}, now.Add(time.Hour)))
	later := now.Add(time.Minute)
	s = s.With(three, later)
	require.False(t, s.Agreed(later.Add(Pause-1)))
	require.True(t, s.Agreed(later.Add(Pause)))
	s = s.Doubted(later.Add(time.Minute))
	require.False(t, s.Agreed(later.Add(time.Minute+Pause-1)))
	require.True(t, s.Agreed(later.Add(time.Minute+Pause)))
	require.False(t, s.With(nil, now.Add(time.Hour)).Agreed(now.Add(2*time.Hour)))
}
