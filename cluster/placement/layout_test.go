//go:build !race

package placement

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// regrouping returns a cluster of twelve nodes that has finished some moves of regrouping, and has started more.
func regrouping(t testing.TB) *Placement {
	p := must(found(t, 6, 3, fleet(12, 3)).StartForwarding().Regroup()).Next(2)
	for _, m := range p.Moves() {
		p = must(p.Filled(m.To, m.Shard))
	}
	p = p.Next(2)
	require.NotEmpty(t, p.Moves())
	return p
}

func TestRegroup(t *testing.T) {
	old := found(t, 6, 3, fleet(12, 3))
	_, err := old.Regroup()
	require.ErrorIs(t, err, ErrNotUpgraded)
	upgraded := old.StartForwarding()
	require.Same(t, upgraded, upgraded.Next(4), "an upgrade moves nothing")
	_, err = upgraded.Pause()
	require.ErrorIs(t, err, ErrNotRegrouping)

	p := must(upgraded.Regroup())
	require.Same(t, p, must(p.Regroup()))
	require.Equal(t, 12, p.TargetPairs())
	require.Greater(t, p.SharingPairs(), 40)
	copies := len(p.Copies())
	p, moves := settle(t, p)
	require.Equal(t, copies, moves)
	checkGrouped(t, p)
	_, err = p.Pause()
	require.ErrorIs(t, err, ErrNotRegrouping)
}

func TestGroupIfFree(t *testing.T) {
	for _, c := range []struct {
		nodes, zones int
		free         bool
	}{{1, 1, true}, {3, 3, true}, {4, 1, true}, {6, 3, false}, {12, 1, false}} {
		old := found(t, 8, 3, fleet(c.nodes, c.zones))
		require.Same(t, old, old.GroupIfFree(), "some nodes are not upgraded")
		p := old.StartForwarding().GroupIfFree()
		require.Equal(t, c.free, p.Layout == Grouped, "%d nodes", c.nodes)
		require.Empty(t, p.Copies())
	}
}

// A paused cluster moves nothing by itself, but restores replicas, drains nodes, and takes new ones.
func TestPause(t *testing.T) {
	paused, moves := settle(t, must(regrouping(t).Pause()))
	require.Zero(t, moves)
	require.Same(t, paused, must(paused.Pause()))
	require.Same(t, paused, paused.GroupIfFree())
	for name, p := range map[string]*Placement{
		"join": must(paused.Join(fleet(13, 3)[12])), "drain": must(paused.Drain(id(4))), "lose": must(paused.Lose(id(4))),
	} {
		p, _ = settle(t, p)
		checkSpread(t, p)
		require.Equal(t, Paused, p.Layout, name)
	}
	resumed, _ := settle(t, must(paused.Regroup()))
	require.Equal(t, 12, resumed.SharingPairs())

	for _, leave := range []func(*Placement, NodeID) (*Placement, error){(*Placement).Drain, (*Placement).Lose} {
		p, _ := settle(t, must(must(leave(regrouping(t), id(4))).Next(2).Pause()))
		held, _ := p.Holding(id(4))
		require.Zero(t, held, "the node was leaving when regrouping was paused")
	}
}

// After a loss, no replica moves between active nodes until all shards have three replicas again.
func TestRestoreBeforeRegroup(t *testing.T) {
	p, _ := settle(t, must(must(BootstrapGrouped(8, 3, fleet(12, 3))).Join(fleet(13, 3)[12])))
	p = must(p.Lose(id(3)))
	regrouped := 0
	for p = p.Next(4); len(p.Moves()) > 0; p = p.Next(4) {
		lost, _ := p.Holding(id(3))
		moves := p.Moves()
		require.False(t, lost > 0 && slices.ContainsFunc(moves, p.optional), "%v", p)
		if p.optional(moves[0]) {
			regrouped++
		}
		p = must(p.Filled(moves[0].To, moves[0].Shard))
	}
	require.Positive(t, regrouped)
	require.Equal(t, 12, p.SharingPairs())
}

// Replicas that can't be restored do not hold up the moves of other shards.
func TestUnrestorableShards(t *testing.T) {
	p := must(must(BootstrapGrouped(6, 1, fleet(3, 1))).Lose(id(0)))
	for _, n := range fleet(6, 1)[3:] {
		p = must(p.Join(n))
	}
	require.True(t, slices.ContainsFunc(p.Next(64).Moves(), p.optional))
}

// The invariants of TestRandomLife also hold while a cluster is upgraded, regrouped and paused.
func TestRandomLayouts(t *testing.T) {
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 5))
		all := randomFleet(12, rng.IntN(5), rng)
		for i := range all {
			all[i].Weight = 1 + rng.Uint32N(4)
		}
		p := found(t, 5, 1+rng.IntN(4), all[:1+rng.IntN(8)]).StartForwarding()
		for range 100 {
			next := randomStep(t, p, all, rng)
			switch rng.IntN(20) {
			case 0, 1:
				next = must(p.Regroup())
			case 2:
				if paused, err := p.Pause(); err == nil {
					next = paused
				}
			}
			checkStep(t, p, next)
			require.Equal(t, next, must(Decode(next.Append(nil))), "seed %d", seed)
			p = next
		}
		for _, n := range p.Nodes {
			p = must(p.Join(n))
		}
		p, _ = settle(t, must(p.Regroup()))
		checkGrouped(t, p)
	}
}

func TestGoldenStoredTarget(t *testing.T) {
	fixture := golden.Fixture(t, "testdata/v2/regrouping.bin", regrouping(t).Append(nil))
	p := must(Decode(fixture))
	require.Equal(t, fixture, p.Append(nil))
	require.Equal(t, 12, p.TargetPairs())
	for n := range fixture {
		_, err := Decode(fixture[:n])
		require.Error(t, err, "%d bytes", n)
	}
	for want, ids := range map[string][]NodeID{
		"has 2 replicas": {id(0), id(1)}, "out of order": {id(0), id(1), id(1)},
	} {
		bad := *p
		bad.target = append([][]NodeID{ids}, p.target[1:]...)
		_, err := Decode(bad.Append(nil))
		require.ErrorContains(t, err, want)
	}
}

// BenchmarkRetarget computes the target of 200 nodes with 4096 shards.
func BenchmarkRetarget(b *testing.B) {
	nodes := fleet(200, 3)
	scattered := found(b, 12, 3, nodes).StartForwarding()
	for name, p := range map[string]*Placement{
		"join":    must(must(BootstrapGrouped(12, 3, nodes[:199])).Join(nodes[199])),
		"regroup": must(scattered.Regroup()),
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				p.step().retarget()
			}
		})
	}
}
