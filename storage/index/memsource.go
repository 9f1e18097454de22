package index

import (
	"slices"
	"sort"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"
)

var _ Source = (*Mem)(nil)

// All implements Source.
func (m *Mem) All() *roaring.Bitmap {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.mu.all.read()
}

// Postings implements Source.
func (m *Mem) Postings(name, value string) (*roaring.Bitmap, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	n, ok := m.findLocked(name, value)
	if !ok {
		return nil, nil
	}
	return m.mu.pairs.at(n).read(), nil
}

// AddPostings implements Source.
func (m *Mem) AddPostings(name, value string, to *Union) error {
	m.mu.RLock()
	n, ok := m.findLocked(name, value)
	m.mu.RUnlock()
	if ok {
		m.addValues(name, []labelValue{{text: value, pair: n}}, to)
	}
	return nil
}

// findLocked returns the number of a label, if any series has it.
func (m *Mem) findLocked(name, value string) (n uint32, ok bool) {
	number, ok := m.mu.numbers[name]
	if !ok {
		return 0, false
	}
	text := []byte(value)
	return m.mu.pairs.find(number, text, hashPair(number, text))
}

// AddChosen implements Source. choose runs without the index's lock, on the values at the time of the call.
func (m *Mem) AddChosen(name, prefix string, choose Chooser, to *Union) error {
	chosen := make([]labelValue, 0, labelRun)
	for _, value := range withPrefix(m.values(name), prefix) {
		add, more := choose(value.text)
		if add {
			chosen = append(chosen, value)
		}
		if len(chosen) == labelRun {
			m.addValues(name, chosen, to)
			chosen = chosen[:0]
		}
		if !more {
			break
		}
	}
	m.addValues(name, chosen, to)
	return nil
}

// addValues adds the postings of some values to a union. Long postings are joined without the lock.
func (m *Mem) addValues(name string, values []labelValue, to *Union) {
	var long []*roaring.Bitmap
	m.mu.RLock()
	number := m.mu.numbers[name]
	for _, value := range values {
		switch p := m.currentLocked(number, value); {
		case p == nil:
		case p.many == nil:
			to.AddSeries(p.few)
		default:
			long = append(long, p.read())
		}
	}
	m.mu.RUnlock()

	for _, b := range long {
		to.AddBitmap(b)
	}
}

// currentLocked returns the pair of a listed value of the name with that number. It returns nil if the value has been removed
// since, in which case another label may have its number.
func (m *Mem) currentLocked(name uint32, value labelValue) *pair {
	p := m.mu.pairs.at(value.pair)
	if p.len() == 0 || p.name != name || p.value() != value.text {
		return nil
	}
	return p
}

// Values implements Source. fn runs without the index's lock, on the values at the time of the call.
func (m *Mem) Values(name, prefix string, fn func(value string) bool) error {
	for _, value := range withPrefix(m.values(name), prefix) {
		if !fn(value.text) {
			break
		}
	}
	return nil
}

// Names implements Source.
func (m *Mem) Names(fn func(name string) bool) error {
	for _, name := range m.names() {
		if !fn(name) {
			break
		}
	}
	return nil
}

// value returns a series' value of a label, or "" if the series has no such label or has been removed.
func (m *Mem) value(id uint32, name string) string {
	m.mu.RLock()
	defer m.mu.RUnlock()
	number, ok := m.mu.numbers[name]
	if !ok {
		return ""
	}
	for n := range pairNumbers(m.mu.sets.get(id)) {
		if p := m.mu.pairs.at(n); p.name == number {
			return p.value()
		}
	}
	return ""
}

// names returns the sorted names.
func (m *Mem) names() []string {
	m.mu.RLock()
	var names []string
	for _, n := range m.mu.names {
		if len(n.pairs) > 0 {
			names = append(names, n.text)
		}
	}
	m.mu.RUnlock()
	slices.Sort(names)
	return names
}

// labelValue is a value of a label, with the number that its pair had when it was listed.
type labelValue struct {
	text string
	pair uint32
}

// withPrefix returns those of some sorted values that have a prefix.
func withPrefix(values []labelValue, prefix string) []labelValue {
	values = values[sort.Search(len(values), func(i int) bool { return values[i].text >= prefix }):]
	return values[:sort.Search(len(values), func(i int) bool { return !strings.HasPrefix(values[i].text, prefix) })]
}

// values returns the sorted values of a name, which are read-only. New values are sorted and merged into a copy without
// holding the lock, since that may take long.
func (m *Mem) values(name string) []labelValue {
	m.mu.RLock()
	number, ok := m.mu.numbers[name]
	if !ok {
		m.mu.RUnlock()
		return nil
	}
	owner := m.mu.names[number]
	var fresh []labelValue
	for _, n := range owner.pairs[len(owner.ordered):] {
		fresh = append(fresh, labelValue{text: m.mu.pairs.at(n).value(), pair: n})
	}
	m.mu.RUnlock()
	if len(fresh) == 0 {
		return owner.ordered
	}
	slices.SortFunc(fresh, func(a, b labelValue) int { return strings.Compare(a.text, b.text) })
	ordered := merged(owner.ordered, fresh)

	m.mu.Lock()
	defer m.mu.Unlock()
	now := &m.mu.names[number]
	if now.removals == owner.removals && len(now.ordered) < len(ordered) {
		now.ordered = ordered
	}
	return ordered
}

func merged(a, b []labelValue) []labelValue {
	if len(a) == 0 {
		return b
	}
	out := make([]labelValue, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		if a[0].text < b[0].text {
			out, a = append(out, a[0]), a[1:]
		} else {
			out, b = append(out, b[0]), b[1:]
		}
	}
	return append(append(out, a...), b...)
}
