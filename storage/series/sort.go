package series

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
)

// SortByLabels sorts items in the order of Prometheus' labels.Compare: label by label, by name and then by value.
//
// The series of a result share most of their labels, and lie all over the memory. A sort that compares whole label sets would read
// those shared bytes again and again. So the items are sorted by one name or value at a time, and only those that agree in it are
// then sorted by the next. A comparison mostly needs just a number that was taken from the first bytes in which the texts differ.
func SortByLabels[T any](items []T, labelsOf func(T) Labels) {
	entries := make([]sortEntry, len(items))
	for i, item := range items {
		entries[i] = sortEntry{rest: labelsOf(item), index: i}
	}
	sortEntries(entries)

	unsorted := slices.Clone(items)
	for i := range entries {
		items[i] = unsorted[entries[i].index]
	}
}

// sortEntry is an item that is being sorted.
type sortEntry struct {
	field []byte // the current name or value; empty after the last one
	key   uint64 // eight bytes of it
	rest  []byte // what follows it
	index int
}

// sortEntries sorts entries whose labels are equal before their rest.
func sortEntries(entries []sortEntry) {
	if len(entries) < 2 {
		return
	}
	shared, differ := nextDifference(entries)
	if !differ {
		return
	}

	for i := range entries {
		var key [8]byte
		copy(key[:], entries[i].field[shared:])
		entries[i].key = binary.BigEndian.Uint64(key[:])
	}
	compare := func(a, b sortEntry) int {
		if a.key != b.key {
			return cmp.Compare(a.key, b.key)
		}
		return bytes.Compare(a.field, b.field)
	}
	slices.SortFunc(entries, compare)

	for len(entries) > 0 {
		equal := 1
		for equal < len(entries) && compare(entries[0], entries[equal]) == 0 {
			equal++
		}
		sortEntries(entries[:equal])
		entries = entries[equal:]
	}
}

// nextDifference advances entries to the first field in which they differ, if any, and returns how many of its bytes they share.
func nextDifference(entries []sortEntry) (shared int, differ bool) {
	first := &entries[0]
	for {
		first.field, first.rest, _ = cut(first.rest)
		shared = len(first.field)
		for i := 1; i < len(entries); i++ {
			e := &entries[i]
			e.field, e.rest, _ = cut(e.rest)
			differ = differ || len(e.field) != len(first.field)

			// Most fields begin with all that the earlier ones share.
			if !bytes.HasPrefix(e.field, first.field[:shared]) {
				shared, differ = commonPrefixLen(e.field, first.field), true
			}
		}
		if differ || len(first.field) == 0 {
			return shared, differ
		}
	}
}

func commonPrefixLen(a, b []byte) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}
