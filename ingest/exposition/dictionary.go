package exposition

import (
	"encoding/binary"
	"iter"
	"maps"
	"slices"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/series"
)

// The series of a source have most of their labels in common, and the write path only asks for those of a series that it
// has no reference for. So with Rules.ShareLabels each distinct label is stored once, and a Series has only their IDs:
//
//	Series.labels   size 0 1 2    size 0 1 3
//	labelTable      0: __name__="a"   1: job="j"   2: pod="x"   3: pod="y"
//
// A table has a fixed size, and each of its labels is written once, before any series with that label is returned. So
// other goroutines read it without a lock. When it is full, the Reader copies the labels that its series still have to a
// new table under the same IDs, and points those series to it. The other IDs are free there. Series that the Reader has
// forgotten keep the old table, which therefore lives as long as any of their samples is buffered.

// labelTable has labels by their IDs.
type labelTable struct {
	text  []byte // the labels, each in the encoding of series.Labels
	spans []span // position of each label in text; empty for an ID that is free
}

// span is a half-open range of bytes.
type span struct{ from, to int }

// label returns the set that has only the label with an ID.
func (t *labelTable) label(id int) series.Labels {
	at := t.spans[id]
	return t.text[at.from:at.to:at.to]
}

// bytes returns the size of the table in memory. t may be nil.
func (t *labelTable) bytes() int {
	const spanBytes = 16
	if t == nil {
		return 0
	}
	return len(t.text) + spanBytes*len(t.spans)
}

// labelIDs is a label set in a labelTable: the length of its series.Labels, and then the ID of each label, all as varints.
type labelIDs []byte

// size returns the length of the set as series.Labels.
func (l labelIDs) size() int {
	size, _ := binary.Uvarint(l)
	return int(size)
}

// all yields the IDs in the order of the labels.
func (l labelIDs) all() iter.Seq[int] {
	return func(yield func(int) bool) {
		_, at := binary.Uvarint(l)
		for at < len(l) {
			id, width := binary.Uvarint(l[at:])
			if !yield(int(id)) {
				return
			}
			at += width
		}
	}
}

// dictionary adds labels to the current table of a Reader.
type dictionary struct {
	table *labelTable // nil until the first series
	used  int         // bytes of table.text

	// These are nil while the table is trimmed.
	free []int          // IDs without a label, the lowest last
	ids  map[uint64]int // by the hash of their label

	scratch []byte
}

// room is the space that label sets need in a table.
type room struct{ bytes, labels int }

// has reports whether the table has this much free space.
func (d *dictionary) has(wanted room) bool {
	return d.ids != nil && wanted.labels <= len(d.free) && wanted.bytes <= len(d.table.text)-d.used
}

// add adds those labels of a set that the table lacks, and returns the IDs of all. The table must have room for the set.
func (d *dictionary) add(h *ingest.Hasher, set series.Labels) labelIDs {
	encoded := binary.AppendUvarint(d.scratch[:0], uint64(len(set)))
	for label := range splitLabels(set) {
		// A label whose hash collides with that of another is merely stored again.
		hash := h.Sum(label).Lo
		id, found := d.ids[hash]
		if !found || string(d.table.label(id)) != string(label) {
			last := len(d.free) - 1
			id, d.free = d.free[last], d.free[:last]
			d.put(id, label)
			d.ids[hash] = id
		}
		encoded = binary.AppendUvarint(encoded, uint64(id))
	}
	d.scratch = encoded
	return slices.Clone(encoded)
}

// splitLabels yields each label of a valid set in its encoding.
func splitLabels(set series.Labels) iter.Seq[series.Labels] {
	return func(yield func(series.Labels) bool) {
		for rest := set; len(rest) > 0; {
			end := 0
			for range 2 { // the name and the value
				length, width := binary.Uvarint(rest[end:])
				end += width + int(length)
			}
			if !yield(rest[:end]) {
				return
			}
			rest = rest[end:]
		}
	}
}

// put writes the label for a free ID.
func (d *dictionary) put(id int, label series.Labels) {
	from := d.used
	d.used += copy(d.table.text[from:], label)
	d.table.spans[id] = span{from, d.used}
}

// grow moves series to a new table that has at least this much free space.
func (d *dictionary) grow(h *ingest.Hasher, users []*Series, wanted room) {
	// The table grows by half, so that each label is only copied a few times.
	d.move(users, func(live room) room {
		return room{bytes: (live.bytes + wanted.bytes) * 3 / 2, labels: (live.labels + wanted.labels) * 3 / 2}
	})

	d.ids = make(map[uint64]int, len(d.table.spans))
	for id, at := range slices.Backward(d.table.spans) {
		if at.from == at.to {
			d.free = append(d.free, id)
		} else {
			d.ids[h.Sum(d.table.label(id)).Lo] = id
		}
	}
}

// trim moves series to a new table without free space, and frees what only add needs.
func (d *dictionary) trim(users []*Series) {
	d.move(users, func(live room) room { return live })
}

// move replaces the table with one that has only the labels of some series, and points these series to it. capacity
// returns the size of that table for the space that their labels need.
func (d *dictionary) move(users []*Series, capacity func(live room) room) {
	old := d.table
	if old == nil {
		old = &labelTable{}
	}

	// Find the labels that are still needed. They keep their IDs, so the new table must reach the highest of them.
	users = slices.DeleteFunc(users, func(s *Series) bool { return s.table.Load() != old })
	needed := make([]bool, len(old.spans))
	var live room
	idLimit := 0
	for _, s := range users {
		for id := range labelIDs(s.labels).all() {
			if !needed[id] {
				needed[id] = true
				live.bytes += len(old.label(id))
				live.labels++
				idLimit = max(idLimit, id+1)
			}
		}
	}

	size := capacity(live)
	*d = dictionary{table: &labelTable{text: make([]byte, size.bytes), spans: make([]span, max(size.labels, idLimit))}}
	for id, isNeeded := range needed {
		if isNeeded {
			d.put(id, old.label(id))
		}
	}

	// Only now may other goroutines see the table.
	for _, s := range users {
		s.table.Store(d.table)
	}
}

// sharingSeries creates a series whose labels are in the dictionary.
//
// It has its own memory, unlike those from a slab: a series that has ended would stay in memory with its neighbours there,
// and so would its old table.
func (r *Reader) sharingSeries(key ingest.Key, set series.Labels) *Series {
	d := &r.dictionary
	wanted := room{bytes: len(set), labels: set.Len()}
	if !d.has(wanted) {
		d.grow(r.hasher, r.rememberedSeries(), wanted)
		r.exemplars.forgetOldTables(d.table)
	}

	s := &Series{Key: key, labels: d.add(r.hasher, set)}
	s.table.Store(d.table)
	return s
}

// trimDictionary frees the labels of series that the Reader has forgotten, and the room for new ones.
func (r *Reader) trimDictionary() {
	d := &r.dictionary
	if d.table == nil {
		return
	}
	d.trim(r.rememberedSeries())
	r.exemplars.forgetOldTables(d.table)
}

// rememberedSeries returns a new list of all series that a later Read may return again.
func (r *Reader) rememberedSeries() []*Series {
	if indexed := r.known.series; indexed != nil {
		return slices.AppendSeq(make([]*Series, 0, len(indexed)), maps.Values(indexed))
	}
	return slices.Concat(r.series, r.native)
}
