//go:build !race

package plan

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// A silent node is only read for samples that the others together lack.
func TestSilentNodesAreReadLast(t *testing.T) {
	left, asked := 0, 0
	for seed := range uint64(300) {
		w := newWorld(t, seed)
		before := Make(Query{Mint: 100, Maxt: 300}, NewView(w.Cluster))
		quiet := id(w.r.IntN(len(w.Placement.Nodes)))
		w.Silent = func(n placement.NodeID) bool { return n == quiet }
		now := Make(Query{Mint: 100, Maxt: 300}, NewView(w.Cluster))
		if quiet == w.Self || !w.Alive(quiet) {
			require.Equal(t, before.String(), now.String())
			continue
		}
		w.Alive = func(n placement.NodeID) bool { return n != quiet && before.layout.alive[before.layout.place[n]] }
		without := Make(Query{Mint: 100, Maxt: 300}, NewView(w.Cluster))
		lacks := func(p Plan, s series.Shard) bool {
			first, _ := s.Fingerprints(w.Placement.Bits)
			return slices.ContainsFunc(p.Missing, func(m Missing) bool { return m.Shards.Has(first) })
		}
		for s := range w.Placement.Shards {
			s := series.Shard(s)
			first, _ := s.Fingerprints(w.Placement.Bits)
			reads := slices.ContainsFunc(now.Parts, func(p Part) bool { return p.Node.ID == quiet && p.Shards.Has(first) })
			require.True(t, !lacks(now, s) || lacks(before, s), "seed %d: shard %d is missing because a node is silent", seed, s)
			switch {
			case lacks(without, s) && reads:
				asked++
			case !lacks(without, s) && w.Placement.Holds(s, quiet):
				require.False(t, reads, "seed %d: shard %d", seed, s)
				left++
			}
		}
	}
	require.Greater(t, left, 100)
	require.Greater(t, asked, 100)
}
