package chunk

// SetOf returns a set of series that are sorted by series.Compare. It keeps the slice.
func SetOf(all []Series) SeriesSet { return &sliceSet{all: all} }

type sliceSet struct {
	all  []Series
	next int
}

func (s *sliceSet) Next() bool {
	if s.next >= len(s.all) {
		return false
	}
	s.next++
	return true
}

func (s *sliceSet) At() Series   { return s.all[s.next-1] }
func (s *sliceSet) Left() int    { return len(s.all) - s.next }
func (s *sliceSet) Err() error   { return nil }
func (s *sliceSet) Close() error { return nil }
