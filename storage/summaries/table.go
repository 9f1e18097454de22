package summaries

import (
	"bytes"
	"maps"
	"sync/atomic"
	"unsafe"

	"github.com/barograph-db/barograph/storage/series"
)

// entry is a series with its records.
type entry struct {
	fingerprint series.Fingerprint
	labels      series.Labels
	records     records
}

func compareEntries(a, b *entry) int {
	return series.Compare(a.fingerprint, a.labels, b.fingerprint, b.labels)
}

// mergeEntries merges two sorted lists, and the records of their equal series. It modifies neither.
func mergeEntries(a, b []entry) []entry {
	switch {
	case len(a) == 0:
		return b
	case len(b) == 0:
		return a
	}

	merged := make([]entry, 0, max(len(a), len(b)))
	for len(a) > 0 && len(b) > 0 {
		switch order := compareEntries(&a[0], &b[0]); {
		case order < 0:
			merged, a = append(merged, a[0]), a[1:]
		case order > 0:
			merged, b = append(merged, b[0]), b[1:]
		default:
			both := a[0]
			both.records = mergeRecords(a[0].records, b[0].records)
			merged, a, b = append(merged, both), a[1:], b[1:]
		}
	}
	return append(append(merged, a...), b...)
}

// mergeAll merges any number of lists, pairwise.
func mergeAll(lists [][]entry) []entry {
	switch len(lists) {
	case 0:
		return nil
	case 1:
		return lists[0]
	}
	half := len(lists) / 2
	return mergeEntries(mergeAll(lists[:half]), mergeAll(lists[half:]))
}

// coverage says what a table has of one part.
type coverage struct {
	prefixes prefixSet
	// series counts the records, and withoutSummary those whose samples must be read.
	series, withoutSummary int
	// used is when a selection last needed the part, in seconds on the cache's clock. It is the only field that changes.
	used atomic.Int64
}

// table has the summaries of one selector. It is immutable.
type table struct {
	parts   map[PartID]*coverage
	entries []entry
	bytes   int64
}

// The memory of a table and of its elements, besides what they refer to.
const (
	tableBytes    = 512
	coverageBytes = 96
	entryBytes    = int64(unsafe.Sizeof(entry{}))
	rangeBytes    = int64(unsafe.Sizeof(prefixRange{}))
)

// allocated returns about how much memory Go allocates for a slice of bytes.
func allocated(n int) int64 { return int64(n + n/16 + 8) }

func (e *entry) size() int64 {
	return entryBytes + allocated(len(e.labels)) + allocated(cap(e.records))
}

func newTable(k key, parts map[PartID]*coverage, entries []entry) *table {
	t := &table{parts: parts, entries: entries, bytes: tableBytes + int64(len(k.matchers))}
	t.bytes += int64(cap(entries)-len(entries)) * entryBytes
	for _, c := range parts {
		t.bytes += coverageBytes + int64(cap(c.prefixes))*rangeBytes
	}
	for i := range entries {
		t.bytes += entries[i].size()
	}
	return t
}

// covers reports whether the table has the records of all series in a part that have some prefixes.
func (t *table) covers(part PartID, prefixes prefixSet) bool {
	c := t.parts[part]
	return c != nil && c.prefixes.contains(prefixes)
}

// with returns a table that also has some parts, and copies of their records. The entries may have records of other parts too.
func (t *table) with(k key, added map[PartID]*coverage, entries []entry) *table {
	parts := maps.Clone(added)
	for id, old := range t.parts {
		c := added[id]
		if c == nil {
			parts[id] = old
			continue
		}
		c.prefixes = c.prefixes.union(old.prefixes)
		c.series, c.withoutSummary = c.series+old.series, c.withoutSummary+old.withoutSummary
	}

	// The entries share their memory with whole selections, which the cache must not keep alive.
	copies := make([]entry, 0, len(entries))
	for _, e := range entries {
		if e.records = e.records.filtered(func(id PartID) bool { return added[id] != nil }); len(e.records) > 0 {
			e.labels = bytes.Clone(e.labels)
			copies = append(copies, e)
		}
	}
	return newTable(k, parts, trimmed(mergeEntries(t.entries, copies)))
}

// without returns a table without some parts, or t itself if it has none of them.
func (t *table) without(k key, drop func(PartID, *coverage) bool) *table {
	var parts map[PartID]*coverage
	for id, c := range t.parts {
		if !drop(id, c) {
			continue
		}
		if parts == nil {
			parts = maps.Clone(t.parts)
		}
		delete(parts, id)
	}
	if parts == nil {
		return t
	}

	var entries []entry
	for _, e := range t.entries {
		if e.records = e.records.filtered(func(id PartID) bool { return parts[id] != nil }); len(e.records) > 0 {
			entries = append(entries, e)
		}
	}
	return newTable(k, parts, trimmed(entries))
}

// trimmed returns the entries without unused capacity.
func trimmed(entries []entry) []entry {
	if len(entries) == cap(entries) {
		return entries
	}
	return append(make([]entry, 0, len(entries)), entries...)
}
