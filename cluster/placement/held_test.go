//go:build !race

package placement

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

// holders are the nodes that have an acknowledged sample.
type holders []NodeID

// some returns a random set of replicas whose acknowledgements suffice: a quorum of the complete replicas, and of those
// that will be complete after the copy.
func some(p *Placement, s series.Shard, rng *rand.Rand) holders {
	whole, filling := p.Replicas(s)
	all := p.wholeIDs(s, NodeID{})
	if filling != nil {
		all = append(all, filling.Node)
	}
	rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	count := func(of []NodeID) (n int) {
		for _, id := range of {
			if (filling == nil || id != filling.Node) && slices.Contains(all, id) {
				n++
			}
		}
		return n
	}
	for n := 1; ; n++ {
		h := all[:n]
		if count(h) < QuorumOf(len(whole)) {
			continue
		}
		if filling != nil {
			after := append(p.wholeIDs(s, filling.For), filling.Node)
			if len(after)-len(without(after, h)) < QuorumOf(len(after)) {
				continue
			}
		}
		return slices.Clone(h)
	}
}

// After any sequence of steps, at least as many replicas have each sample as the placement reports. The planner relies
// on that.
func TestHeld(t *testing.T) {
	short := 0
	for seed := range uint64(60) {
		rng := rand.New(rand.NewPCG(seed, 2))
		all := fleet(8, 1)
		p := found(t, 2, 1+rng.IntN(4), all[:1+rng.IntN(5)])
		samples := make([][]holders, len(p.Shards))
		for range 200 {
			for s := range samples {
				if samples[s] = append(samples[s], some(p, series.Shard(s), rng)); len(samples[s]) > 20 {
					samples[s] = slices.Delete(samples[s], 0, 1+rng.IntN(19))
				}
			}
			next := randomStep(t, p, all, rng)
			for s := range samples {
				shard := series.Shard(s)
				after := next.wholeIDs(shard, NodeID{})
				came := without(after, p.wholeIDs(shard, NodeID{}))
				samples[s] = slices.DeleteFunc(samples[s], func(h holders) bool {
					return len(without(h, after)) == len(h) && len(came) == 0 // Too many replicas were lost.
				})
				for i, h := range samples[s] {
					if len(came) > 0 { // The replica has copied all samples.
						samples[s][i] = append(h, came...)
					}
				}
				for _, h := range samples[s] {
					held := len(after) - len(without(after, h))
					require.GreaterOrEqual(t, held, next.Held(shard), "seed %d, shard %d\n%v", seed, s, next)
				}
			}
			if short += len(next.Short); rng.IntN(20) == 0 {
				for s := range samples {
					samples[s] = nil // No replica lacks samples.
				}
				next = next.Sound()
			}
			p = next
		}
	}
	require.Positive(t, short)
}

func TestRelyOn(t *testing.T) {
	require.Equal(t, 4, found(t, 2, 1, fleet(1, 1)).RelyOn(id(0)))
	p := found(t, 2, 3, fleet(3, 1))
	require.Zero(t, p.RelyOn(id(1)))
	p, err := p.Remove(id(0), false)
	require.NoError(t, err)
	require.Equal(t, 4, p.RelyOn(id(1)), "it may have acknowledged samples together with the removed node")
	require.Zero(t, p.RelyOn(id(3)), "it has no replica")
	require.Zero(t, p.Sound().RelyOn(id(1)))
}

// The fence excludes writers with a placement from before a replica started to fill, or from before the copy was
// cancelled. It does not exclude those from before the replica was complete.
func TestFence(t *testing.T) {
	p := found(t, 2, 2, fleet(2, 1))
	require.Zero(t, p.Fence)
	p, err := p.Join(fleet(3, 1)[2])
	require.NoError(t, err)
	require.Zero(t, p.Fence)
	begun := p.Next(4)
	require.Equal(t, begun.Epoch, begun.Fence)
	m := begun.Moves()[0]
	whole, err := begun.Filled(m.To, m.Shard)
	require.NoError(t, err)
	require.Equal(t, begun.Fence, whole.Fence)
	gone, err := whole.Remove(id(0), false)
	require.NoError(t, err)
	require.Equal(t, gone.Epoch, gone.Fence)
}

// Copies to a node that is down are cancelled where writes would need it for a quorum.
func TestDown(t *testing.T) {
	p := found(t, 2, 3, fleet(1, 1))
	p, err := p.Join(fleet(2, 1)[1])
	require.NoError(t, err)
	require.Same(t, p, p.Next(4, id(1)), "no copy starts to a node that is down")
	p = p.Next(4)
	require.Len(t, p.Moves(), 4)
	p = p.Next(4, id(1))
	require.Empty(t, p.Moves())

	p = found(t, 2, 3, fleet(3, 1))
	p, err = p.Join(fleet(4, 1)[3])
	require.NoError(t, err)
	p = p.Next(4)
	require.NotEmpty(t, p.Moves())
	require.Same(t, p, p.Next(4, id(3)), "the others are a quorum without it")
	m := p.Moves()[0]
	other := without(p.wholeIDs(m.Shard, NodeID{}), []NodeID{m.For})[0]
	_, filling := p.Next(4, id(3), other).Replicas(m.Shard)
	require.Nil(t, filling, "one of the others is down, too, so the copy is cancelled")
}
