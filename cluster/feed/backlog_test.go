package feed

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

// TestEdit compares with a table of each millisecond.
func TestEdit(t *testing.T) {
	const times = 40
	rng := rand.New(rand.NewPCG(1, 2))
	var backlog []BacklogRange
	var table [times]BacklogRange
	for range 1000 {
		s := series.Span{Mint: rng.Int64N(times)}
		s.Maxt = s.Mint - 1 + rng.Int64N(times-s.Mint+1)
		which, changed, add := OnePartition(series.Shard(rng.IntN(3))), rng.IntN(2) == 0, rng.IntN(2) == 0
		change := func(o *BacklogRange) {
			p := &o.Unverified
			if changed {
				p = &o.Changed
			}
			if add {
				*p = p.With(which)
			} else {
				*p = p.Without(which)
			}
		}
		before := slices.Clone(backlog)
		next := edit(backlog, s, change)
		require.Equal(t, before, backlog, "backlogs are values")
		backlog = next
		for at := s.Mint; at <= s.Maxt; at++ {
			change(&table[at])
		}
		var got [times]BacklogRange
		for i, o := range backlog {
			require.LessOrEqual(t, o.Mint, o.Maxt)
			require.False(t, o.Partitions().Empty())
			if i > 0 {
				last := backlog[i-1]
				require.Less(t, last.Maxt, o.Mint)
				require.False(t, last.Maxt+1 == o.Mint && last.Changed == o.Changed && last.Unverified == o.Unverified, "neighbours are joined")
			}
			for at := o.Mint; at <= o.Maxt; at++ {
				got[at] = BacklogRange{Changed: o.Changed, Unverified: o.Unverified}
			}
		}
		require.Equal(t, table, got)
	}
}
