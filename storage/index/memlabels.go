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
	// Warm announces that some series will be checked. It may be nil.
	Warm func(ids []uint32)
	// All checks all series. It is cheaper once many checked series had no samples, as after a flush.
	All func() *roaring.Bitmap
}

// LabelSearch is a search for label names, or for values of a label.
type LabelSearch struct {
	Within  *roaring.Bitmap // the series to search; nil means all
	Known   []string        // sorted results that are not looked for
	Filter  ValueFilter     // for a search of values
	Present Present
	Take    func(bytes int64) error // called before memory is allocated; may be nil
}

// labelRun is the number of values or series checked while holding the lock.
const labelRun = 256

// LabelValues returns the sorted values of the label in present series, except known ones.
func (m *Mem) LabelValues(name string, search LabelSearch) ([]string, error) {
	const perSeries = 4 // Checking a series is cheaper than looking up a value.
	s := m.newLabelSearch(search)
	all := withPrefix(m.values(name), s.Filter.prefix())
	if s.Within != nil && s.Within.GetCardinality() < perSeries*uint64(len(all)) {
		return s.valuesOfSeries(name)
	}
	return s.valuesInUse(name, all, s.Known)
}

// LabelNames is LabelValues for label names.
func (m *Mem) LabelNames(search LabelSearch) ([]string, error) {
	s := m.newLabelSearch(search)
	missing := slices.DeleteFunc(m.names(), s.isKnown)
	if s.Within != nil && len(missing) > 0 {
		return s.namesOfSeries(missing)
	}
	var names []string
	s.first = true
	for _, name := range missing {
		found, err := s.valuesInUse(name, m.values(name), nil)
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
	guard   *guarded
	ahead   []uint32 // scratch space for Present.Warm
	absent  int      // number of checked series without samples
	settled bool     // Every series in Within is present.
	first   bool     // One value suffices.
}

func (m *Mem) newLabelSearch(search LabelSearch) *labelSearch {
	s := &labelSearch{LabelSearch: search, mem: m}
	s.guard, s.Take = guardedBy(m, search.Take)
	return s
}

func (s *labelSearch) isKnown(text string) bool {
	_, known := slices.BinarySearch(s.Known, text)
	return known
}

// accepts applies the filter to a value. That may take long, so the caller must not hold the lock.
func (s *labelSearch) accepts(value string) (bool, error) {
	if len(s.Filter) == 0 {
		return true, nil
	}
	if err := s.guard.visit(value); err != nil {
		return false, err
	}
	return s.Filter.accepts(value), nil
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

// hold calls Take for the memory of some results.
func (s *labelSearch) hold(found []string) error {
	bytes := int64(0)
	for _, v := range found {
		bytes += int64(len(v)) + stringBytes
	}
	return s.Take(bytes)
}

// valuesInUse returns those of the sorted values that the filter accepts and a present series has, except the known ones.
func (s *labelSearch) valuesInUse(name string, values []labelValue, known []string) ([]string, error) {
	var found []string
	candidates := make([]labelValue, 0, min(len(values), labelRun))
	for run := range slices.Chunk(values, labelRun) {
		candidates = candidates[:0]
		for _, value := range run {
			for len(known) > 0 && known[0] < value.text {
				known = known[1:]
			}
			if len(known) > 0 && known[0] == value.text {
				continue
			}
			accepted, err := s.accepts(value.text)
			if err != nil {
				return nil, err
			}
			if accepted {
				candidates = append(candidates, value)
			}
		}

		before := len(found)
		found = s.appendInUse(found, name, candidates)
		if err := s.hold(found[before:]); err != nil {
			return nil, err
		}
		if s.first && len(found) > 0 {
			break
		}
	}
	return found, nil
}

// appendInUse appends the values that a present series has.
func (s *labelSearch) appendInUse(found []string, name string, values []labelValue) []string {
	m := s.mem
	m.mu.RLock()
	defer m.mu.RUnlock()
	number := m.mu.numbers[name]

	// The first series of a value mostly decides. These lie all over the memory, so the CPU had better fetch them together.
	s.ahead = s.ahead[:0]
	for _, value := range values {
		if few := m.mu.pairs.at(value.pair).few; len(few) > 0 {
			s.ahead = append(s.ahead, few[0])
		}
	}
	if s.Present.Warm != nil && !s.first {
		s.Present.Warm(s.ahead)
	}

	for _, value := range values {
		if p := m.currentLocked(number, value); p != nil && s.any(&p.postings) {
			found = append(found, value.text)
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
		found, candidates []string
		seen              roaring.Bitmap // labels by number
		removals          uint32
	)
	collect := func(run []uint32) {
		number, ok := m.mu.numbers[name]
		if !ok {
			return
		}
		if now := m.mu.names[number].removals; now != removals { // A number may belong to another label now.
			removals = now
			seen.Clear()
		}

		last := ^uint32(0) // Neighbours mostly have the same label.
		for _, id := range run {
			for n := range pairNumbers(m.mu.sets.get(id)) {
				if n == last {
					break
				}
				p := m.mu.pairs.at(n)
				if p.name != number {
					continue
				}

				switch {
				case seen.Contains(n):
					last = n
				case s.isKnown(p.value()):
					seen.Add(n)
				case s.has(id):
					seen.Add(n)
					candidates = append(candidates, p.value())
				}
				break
			}
		}
	}

	for run := range s.runs {
		m.mu.RLock()
		candidates = candidates[:0]
		collect(run)
		m.mu.RUnlock()

		before := len(found)
		for _, value := range candidates {
			accepted, err := s.accepts(value)
			if err != nil {
				return nil, err
			}
			if accepted {
				found = append(found, value)
			}
		}
		if err := s.hold(found[before:]); err != nil {
			return nil, err
		}
	}
	slices.Sort(found)
	return slices.Compact(found), nil
}

// namesOfSeries collects the missing names from the labels of the series until all are found.
func (s *labelSearch) namesOfSeries(missing []string) ([]string, error) {
	m := s.mem
	var (
		names []string
		seen  []bool // by number: found, or not missing
	)
	collect := func(id uint32) {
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
	}

	for run := range s.runs {
		before := len(names)
		m.mu.RLock()
		for _, id := range run {
			collect(id)
		}
		m.mu.RUnlock()

		if err := s.hold(names[before:]); err != nil {
			return nil, err
		}
		if len(names) == len(missing) {
			break
		}
	}
	slices.Sort(names)
	return names, nil
}

// runs yields the series in Within, as many at a time as may be checked while holding the lock.
func (s *labelSearch) runs(yield func(run []uint32) bool) {
	buf := make([]uint32, min(labelRun, s.Within.GetCardinality()))
	for it := s.Within.ManyIterator(); ; {
		run := buf[:it.NextMany(buf)]
		if len(run) == 0 || !yield(run) {
			return
		}
	}
}
