package eval

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/series"
)

// reserved reports whether a label is dropped with the name.
func reserved[S ~string | ~[]byte](name S) bool {
	switch string(name) {
	case model.MetricNameLabel, model.MetricTypeLabel, model.MetricUnitLabel, series.TemporalityLabel:
		return true
	}
	return false
}

// labelAt returns the name of the label that begins at an offset, and the offset of the next label.
func labelAt(ls series.Labels, at int) (name []byte, next int) {
	from, to := fieldAt(ls, at)
	_, next = fieldAt(ls, to)
	return ls[from:to], next
}

// fieldAt returns the bounds of the name or value whose length is at an offset.
func fieldAt(ls series.Labels, at int) (from, to int) {
	length := int(ls[at] & 0x7f)
	for shift := uint(7); ls[at] >= 0x80; shift += 7 {
		at++
		length |= int(ls[at]&0x7f) << shift
	}
	return at + 1, at + 1 + length
}

// labelFilter keeps some labels of a series, as by and on do, or drops some, as without and ignoring do.
type labelFilter struct {
	names   []string // sorted
	keep    bool     // The names are those to keep.
	lengths uint64   // has a bit for the length of each name, modulo 64, which rules out most labels at once
	initial byte     // Labels that begin with a later byte are not listed.
}

var (
	reservedNames = []string{model.MetricNameLabel, series.TemporalityLabel, model.MetricTypeLabel, model.MetricUnitLabel}

	onlyReserved    = keepLabels(reservedNames)
	withoutReserved = dropLabels(reservedNames)
)

func keepLabels(names []string) labelFilter {
	f := dropLabels(names)
	f.keep = true
	return f
}

func dropLabels(lists ...[]string) labelFilter {
	f := labelFilter{names: slices.Concat(lists...)}
	slices.Sort(f.names)
	for _, name := range f.names {
		if name != "" {
			f.lengths |= 1 << (len(name) % 64)
			f.initial = name[0]
		}
	}
	return f
}

// without returns a filter that also drops these labels.
func (f labelFilter) without(names ...string) labelFilter {
	if !f.keep {
		return dropLabels(f.names, names)
	}
	dropped := dropLabels(names)
	return keepLabels(slices.DeleteFunc(slices.Clone(f.names), func(name string) bool { return dropped.lists([]byte(name)) }))
}

func (f *labelFilter) lists(name []byte) bool {
	if f.lengths>>(len(name)%64)&1 == 0 {
		return false
	}
	return slices.Contains(f.names, string(name))
}

// appendTo appends the labels that pass the filter to dst.
func (f *labelFilter) appendTo(dst, ls series.Labels) series.Labels {
	// Adjacent labels that pass are copied together. They begin at from.
	from, at := 0, 0
	for at < len(ls) {
		// This is labelAt, which is too large to be inlined.
		nameFrom, nameTo := fieldAt(ls, at)
		_, next := fieldAt(ls, nameTo)
		name := ls[nameFrom:nameTo]
		if len(name) > 0 && name[0] > f.initial {
			break
		}
		if f.lists(name) != f.keep {
			if from < at {
				dst = append(dst, ls[from:at]...)
			}
			from = next
		}
		at = next
	}

	if f.keep {
		return append(dst, ls[from:at]...)
	}
	return append(dst, ls[from:]...)
}

// appendMerged appends the labels of two sets that have no name in common.
func appendMerged(dst, a, b series.Labels) series.Labels {
	for len(b) > 0 {
		name, end := labelAt(b, 0)
		at, _ := findLabel(a, name)
		dst = append(dst, a[:at]...)
		dst = append(dst, b[:end]...)
		a, b = a[at:], b[end:]
	}
	return append(dst, a...)
}

// findLabel returns the bounds of a label. If there is none, both are the offset at which it belongs.
func findLabel(ls series.Labels, name []byte) (from, to int) {
	for from < len(ls) {
		other, next := labelAt(ls, from)
		switch bytes.Compare(other, name) {
		case 0:
			return from, next
		case 1:
			return from, from
		}
		from = next
	}
	return from, from
}

// appendWithLabel appends ls with a label set to a value. An empty value removes the label.
func appendWithLabel(dst, ls series.Labels, name, value []byte) series.Labels {
	from, to := findLabel(ls, name)
	dst = slices.Grow(dst, len(ls)+len(name)+len(value)+2*binary.MaxVarintLen32)
	dst = append(dst, ls[:from]...)
	if len(value) > 0 {
		dst = series.AppendPair(dst, name, value)
	}
	return append(dst, ls[to:]...)
}

const minArenaBlock, maxArenaBlock = 256, 32 << 10

// labelArena stores copies of labels in a few large allocations, and takes the memory for them.
type labelArena struct {
	take  func(bytes int64) error
	block series.Labels
}

func (a *labelArena) clone(ls series.Labels) (series.Labels, error) {
	if len(ls) > cap(a.block)-len(a.block) {
		size := max(min(2*cap(a.block), maxArenaBlock), minArenaBlock, len(ls))
		if err := a.take(int64(size)); err != nil {
			return nil, err
		}
		a.block = make(series.Labels, 0, size)
	}

	from := len(a.block)
	a.block = append(a.block, ls...)
	return slices.Clip(a.block[from:]), nil
}

// labelSets numbers distinct label sets in the order in which they are added.
type labelSets struct {
	arena *labelArena // copies new sets; nil if those that are added stay valid
	list  []series.Labels
	// numbers is keyed by hash, which saves a string for each set. After a collision, a set has the next free key.
	numbers map[uint64]int32
}

// labelSetBytes is the memory of an entry of labelSets, without its labels.
const labelSetBytes = 64

func newLabelSets(arena *labelArena, capacity int) *labelSets {
	return &labelSets{arena: arena, list: make([]series.Labels, 0, capacity), numbers: make(map[uint64]int32, capacity)}
}

func (t *labelSets) probe(ls series.Labels) (key uint64, number int32, found bool) {
	for key = xxhash.Sum64(ls); ; key++ {
		number, found = t.numbers[key]
		if !found || bytes.Equal(t.list[number], ls) {
			return key, number, found
		}
	}
}

// find returns the number of a set.
func (t *labelSets) find(ls series.Labels) (number int32, found bool) {
	_, number, found = t.probe(ls)
	return number, found
}

// add returns the number of a set, and whether it is new.
func (t *labelSets) add(ls series.Labels) (number int32, added bool, err error) {
	key, number, found := t.probe(ls)
	if found {
		return number, false, nil
	}
	if t.arena != nil {
		if ls, err = t.arena.clone(ls); err != nil {
			return 0, false, err
		}
	}

	number = int32(len(t.list))
	t.numbers[key] = number
	t.list = append(t.list, ls)
	return number, true, nil
}
