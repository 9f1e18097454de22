package summaries

import (
	"cmp"
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// prefixRange has the fingerprints whose prefixes are at least from, and less than end.
type prefixRange struct{ from, end int32 }

// prefixSet has sorted ranges that neither overlap nor touch. It takes a few bytes where a series.ShardSet takes 8 KiB.
type prefixSet []prefixRange

// prefixesOf converts a set of shards. A nil set has all series.
func prefixesOf(shards *series.ShardSet) (set prefixSet) {
	if shards == nil {
		return prefixSet{{0, series.Prefixes}}
	}
	width := int32(series.Prefixes >> shards.Bits)
	for shard := range shards.All() {
		from := int32(shard) * width
		set = set.extended(prefixRange{from, from + width})
	}
	return set
}

// extended appends a range that begins no earlier than the last one.
func (s prefixSet) extended(r prefixRange) prefixSet {
	if last := len(s) - 1; last >= 0 && r.from <= s[last].end {
		s[last].end = max(s[last].end, r.end)
		return s
	}
	return append(s, r)
}

func (s prefixSet) union(other prefixSet) (both prefixSet) {
	all := slices.Concat(s, other)
	slices.SortFunc(all, func(a, b prefixRange) int { return cmp.Compare(a.from, b.from) })
	for _, r := range all {
		both = both.extended(r)
	}
	return both
}

// contains reports whether the set has all prefixes of another.
func (s prefixSet) contains(other prefixSet) bool {
	for _, r := range other {
		for len(s) > 0 && s[0].end < r.end {
			s = s[1:]
		}
		if len(s) == 0 || s[0].from > r.from {
			return false
		}
	}
	return true
}

// of returns the sorted series that lie in the range.
func (r prefixRange) of(all []entry) []entry {
	search := func(prefix int32) int {
		i, _ := slices.BinarySearchFunc(all, prefix, func(e entry, prefix int32) int {
			return cmp.Compare(int32(e.fingerprint.Shard(series.PrefixBits)), prefix)
		})
		return i
	}
	return all[search(r.from):search(r.end)]
}
