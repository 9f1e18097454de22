package index

import (
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
)

// Label names and values of the head must belong to series with samples in the time range, which the index does not know. So
// series are checked one by one until one has samples; for a value in use that is mostly the first. If few series match, it
// is cheaper to go through their labels instead. Parts have most names and values, and know them without such checks, so
// these are left out.

// Present reports which series have samples in a time range.
type Present struct {
	// Has checks one series.
	Has func(id uint32) bool
	// All checks all series. It is cheaper once many checked series had no samples, as after a flush.
	All func() *roaring.Bitmap
}

// LabelSearch is a search for label names, or for values of a label.
type LabelSearch struct {
	Within  *roaring.Bitmap // the series to search; nil means all
	Known   []string        // sorted results that are not looked for
	Present Present
	Take    func(bytes int64) error // called before memory is allocated; may be nil
}

// labelRun is the number of values or series checked while holding the lock.
const labelRun = 256

// except returns the elements of a that are not in b. Both are sorted and not modified.
func except(a, b []string) []string {
	if len(b) == 0 {
		return a
	}
	var out []string
	for _, v := range a {
		for len(b) > 0 && b[0] < v {
			b = b[1:]
		}
		if len(b) == 0 || b[0] != v {
			out = append(out, v)
		}
	}
	return out
}

// LabelValues returns the sorted values of the label in present series, except known ones.
func (m *Mem) LabelValues(name string, search LabelSearch) ([]string, error) {
	const perSeries = 4 // Checking a series is cheaper than looking up a value.
	s := labelSearch{LabelSearch: search, mem: m}
	all := m.values(name)
	if s.Within != nil && s.Within.GetCardinality() < perSeries*uint64(len(all)) {
		return s.valuesOfSeries(name)
	}
	return s.valuesInUse(name, except(all, s.Known))
}

// LabelNames is LabelValues for label names.
func (m *Mem) LabelNames(search LabelSearch) ([]string, error) {
	s := labelSearch{LabelSearch: search, mem: m}
	missing := except(m.names(), s.Known)
	if s.Within != nil && len(missing) > 0 {
		return s.namesOfSeries(missing)
	}
	var names []string
	s.first = true
	for _, name := range missing {
		found, err := s.valuesInUse(name, m.values(name))
		if err != nil {
			return nil, err
		}
		if len(found) > 0 {
			names = append(names, name)
		}
	}
	return names, nil
}

type labelSearch struct {
	LabelSearch
	mem     *Mem
	absent  int  // number of checked series without samples
	settled bool // Every series in Within is present.
	first   bool // One value suffices.
}

// has reports whether a series of Within is present.
func (s *labelSearch) has(id uint32) bool {
	if s.settled || s.Present.Has(id) {
		return true
	}
	s.absent++
	return false
}

// settle checks all series at once when that is cheaper.
func (s *labelSearch) settle() {
	const few, perSeries = 256, 16
	if s.settled || s.absent < few || s.absent < s.mem.mu.all.len()/perSeries {
		return
	}
	all := s.Present.All()
	if s.Within != nil {
		all.And(s.Within)
	}
	s.Within, s.settled = all, true
}

// hold calls take for the memory of that many strings, of which found are the last ones.
func (s *labelSearch) hold(found []string) error {
	if s.Take == nil {
		return nil
	}
	bytes := int64(0)
	for _, v := range found {
		bytes += int64(len(v)) + stringBytes
	}
	return s.Take(bytes)
}

// valuesInUse returns the values that a present series has.
func (s *labelSearch) valuesInUse(name string, values []string) ([]string, error) {
	var found []string
	for len(values) > 0 {
		run := values[:min(len(values), labelRun)]
		values = values[len(run):]
		before := len(found)
		found = s.runInUse(found, name, run)
		if err := s.hold(found[before:]); err != nil {
			return nil, err
		}
		if s.first && len(found) > 0 {
			break
		}
	}
	return found, nil
}

