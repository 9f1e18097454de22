package series

import (
	"cmp"
	"slices"
)

// PrefixBits is the most bits of a ShardSet. Its shards are then called prefixes: they are the smallest ranges of fingerprints
// that can be selected, and the unit in which copies are divided. Prefixes is their number.
const (
	PrefixBits = 16
	Prefixes   = 1 << PrefixBits
)

// Between returns the series of the set whose prefixes are at least from and less than end. A nil set has all series.
func (s *ShardSet) Between(from, end int) *ShardSet {
	if s == nil {
		s = &ShardSet{}
		s.Add(0)
	}

	// Fewer bits make a set cheaper to send and to select.
	out := &ShardSet{Bits: s.Bits}
	for (from|end)%(Prefixes>>out.Bits) != 0 {
		out.Bits++
	}

	shift, split := PrefixBits-out.Bits, out.Bits-s.Bits
	for shard := range s.All() {
		first := max(from>>shift, int(shard)<<split)
		limit := min(end>>shift, (int(shard)+1)<<split)
		for n := first; n < limit; n++ {
			out.Add(Shard(n))
		}
	}
	return out
}

// Extent is a range of whole days (UTC) whose samples are stored together: a day, or a merged month. No chunk crosses its borders,
// and reading a fraction of its time costs about as much as reading all of it.
type Extent struct {
	Span
	// Bytes estimates the memory that a selection of it takes.
	Bytes int64
}

// JoinExtents sorts extents in place, and joins those that overlap.
func JoinExtents(all []Extent) []Extent {
	slices.SortFunc(all, func(a, b Extent) int { return cmp.Compare(a.Mint, b.Mint) })

	joined := all[:0]
	for _, e := range all {
		if len(joined) == 0 || joined[len(joined)-1].Maxt < e.Mint {
			joined = append(joined, e)
			continue
		}
		last := &joined[len(joined)-1]
		last.Maxt = max(last.Maxt, e.Maxt)
		last.Bytes += e.Bytes
	}
	return joined
}

// Holdings are the shards that have samples in the parts of a node.
type Holdings struct {
	Shards *ShardSet
	// Before distinguishes the current parts from later ones: see storage.DB.DropShards.
	Before uint32
}
