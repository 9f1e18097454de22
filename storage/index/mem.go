package index

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/barograph-db/barograph/storage/series"
)

// Mem is the index of the head. Its numbers are the indexes of the head's references.
type Mem struct {
	mu struct {
		sync.RWMutex
		all      postings
		pairs    pairs
		names    []name
		numbers  map[string]uint32 // number of each name
		sets     sets
		removals uint64 // calls of Remove
		// See LabelBytes.
		storedBytes, expandedBytes int64
		// labels is the number of labels of all series together.
		labels int64
	}
}

// name is a label name with its labels. Names are never removed, since there are few.
type name struct {
	text  string
	pairs []uint32
	// ordered has the sorted values of pairs[:len(ordered)], for readers to use without the lock. It is immutable; readers
	// that need the values merge in the missing ones.
	ordered []labelValue
	// removals counts the removals from pairs, after which ordered is rebuilt.
	removals uint32
}

// NewMem returns an empty index.
func NewMem() *Mem {
	m := &Mem{}
	m.mu.numbers = map[string]uint32{}
	return m
}

// Entry is a series to add.
type Entry struct {
	ID     uint32
	Labels series.Labels
}

// Add adds series. Their numbers must be free and their labels canonical.
func (m *Mem) Add(entries ...Entry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var (
		scratch []byte
		last    []lastLabel // of the previous series
		all     run
	)
	for _, e := range entries {
		scratch = scratch[:0]
		i := 0
		for label, value := range e.Labels.All() {
			if i == len(last) {
				last = append(last, lastLabel{})
			}
			l := &last[i]
			i++
			if !bytes.Equal(l.value, value) || !bytes.Equal(l.name, label) {
				m.addRunLocked(l)
				*l = lastLabel{name: label, value: value, pair: m.pairLocked(label, value)}
			}
			if !l.extend(e.ID) {
				m.addRunLocked(l)
				l.run = run{e.ID, e.ID + 1}
			}
			scratch = binary.AppendUvarint(scratch, uint64(l.pair))
			m.mu.expandedBytes += int64(len(label) + len(value))
		}
		m.mu.labels += int64(i)
		m.mu.sets.put(e.ID, scratch)
		if !all.extend(e.ID) {
			m.mu.all.addRun(all)
			all = run{e.ID, e.ID + 1}
		}
	}
	for i := range last {
		m.addRunLocked(&last[i])
	}
	m.mu.all.addRun(all)
}

// lastLabel is a label of the previous series being added. The next one is mostly its neighbour and has the same label. Then
// no lookup is needed, and its number only extends the run.
type lastLabel struct {
	name, value []byte
	pair        uint32
	run
}

// run is the numbers in [from, to).
type run struct{ from, to uint32 }

// extend extends the run by a number; false if the number does not follow the run.
func (r *run) extend(id uint32) bool {
	if r.from == r.to || r.to != id {
		return false
	}
	r.to++
	return true
}

func (m *Mem) addRunLocked(l *lastLabel) {
	if l.from < l.to {
		m.mu.pairs.at(l.pair).addRun(l.run)
	}
}

// pairLocked returns the number of a label, which it adds if necessary.
func (m *Mem) pairLocked(label, value []byte) uint32 {
	number, ok := m.mu.numbers[string(label)]
	if !ok {
		number = uint32(len(m.mu.names))
		m.mu.names = append(m.mu.names, name{text: string(label)})
		m.mu.numbers[m.mu.names[number].text] = number
		m.mu.storedBytes += int64(len(label))
	}
	hash := hashPair(number, value)
	if n, ok := m.mu.pairs.find(number, value, hash); ok {
		return n
	}

	var scratch [256]byte
	encoded := series.AppendPair(scratch[:0], label, value)
	n := m.mu.pairs.insert(pair{encoded: string(encoded), name: number, hash: hash})
	m.mu.storedBytes += int64(len(encoded))
	m.mu.names[number].pairs = append(m.mu.names[number].pairs, n)
	return n
}

