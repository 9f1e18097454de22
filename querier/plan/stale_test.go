//go:build !race

package plan

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// Replicas that have not carried out a deletion are only read if the others together lack samples, silent ones
// included.
func TestDeletedIsReadLast(t *testing.T) {
	testenv.Slow(t)
	read, enough := 0, 0
	for seed := range uint64(600) {
		w := newWorld(t, seed)
		// Deletions are carried out in order, so a node that lacks one lacks all later ones, too.
		carried := make([]int, len(w.Placement.Nodes))
		for i := range carried {
			carried[i] = w.r.IntN(4)
		}
		for number := range 3 {
			mint := w.r.Int64N(1000)
			maxt := mint + w.r.Int64N(500)
			for i, done := range carried {
				if done <= number {
					w.Gaps = append(w.Gaps, placement.Gap{Node: id(i), Mint: mint, Maxt: maxt, Kind: placement.HasDeleted})
				}
			}
		}
		quiet := id(w.r.IntN(len(w.Placement.Nodes)))
		w.Silent = func(n placement.NodeID) bool { return n == quiet }
		stale := func(n placement.NodeID, at int64) bool {
			for _, g := range w.Gaps {
				if g.Node == n && g.Kind == placement.HasDeleted && g.Mint <= at && at <= g.Maxt {
					return true
				}
			}
			return false
		}
		p := Make(Query{Mint: 100, Maxt: 900}, NewView(w.Cluster))
		for range 100 {
			f, at := series.Fingerprint(w.r.Uint64()), 100+w.r.Int64N(801)
			shard := f.Shard(w.Placement.Bits)
			fresh, whole := 0, false
			replicas, _ := w.Placement.Replicas(shard)
			for _, r := range replicas {
				if w.alive(r.Node) && !stale(r.Node, at) {
					fresh++
					whole = whole || !w.hasGap(r.Node, f, at)
				}
			}
			if fresh >= w.Placement.Enough(shard) || whole {
				enough++
			} else {
				continue
			}
			for _, part := range w.reads(t, p.Parts, f, at) {
				require.False(t, stale(part.Node.ID, at), fmt.Sprintf("seed %d: shard %d at %d of %v\n%s", seed, shard, at, part.Node, p))
				read++
			}
		}
	}
	require.Greater(t, read, 1000)
	require.Greater(t, enough, 1000)
}
