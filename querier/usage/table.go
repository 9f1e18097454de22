package usage

import (
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/storage/base/fields"
)

const (
	version = 1
	// maxBytes limits a table, and so a command and a snapshot. It has room for about 100,000 entries.
	maxBytes = 7 << 20
	// maxPatterns limits the patterns of a table, since a report looks up each.
	maxPatterns = 1000
	// entryBytes is at least what the encoding adds to the texts of an entry or a scope.
	entryBytes = 28
)

var everything = selectors.Read{Pattern: selectors.Everything}

// use says when something was last read, in Unix seconds, and by how many selectors in all.
type use struct{ last, count int64 }

func (u use) with(o use) use { return use{max(u.last, o.last), u.count + o.count} }

// table has the uses of each scope. A scope is a pattern, and selectors.Everything stands for users without one.
type table struct {
	scopes map[string]*uses
	size
}

type uses struct {
	byRead map[selectors.Read]*use
	size
}

type size struct{ bytes, patterns int }

func (s *size) add(o size) { s.bytes, s.patterns = s.bytes+o.bytes, s.patterns+o.patterns }

func sizeOf(r selectors.Read) size {
	s := size{bytes: len(r.Metric) + len(r.Pattern) + entryBytes}
	if r.Metric == "" && r != everything {
		s.patterns = 1
	}
	return s
}

// add adds a use. It keeps none of its texts, which may be parts of a long query. The caller must call trim afterwards.
func (t *table) add(scope string, r selectors.Read, u use) {
	us := t.scopes[scope]
	if us == nil {
		if t.scopes == nil {
			t.scopes = map[string]*uses{}
		}
		us = &uses{byRead: map[selectors.Read]*use{}, bytes: len(scope) + entryBytes}
		t.scopes[strings.Clone(scope)] = us
		t.size.add(us.size)
	}
	if known := us.byRead[r]; known != nil {
		*known = known.with(u)
		return
	}
	us.byRead[selectors.Read{Metric: strings.Clone(r.Metric), Pattern: strings.Clone(r.Pattern)}] = new(u)
	us.size.add(sizeOf(r))
	t.size.add(sizeOf(r))
}

func (t *table) merge(o *table) {
	for scope, us := range o.scopes {
		for r, u := range us.byRead {
			t.add(scope, r, *u)
		}
	}
}

// trim enforces the limits, and returns the number of entries that it has given up. The result depends only on the table.
func (t *table) trim() (evicted int) {
	for t.bytes > maxBytes || t.patterns > maxPatterns {
		onlyPatterns := t.bytes <= maxBytes
		largest, most := "", 0
		for scope, us := range t.scopes {
			n := us.bytes
			if onlyPatterns {
				n = us.patterns
			}
			if n > most || n == most && scope < largest {
				largest, most = scope, n
			}
		}
		evicted += t.evict(largest, onlyPatterns)
	}
	return evicted
}

// evict replaces the oldest quarter of a scope's entries or patterns with a use of everything. A scope that has nothing else counts
// as no scope from then on.
func (t *table) evict(scope string, onlyPatterns bool) int {
	us, rest := t.scopes[scope], use{}
	oldest := slices.DeleteFunc(slices.Collect(maps.Keys(us.byRead)), func(r selectors.Read) bool {
		return r == everything || onlyPatterns && r.Metric != ""
	})
	if len(oldest) == 0 {
		delete(t.scopes, scope)
		t.bytes -= us.bytes
		t.add(selectors.Everything, everything, *us.byRead[everything])
		return 1
	}
	slices.SortFunc(oldest, func(a, b selectors.Read) int {
		return cmp.Or(cmp.Compare(us.byRead[a].last, us.byRead[b].last), compareReads(a, b))
	})
	oldest = oldest[:(len(oldest)+3)/4]
	for _, r := range oldest {
		rest = rest.with(*us.byRead[r])
		delete(us.byRead, r)
		freed := size{-sizeOf(r).bytes, -sizeOf(r).patterns}
		us.size.add(freed)
		t.size.add(freed)
	}
	t.add(scope, everything, rest)
	return len(oldest)
}

func compareReads(a, b selectors.Read) int {
	return cmp.Or(cmp.Compare(a.Metric, b.Metric), cmp.Compare(a.Pattern, b.Pattern))
}

// header precedes an encoded table.
type header struct {
	since   int64  // when counting began, in Unix seconds; a command has its own time
	commits uint64 // the number of commands that are known to have been applied
}

// encode returns the table with a header. docs/internals/formats/usage.md has the layout.
func (t *table) encode(h header) []byte {
	b := binary.AppendVarint(append(make([]byte, 0, t.bytes+entryBytes), version), h.since)
	b = binary.AppendUvarint(b, h.commits)
	b = binary.AppendUvarint(b, uint64(len(t.scopes)))
	for _, scope := range slices.Sorted(maps.Keys(t.scopes)) {
		us := t.scopes[scope].byRead
		b = binary.AppendUvarint(fields.AppendText(b, scope), uint64(len(us)))
		for _, r := range slices.SortedFunc(maps.Keys(us), compareReads) {
			b = fields.AppendText(fields.AppendText(b, r.Metric), r.Pattern)
			b = binary.AppendVarint(binary.AppendVarint(b, us[r].last), us[r].count)
		}
	}
	return b
}

var errMalformed = errors.New("malformed usage statistics")

func decode(b []byte) (t *table, h header, err error) {
	r := fields.Of(b, errMalformed)
	r.Version(version)
	t, h = &table{}, header{r.Varint(), r.Uvarint()}
	for range r.Count(2) {
		scope := string(r.Text())
		for range r.Count(4) {
			t.add(scope, selectors.Read{Metric: string(r.Text()), Pattern: string(r.Text())}, use{r.Varint(), r.Varint()})
		}
	}
	return t, h, r.End()
}
