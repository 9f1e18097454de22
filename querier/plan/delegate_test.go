//go:build !race

package plan

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// crashed returns a view in which a node is dead, and each of its peers has an open gap in the shards that they share.
func crashed(p *placement.Placement, self, dead int, since func(peer int) int64) View {
	c := Cluster{Placement: p, Self: id(self), Alive: without(dead)}
	for peer := range p.Nodes {
		shared := &series.ShardSet{Bits: p.Bits}
		for s := range p.Shards {
			if p.Holds(series.Shard(s), id(dead)) && p.Holds(series.Shard(s), id(peer)) {
				shared.Add(series.Shard(s))
			}
		}
		if peer != dead && shared.Len() > 0 {
			c.Gaps = append(c.Gaps, placement.Gap{Node: id(peer), Shards: shared, Mint: since(peer), Maxt: math.MaxInt64})
		}
	}
	return NewView(c)
}

func TestGoldenDelegation(t *testing.T) {
	since := func(peer int) int64 { return 30*minute + 100*int64(peer) }
	recent, hour := Query{Mint: 55 * minute, Maxt: 60 * minute}, Query{Maxt: 60 * minute}
	sets, old := replicaSets(t, 9, 3, 4), replicaSets(t, 9, 3, 4)
	old.Forwarding = false
	scattered := region(t, 7, 3, 4)
	scattered.Forwarding = true
	var b strings.Builder
	for _, tc := range []struct {
		what       string
		q          Query
		v          View
		maxSources int
	}{
		{"no gaps", recent, NewView(Cluster{Placement: sets, Self: id(0), Alive: without()}), 64},
		{"n4 has crashed", recent, crashed(sets, 0, 4, since), 64},
		{"the range begins before the gaps", hour, crashed(sets, 0, 4, since), 64},
		{"this node is one of the replicas", hour, crashed(sets, 3, 4, since), 64},
		{"the cluster is not upgraded yet", hour, crashed(old, 0, 4, since), 64},
		{"too many sources", hour, crashed(sets, 0, 4, since), 2},
		{"scattered replicas, and e has crashed", hour, crashed(scattered, 0, 4, since), 64},
	} {
		pushed, rest := Make(tc.q, tc.v).Delegate(tc.maxSources)
		b.WriteString("# " + tc.what + "\n" + pushed.String())
		if len(rest.Parts) > 0 {
			b.WriteString("and merged on this node: " + rest.String())
		}
		b.WriteString("\n")
	}
	golden.Equal(t, "testdata/delegated.txt", b.String())
}

// Delegation reads each sample from as many replicas as the plan does, and each shard is evaluated in one place.
func TestRandomDelegation(t *testing.T) {
	delegated := 0
	for seed := range uint64(600) {
		w := newWorld(t, seed)
		w.Placement.Forwarding = true
		for i := range w.Gaps { // Many minutes, so that stretches are aligned within the query.
			w.Gaps[i].Mint, w.Gaps[i].Maxt = w.Gaps[i].Mint*997, w.Gaps[i].Maxt*997
		}
		q := Query{Mint: w.r.Int64N(500_000)}
		q.Maxt = q.Mint + w.r.Int64N(800_000)
		p := Make(q, NewView(w.Cluster))
		pushed, rest := p.Delegate(1 + w.r.IntN(30))
		require.Equal(t, p.Missing, pushed.Missing)
		reads := slices.Clone(rest.Parts)
		for _, part := range pushed.Parts {
			if len(part.Sources) == 0 {
				reads = append(reads, part)
				continue
			}
			delegated++
			require.NotEqual(t, p.Self, part.Node)
			reads = append(reads, part.Sources...)
		}
		for range 40 {
			f, at := series.Fingerprint(w.r.Uint64()), q.Mint+w.r.Int64N(q.Maxt-q.Mint+1)
			has := func(part Part) bool { return part.Shards.Has(f) }
			places := len(slices.DeleteFunc(slices.Clone(pushed.Parts), func(part Part) bool { return !has(part) }))
			if slices.ContainsFunc(rest.Parts, has) {
				places++
			}
			got := w.reads(t, reads, f, at)
			require.Len(t, got, len(w.reads(t, p.Parts, f, at)), "seed %d", seed)
			require.Equal(t, min(len(got), 1), places, "seed %d", seed)
			enough := w.Placement.Enough(f.Shard(w.Placement.Bits))
			complete := len(got) >= enough || len(got) == 1 && !w.hasGap(got[0].Node.ID, f, at)
			missing := slices.ContainsFunc(p.Missing, func(m Missing) bool { return m.Shards.Has(f) && m.Mint <= at && at <= m.Maxt })
			require.Equal(t, complete, !missing, "seed %d", seed)
		}
	}
	require.Greater(t, delegated, 50)
}

// Gaps that begin at different milliseconds cost no more calls than gaps that begin at once.
func TestGapsAreAligned(t *testing.T) {
	p := region(t, 24, 3, 8)
	for _, q := range []Query{{Maxt: 60 * minute}, {Mint: math.MinInt64, Maxt: math.MaxInt64}} {
		apart := Make(q, crashed(p, 0, 7, func(peer int) int64 { return 30*minute + 37*int64(peer) }))
		together := Make(q, crashed(p, 0, 7, func(int) int64 { return 30 * minute }))
		for _, part := range apart.Parts {
			require.Contains(t, []int64{q.Mint, 30 * minute}, part.Mint)
		}
		require.Equal(t, together.String(), apart.String())
	}
}

// A gap in some of 4,096 shards affects only these.
func TestGapInSomeShards(t *testing.T) {
	p := replicaSets(t, 24, 3, 12)
	view := func(self int, list ...int) View {
		gap := placement.Gap{Node: id(0), Shards: shards(12, list...), Mint: 10, Maxt: 20}
		return NewView(Cluster{Placement: p, Self: id(self), Alive: without(), Gaps: []placement.Gap{gap}})
	}
	v := view(0, 5, 511)
	_, lacks := v.Lacks(shards(12, 4, 510), 0, 30)
	require.False(t, lacks)
	_, lacks = v.Lacks(shards(12, 4, 511), 0, 30)
	require.True(t, lacks)
	plan := Make(Query{Maxt: 30}, v)
	require.Equal(t, "0-4,6-510 of 4096", Shards(plan.Ordered()[0].Shards))
	require.Len(t, plan.Parts, 9)
	require.NotEqual(t, v.Stamp(), view(0, 5, 510).Stamp())
	require.NotEqual(t, v.OwnStamp(), view(0, 5, 510).OwnStamp())
	require.Equal(t, view(1, 5, 511).OwnStamp(), view(1, 5, 510).OwnStamp())
}
