package coverage

import (
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// maxEntries is the number of entries from which Merge adds only those of further causes.
const maxEntries = 16

// Missing describes samples that a result may lack.
type Missing struct {
	Cause Cause
	// Shards is nil if any shard may be affected. The set is never modified.
	Shards *series.ShardSet
	// Span may extend beyond the times that were read.
	series.Span
	// Region is set if the entry is about one region of a read over several.
	Region string
	// Reason has the details, and may name nodes. Optional.
	Reason string
	// Warning replaces the text that String would compose. Optional. If Region is set, users with a scope see it too.
	Warning string
}

// Coverage lists what a result lacks. The zero value is that of a complete result. Its methods never modify it.
type Coverage struct{ Missing []Missing }

// Lacking returns the coverage of a result that lacks the given samples.
func Lacking(missing ...Missing) Coverage { return Coverage{}.Merge(Coverage{missing}) }

// Complete reports whether nothing is missing.
func (c Coverage) Complete() bool { return len(c.Missing) == 0 }

// Has reports whether anything is missing for that cause.
func (c Coverage) Has(cause Cause) bool {
	return slices.ContainsFunc(c.Missing, func(m Missing) bool { return m.Cause == cause })
}

// Filter returns the entries for which keep is true.
func (c Coverage) Filter(keep func(Missing) bool) Coverage {
	var kept Coverage
	for _, m := range c.Missing {
		if keep(m) {
			kept.Missing = append(kept.Missing, m)
		}
	}
	return kept
}

// Merge returns the coverage of a result that is combined from two others. It joins entries that differ only in adjacent or
// overlapping times. The result is bounded: too many entries are widened, but no cause, shard or time is ever left out.
func (c Coverage) Merge(other Coverage) Coverage {
	merged := slices.Clone(c.Missing)
	for _, m := range other.Missing {
		merged = add(merged, m)
	}
	return Coverage{merged}
}

func add(list []Missing, m Missing) []Missing {
	// One entry may close the hole between several others.
	for i := slices.IndexFunc(list, m.continues); i >= 0; i = slices.IndexFunc(list, m.continues) {
		if list[i].Contains(m.Span) {
			return list
		}
		m.Span = hull(m.Span, list[i].Span)
		list = slices.Delete(list, i, i+1)
	}

	if len(list) < maxEntries {
		return append(list, m)
	}
	return addByCause(list, m)
}

// addByCause widens an entry of the same cause so that it includes m, or appends m if there is none.
func addByCause(list []Missing, m Missing) []Missing {
	i := slices.IndexFunc(list, func(o Missing) bool { return o.Cause == m.Cause })
	if i < 0 {
		return append(list, m)
	}

	wide := Missing{Cause: m.Cause, Span: hull(list[i].Span, m.Span)}
	if list[i].Region == m.Region {
		wide.Region = m.Region
		wide.Shards = union(list[i].Shards, m.Shards) // Each region has its own shards.
	}
	if list[i].Reason == m.Reason {
		wide.Reason = m.Reason
	}
	list[i] = wide
	return list
}

// continues reports whether two entries differ only in their times, and have no time between them.
func (m Missing) continues(o Missing) bool {
	sameText := m.Cause == o.Cause && m.Region == o.Region && m.Reason == o.Reason && m.Warning == o.Warning
	touch := m.Overlaps(o.Span) || max(m.Mint, o.Mint)-1 == min(m.Maxt, o.Maxt)
	return sameText && touch && sameShards(m.Shards, o.Shards)
}

func hull(a, b series.Span) series.Span {
	return series.Span{Mint: min(a.Mint, b.Mint), Maxt: max(a.Maxt, b.Maxt)}
}

func sameShards(a, b *series.ShardSet) bool {
	return a == b || a != nil && b != nil && *a == *b
}

func union(a, b *series.ShardSet) *series.ShardSet {
	if a == nil || b == nil || a.Bits != b.Bits {
		return nil
	}

	both := *a
	for shard := range b.All() {
		both.Add(shard)
	}
	return &both
}
