package series

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBetween(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		set := &ShardSet{Bits: uint8(random.IntN(PrefixBits + 1))}
		for range 1 << set.Bits {
			set.Add(Shard(random.IntN(1 << set.Bits)))
		}
		unit := 1 << random.IntN(PrefixBits)
		from, end := random.IntN(Prefixes/2)/unit*unit, random.IntN(Prefixes+unit)/unit*unit

		got := set.Between(from, end)
		for prefix := range Prefixes {
			first, _ := Shard(prefix).Fingerprints(PrefixBits)
			if want := set.Has(first) && from <= prefix && prefix < end; got.Has(first) != want {
				t.Fatalf("prefix %d of [%d, %d) with %d bits: want %t", prefix, from, end, set.Bits, want)
			}
		}
	}
}

func TestJoinExtents(t *testing.T) {
	month, dayOfMonth, nextDay := Span{Mint: 0, Maxt: 29}, Span{Mint: 5, Maxt: 5}, Span{Mint: 30, Maxt: 30}
	got := JoinExtents([]Extent{{nextDay, 1}, {dayOfMonth, 2}, {month, 40}})
	require.Equal(t, []Extent{{month, 42}, {nextDay, 1}}, got)
}