func (s *labelSearch) runInUse(found []string, name string, run []string) []string {
	m := s.mem
	m.mu.RLock()
	defer m.mu.RUnlock()
	number, ok := m.mu.numbers[name]
	if !ok {
		return found
	}
	var text []byte
	for _, value := range run {
		text = append(text[:0], value...)
		if n, ok := m.mu.pairs.find(number, text, hashPair(number, text)); ok && s.any(&m.mu.pairs.at(n).postings) {
			found = append(found, value)
			if s.first {
				break
			}
		}
	}
	return found
}

// any reports whether one of the series is present.
func (s *labelSearch) any(p *postings) bool {
	s.settle()
	if p.many == nil {
		return slices.ContainsFunc(p.few, func(id uint32) bool {
			return (s.Within == nil || s.Within.Contains(id)) && s.has(id)
		})
	}
	set := p.many.set
	if s.Within != nil {
		if found := set.Intersects(s.Within); !found || s.settled {
			return found
		}
		set = roaring.And(set, s.Within)
	}
	found := false
	set.Iterate(func(id uint32) bool {
		found = s.has(id)
		return !found
	})
	return found
}

// valuesOfSeries collects the values from the labels of the series.
func (s *labelSearch) valuesOfSeries(name string) ([]string, error) {
	m := s.mem
	var (
		found    []string
		last     = ^uint32(0) // Neighbours mostly have the same label.
		removals uint32
	)
	seen := make(map[uint32]bool, min(labelRun, s.Within.GetCardinality())) // labels by number
	err := s.each(func(id uint32) {
		number, ok := m.mu.numbers[name]
		if !ok {
			return
		}
		if now := m.mu.names[number].removals; now != removals { // The number may belong to another label now.
			removals, last = now, ^uint32(0)
			clear(seen)
		}
		for n := range pairNumbers(m.mu.sets.get(id)) {
			if n == last {
				return
			}
			if p := m.mu.pairs.at(n); p.name == number {
				if !seen[n] {
					if _, known := slices.BinarySearch(s.Known, p.value()); known {
						seen[n] = true
					} else if s.has(id) {
						seen[n] = true
						found = append(found, p.value())
					}
				}
				if seen[n] {
					last = n
				}
				return
			}
		}
	}, func() bool { return false })
	if err == nil {
		err = s.hold(found)
	}
	slices.Sort(found)
	return slices.Compact(found), err
}

// namesOfSeries collects the missing names from the labels of the series until all are found.
func (s *labelSearch) namesOfSeries(missing []string) ([]string, error) {
	m := s.mem
	var (
		names []string
		seen  []bool // by number: found, or not missing
	)
	err := s.each(func(id uint32) {
		set := m.mu.sets.get(id)
		for number := len(seen); number < len(m.mu.names); number++ {
			_, wanted := slices.BinarySearch(missing, m.mu.names[number].text)
			seen = append(seen, !wanted)
		}
		fresh := false
		for n := range pairNumbers(set) {
			fresh = fresh || !seen[m.mu.pairs.at(n).name]
		}
		if !fresh || !s.has(id) {
			return
		}
		for n := range pairNumbers(set) {
			if name := m.mu.pairs.at(n).name; !seen[name] {
				seen[name] = true
				names = append(names, m.mu.names[name].text)
			}
		}
	}, func() bool { return len(names) == len(missing) })
	if err == nil {
		err = s.hold(names)
	}
	slices.Sort(names)
	return names, err
}

// each calls fn under the lock for each series in Within, until done returns true. It releases the lock in between.
func (s *labelSearch) each(fn func(id uint32), done func() bool) error {
	buf := make([]uint32, min(labelRun, s.Within.GetCardinality()))
	for it := s.Within.ManyIterator(); ; {
		run := buf[:it.NextMany(buf)]
		if len(run) == 0 {
			return nil
		}
		if s.Take != nil {
			if err := s.Take(0); err != nil {
				return err
			}
		}
		s.mem.mu.RLock()
		for _, id := range run {
			fn(id)
		}
		ended := done()
		s.mem.mu.RUnlock()
		if ended {
			return nil
		}
	}
}
