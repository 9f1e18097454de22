//go:build !race

package quorum

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// acknowledges reports whether a write to a shard is done when only these nodes acknowledge it.
func acknowledges(p *placement.Placement, s series.Shard, some func(placement.NodeID) bool) bool {
	table := New(p)
	var write State
	write.Begin(table)
	write.Use(table.Group(s))
	for n := range p.Nodes {
		if some(p.Nodes[n].ID) {
			write.Ack(uint16(n))
		}
	}
	return write.Outcome() == Done
}

// someNodes returns a random set of a placement's nodes, as a function.
func someNodes(rng *rand.Rand, p *placement.Placement) func(placement.NodeID) bool {
	chosen := map[placement.NodeID]bool{}
	for _, n := range p.Nodes {
		chosen[n.ID] = rng.IntN(2) == 0
	}
	return func(id placement.NodeID) bool { return chosen[id] }
}

// The placement counts acknowledgements like a write does. If all replicas were once complete, a set of replicas suffices
// for reading if no write can be acknowledged without it.
func TestPlacementCountsAsWritesDo(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	fewer := 0
	for range 3000 {
		p := randomPlacement(rng)
		for s := range p.Shards {
			whole, filling := p.Replicas(series.Shard(s))
			if filling != nil {
				p.Shards[s] = whole
			}
		}
		s := series.Shard(rng.IntN(len(p.Shards)))
		some := someNodes(rng, p)
		others := func(id placement.NodeID) bool { return !some(id) }
		require.Equal(t, acknowledges(p, s, some), p.CanAcknowledge(s, some), "%s", p)
		require.Equal(t, !acknowledges(p, s, others), p.WithSpread().Suffice(s, some), "%s", p)
		if p.Suffice(s, some) {
			require.True(t, p.WithSpread().Suffice(s, some))
		} else if p.WithSpread().Suffice(s, some) {
			fewer++
		}
	}
	require.Greater(t, fewer, 20)
}

// life simulates a cluster, and tracks which nodes have each acknowledged sample.
type life struct {
	t       *testing.T
	rng     *rand.Rand
	all     []placement.Node
	p       *placement.Placement
	samples []acknowledged
}

// maxSamples is the number of samples that life tracks, the latest ones.
const maxSamples = 30

type acknowledged struct {
	shard series.Shard
	epoch uint64
	on    []placement.NodeID
}

// write acknowledges a sample with some of the replicas, if they are a quorum.
func (l *life) write() {
	s := series.Shard(l.rng.IntN(len(l.p.Shards)))
	some := someNodes(l.rng, l.p)
	if !acknowledges(l.p, s, some) {
		return
	}
	a := acknowledged{shard: s, epoch: l.p.Epoch}
	for _, r := range l.p.Shards[s] {
		if some(r.Node) {
			a.on = append(a.on, r.Node)
		}
	}
	l.samples = append(l.samples, a)
	if len(l.samples) > maxSamples {
		l.samples = l.samples[1:]
	}
}

// filled completes a filling replica: it has copied everything that was acknowledged before it began to fill.
func (l *life) filled() *placement.Placement {
	moves := l.p.Moves()
	if len(moves) == 0 {
		return l.p
	}
	m := moves[l.rng.IntN(len(moves))]
	_, filling := l.p.Replicas(m.Shard)
	for i := range l.samples {
		if a := &l.samples[i]; a.shard == m.Shard && a.epoch < filling.Since && !slices.Contains(a.on, m.To) {
			a.on = append(a.on, m.To)
		}
	}
	next, err := l.p.Filled(m.To, m.Shard)
	require.NoError(l.t, err)
	return next
}

// repaired copies everything to every replica.
func (l *life) repaired() *placement.Placement {
	for i := range l.samples {
		a := &l.samples[i]
		for _, r := range l.p.Shards[a.shard] {
			if !slices.Contains(a.on, r.Node) {
				a.on = append(a.on, r.Node)
			}
		}
	}
	return l.p.WithSpread()
}

func (l *life) step() *placement.Placement {
	var next *placement.Placement
	var err error
	some := l.p.Nodes[l.rng.IntN(len(l.p.Nodes))].ID
	switch l.rng.IntN(14) {
	case 0, 1:
		next, err = l.p.Join(l.all[l.rng.IntN(len(l.all))])
	case 2:
		moved, _ := l.p.Node(some)
		moved.Zone = l.all[l.rng.IntN(len(l.all))].Zone
		next, err = l.p.Join(moved)
	case 3:
		next, err = l.p.Lose(some)
	case 4:
		if next, err = l.p.Remove(some, false); err != nil {
			return l.p
		}
	case 5:
		next, err = l.p.SetFactor(1 + l.rng.IntN(5))
	case 6:
		return l.repaired()
	case 7, 8, 9:
		next = l.p.Next(3)
	default:
		return l.filled()
	}
	require.NoError(l.t, err)
	return next
}

// check tests for random sets of nodes that they have all samples together if the placement says so. Samples that no replica
// has are lost.
func (l *life) check(p *placement.Placement) (sure, lost int) {
	l.samples = slices.DeleteFunc(l.samples, func(a acknowledged) bool {
		whole, _ := p.Replicas(a.shard)
		return !slices.ContainsFunc(whole, func(r placement.Replica) bool { return slices.Contains(a.on, r.Node) })
	})
	for range 4 {
		some := someNodes(l.rng, p)
		for _, a := range l.samples {
			if !p.Suffice(a.shard, some) {
				lost++
				continue
			}
			sure++
			whole, _ := p.Replicas(a.shard)
			require.True(l.t, slices.ContainsFunc(whole, func(r placement.Replica) bool { return some(r.Node) && slices.Contains(a.on, r.Node) }),
				"a sample of shard %d, acknowledged in epoch %d, is on %v alone\n%s", a.shard, a.epoch, a.on, p)
		}
	}
	return sure, lost
}

// Whatever happens to a cluster, replicas that suffice according to the placement have all acknowledged samples together.
// This also holds for nodes that miss some placements.
func TestEnoughAfterAnyLife(t *testing.T) {
	const seeds = uint64(100)
	sure, unsure, spread := 0, 0, 0
	for seed := range seeds {
		rng := rand.New(rand.NewPCG(seed, 7))
		l := &life{t: t, rng: rng, all: fleet(8, 1+rng.IntN(3))}
		l.p = found(t, 2, 1+rng.IntN(5), l.all[:1+rng.IntN(7)]).After(nil)
		rare := l.p
		for range 120 {
			l.write()
			if next := l.step(); next != l.p {
				l.p = next.After(l.p)
			}
			a, b := l.check(l.p)
			sure, unsure = sure+a, unsure+b
			if rng.IntN(4) == 0 {
				if l.p.Epoch > rare.Epoch {
					bare := *l.p
					bare.Spread = nil
					rare = bare.After(rare)
				}
				l.check(rare)
				for s := range rare.Shards {
					if rare.IsSpread(series.Shard(s)) {
						spread++
					}
				}
			}
		}
	}
	require.Greater(t, sure, 10_000)
	require.Greater(t, unsure, 10_000)
	require.Greater(t, spread, 100)
}