// Remove removes series. It ignores numbers that are not in the index.
func (m *Mem) Remove(ids *roaring.Bitmap) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.removals++
	poorer := map[uint32]bool{} // names that lost a value
	for it := ids.Iterator(); it.HasNext(); {
		id := it.Next()
		if !m.mu.all.has(id) {
			continue
		}
		m.mu.all.remove(id)
		for n := range pairNumbers(m.mu.sets.get(id)) {
			p := m.mu.pairs.at(n)
			p.remove(id)
			m.mu.labels--
			m.mu.expandedBytes -= int64(len(m.mu.names[p.name].text) + len(p.value()))
			if p.len() == 0 {
				poorer[p.name] = true
			}
		}
		m.mu.sets.put(id, nil)
	}
	for number := range poorer {
		owner := &m.mu.names[number]
		owner.pairs = slices.DeleteFunc(owner.pairs, func(n uint32) bool {
			gone := m.mu.pairs.at(n).len() == 0
			if gone {
				m.mu.storedBytes -= int64(len(m.mu.pairs.at(n).encoded))
				m.mu.pairs.remove(n)
			}
			return gone
		})
		owner.ordered = nil
		owner.removals++
	}
}

// Removals returns a number that changes whenever series are removed.
func (m *Mem) Removals() uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.mu.removals
}

// LabelBytes returns the size of the labels in the index, and their size if each series had its own copy.
func (m *Mem) LabelBytes() (stored, expanded int64) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.mu.storedBytes, m.mu.expandedBytes
}

// Bytes returns about the memory of the index.
func (m *Mem) Bytes() int64 {
	const (
		// pairBytes is a distinct label without its text: the pair, its slots in the table and in its name, and short postings.
		pairBytes = 80
		// labelBytes is a label of one series: its number in the series' set, and the series' number in its postings.
		labelBytes = 4
	)
	m.mu.RLock()
	defer m.mu.RUnlock()
	setBytes := int64(len(m.mu.sets.pages)) * setsPerPage * spanBytes
	return m.mu.storedBytes + int64(m.mu.pairs.live)*pairBytes + m.mu.labels*labelBytes + setBytes
}

// pairNumbers yields the numbers in a set.
func pairNumbers(set []byte) func(yield func(uint32) bool) {
	return func(yield func(uint32) bool) {
		var n uint32
		shift := 0
		for i := range len(set) {
			n |= uint32(set[i]&0x7f) << shift
			if shift += 7; set[i] < 0x80 {
				if !yield(n) {
					return
				}
				n, shift = 0, 0
			}
		}
	}
}

// Reader reads labels of many series while holding the index's lock. Don't call the index itself between Read and Close.
type Reader struct{ m *Mem }

// Read returns a Reader. Close it soon, since additions wait for it.
func (m *Mem) Read() Reader {
	m.mu.RLock()
	return Reader{m}
}

// Close ends reading.
func (r Reader) Close() { r.m.mu.RUnlock() }

// AppendLabels appends the label bytes of a series to dst, or nothing if it is not in the index.
func (r Reader) AppendLabels(dst series.Labels, id uint32) series.Labels {
	for n := range pairNumbers(r.m.mu.sets.get(id)) {
		dst = append(dst, r.m.mu.pairs.at(n).encoded...)
	}
	return dst
}

// MetricName returns the metric name of a series, or "" if it has none or is not in the index.
func (r Reader) MetricName(id uint32) string {
	for n := range pairNumbers(r.m.mu.sets.get(id)) {
		if p := r.m.mu.pairs.at(n); r.m.mu.names[p.name].text == "__name__" {
			return p.value()
		}
	}
	return ""
}

// Equal reports whether ls are the labels of a series.
func (r Reader) Equal(id uint32, ls series.Labels) bool {
	var scratch [512]byte
	return string(r.AppendLabels(scratch[:0], id)) == string(ls)
}
