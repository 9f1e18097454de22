package block

import (
	"maps"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// summarizer collects the summary of a part and its postings from series that come in ordinal order.
type summarizer struct {
	labelBytes int64
	days       map[int64]*roaring.Bitmap  // by chunk.Day; nil once they can't be recorded
	names      map[string]*roaring.Bitmap // nil once there are too many

	scratch []int64
}

func newSummarizer() *summarizer {
	return &summarizer{days: map[int64]*roaring.Bitmap{}, names: map[string]*roaring.Bitmap{}}
}

func (s *summarizer) add(ordinal uint32, ls series.Labels, chunks []chunk.Chunk) {
	s.labelBytes += int64(len(ls))
	if s.names != nil && !s.addNames(ordinal, ls) {
		s.names = nil
	}
	if s.days != nil && !s.addDays(ordinal, chunks) {
		s.days = nil
	}

	// Neighbours mostly have the same names, so a full container shrinks to a few runs.
	if ordinal%containerValues == containerValues-1 {
		for _, ordinals := range s.names {
			ordinals.RunOptimize()
		}
	}
}

func (s *summarizer) addNames(ordinal uint32, ls series.Labels) (ok bool) {
	for name := range ls.All() {
		ordinals := s.names[string(name)]
		if ordinals == nil {
			ordinals = roaring.New()
			s.names[string(name)] = ordinals
		}
		ordinals.Add(ordinal)
	}
	return len(s.names) <= maxSummaryNames
}

func (s *summarizer) addDays(ordinal uint32, chunks []chunk.Chunk) (ok bool) {
	for _, c := range chunks {
		days, err := chunk.AppendDays(s.scratch[:0], c)
		if err != nil {
			return false // A builder copies chunks as they are. Whoever reads this one reports it.
		}
		s.scratch = days

		for _, day := range days {
			if s.days[day] == nil {
				s.days[day] = roaring.New()
			}
			s.days[day].Add(ordinal)
		}
	}
	return len(s.days) <= maxSummaryDays
}

// summary returns the summary of the part to which all series have been added.
func (s *summarizer) summary(m *Meta) summary {
	sum := summary{labelBytes: s.labelBytes, names: uint32(len(s.names))}
	if n := m.dayCount(); s.days != nil && n > 1 && n <= maxSummaryDays {
		sum.days = uint32(n)
		for _, ordinals := range s.days {
			sum.seriesDays += int64(ordinals.GetCardinality())
		}
	}
	return sum
}

// write writes the sections Summary, Days and Names.
func (s *summarizer) write(w *indexWriter, m *Meta) error {
	sum := s.summary(m)
	if err := w.tables.set(keys.AppendSummary(nil, m.Part), sum.encode()); err != nil {
		return err
	}

	for n := range sum.days {
		var err error
		key := keys.AppendBlock(nil, m.Part, keys.Days, n)
		if ordinals := s.days[chunk.Day(m.MinT)+int64(n)]; ordinals != nil {
			err = w.postings(key, ordinals)
		} else {
			err = w.tables.set(key, nil) // A missing row means corruption.
		}
		if err != nil {
			return err
		}
	}

	for _, name := range slices.Sorted(maps.Keys(s.names)) {
		if err := w.postings(keys.AppendName(nil, m.Part, name), s.names[name]); err != nil {
			return err
		}
	}
	return nil
}
