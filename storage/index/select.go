package index

import (
	"cmp"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// Select returns the series that all matchers match. The caller owns the result.
func Select(src Source, ms []*labels.Matcher) (*roaring.Bitmap, error) {
	s := selection{src: src}
	if g, ok := src.(*guarded); ok {
		src, s.guard = g.Source, g
	}
	s.mem, _ = src.(*Mem)
	s.names, _ = src.(nameSource)

	for _, m := range inOrder(ms) {
		err := s.apply(m)
		if err != nil {
			return nil, err
		}
		if s.left != nil && s.left.IsEmpty() {
			return s.left, nil
		}
	}
	if s.left == nil {
		s.left = src.All().Clone()
	}
	return s.left, nil
}

// inOrder sorts matchers by their cost and expected selectivity.
func inOrder(ms []*labels.Matcher) []*labels.Matcher {
	type ranked struct {
		*labels.Matcher
		rank int
	}
	all := make([]ranked, len(ms))
	for i, m := range ms {
		all[i] = ranked{m, rank(m)} // Rank once, since a matcher may list thousands of values.
	}
	slices.SortStableFunc(all, func(a, b ranked) int { return cmp.Compare(a.rank, b.rank) })
	ms = make([]*labels.Matcher, len(all))
	for i := range all {
		ms[i] = all[i].Matcher
	}
	return ms
}

func rank(m *labels.Matcher) int {
	sets := len(m.SetMatches()) > 0
	switch {
	case m.Matches(""): // These only exclude series.
		if m.Type == labels.MatchNotEqual || sets {
			return 5
		}
		return 6
	case m.Type == labels.MatchEqual && m.Name == model.MetricNameLabel:
		return 0
	case m.Type == labels.MatchEqual:
		return 1
	case sets:
		return 2
	case m.Prefix() != "":
		return 3
	}
	return 4
}

// selection is an intermediate result: the series that the matchers so far have selected, nil before the first.
type selection struct {
	src   Source
	guard *guarded   // the source, if it is one
	mem   *Mem       // the source, if it also knows the labels of each series
	names nameSource // the source, if it is one
	left  *roaring.Bitmap
}

// fewSeries is the number of series up to which a regular expression is matched against their own values, rather than against
// all values of the label.
const fewSeries = 16

func (s *selection) apply(m *labels.Matcher) error {
	switch empty := m.Matches(""); {
	case m.Type == labels.MatchEqual && !empty:
		return s.keepValue(m.Name, m.Value)
	case s.mem != nil && s.left != nil && (m.Type == labels.MatchRegexp || m.Type == labels.MatchNotRegexp) && s.left.GetCardinality() <= fewSeries:
		return s.filter(m)
	case empty:
		return s.drop(m)
	}
	return s.keep(m)
}

// filter keeps the series whose own value of the label m matches.
func (s *selection) filter(m *labels.Matcher) error {
	for _, id := range s.left.ToArray() {
		value := s.mem.value(id, m.Name)
		if err := s.guard.visit(value); err != nil {
			return err
		}
		if !m.Matches(value) {
			s.left.Remove(id)
		}
	}
	return nil
}

func (s *selection) keepValue(name, value string) error {
	p, err := s.src.Postings(name, value)
	switch {
	case err != nil:
		return err
	case p == nil:
		s.left = roaring.New()
	case s.left == nil:
		s.left = p.Clone()
	default:
		s.left.And(p)
	}
	return nil
}

// keep keeps the series that have the label with a value that m matches.
func (s *selection) keep(m *labels.Matcher) error {
	found, err := s.join(m, true)
	if err != nil {
		return err
	}
	if s.left != nil {
		found.And(s.left)
	}
	s.left = found
	return nil
}

// drop removes the series that have the label with a value that m does not match.
func (s *selection) drop(m *labels.Matcher) error {
	found, err := s.join(m, false)
	if err != nil {
		return err
	}
	if s.left == nil {
		s.left = s.src.All().Clone()
	}
	s.left.AndNot(found)
	return nil
}

// join returns the series with a value that m matches or, if matching is false, does not match. It may leave out those that are
// no longer selected. The caller owns the result.
func (s *selection) join(m *labels.Matcher, matching bool) (*roaring.Bitmap, error) {
	if treatsValuesAlike(m) && m.Matches("any") != matching {
		return roaring.New(), nil
	}
	if treatsValuesAlike(m) && s.names != nil {
		found, err := s.names.WithName(m.Name)
		if err != nil || found != nil {
			return found, err
		}
	}

	union := Union{within: s.left}
	if err := addValues(s.src, m, matching, &union); err != nil {
		return nil, err
	}
	return union.bitmap(), nil
}

// treatsValuesAlike reports whether m gives the same result for all values that are not empty.
func treatsValuesAlike(m *labels.Matcher) bool {
	isRegexp := m.Type == labels.MatchRegexp || m.Type == labels.MatchNotRegexp
	return m.Value == "" || isRegexp && (m.Value == ".+" || m.Value == ".*")
}

// addValues adds the postings of each value that m matches or, if matching is false, does not match. If m lists its values, it does
// not go through all values of the label.
func addValues(src Source, m *labels.Matcher, matching bool, to *Union) error {
	listed := m.SetMatches()
	if !matching && (m.Type == labels.MatchEqual || m.Type == labels.MatchRegexp) ||
		matching && (m.Type == labels.MatchNotEqual || m.Type == labels.MatchNotRegexp) {
		listed = nil // The list has the wrong values for this case.
	} else if m.Type == labels.MatchNotEqual && m.Value != "" {
		listed = []string{m.Value}
	}
	if len(listed) > 0 {
		if !slices.IsSorted(listed) {
			slices.Sort(listed)
		}
		return addListed(src, m.Name, slices.Compact(listed), to)
	}

	// The values that the regular expression itself matches have its prefix.
	prefix := ""
	if matching == (m.Type == labels.MatchRegexp) {
		prefix = m.Prefix()
	}
	return src.AddChosen(m.Name, prefix, func(value string) (add, more bool) { return m.Matches(value) == matching, true }, to)
}

// addListed adds the postings of the values in a sorted list. For a long list it goes through the label's values, unless these turn
// out to be far more: then looking up each listed value is cheaper.
func addListed(src Source, name string, listed []string, to *Union) error {
	const (
		long      = 32
		perLookup = 8 // number of values passed in the time of a lookup
	)
	if len(listed) >= long {
		left := perLookup * len(listed)
		err := src.AddChosen(name, "", func(value string) (add, more bool) {
			for len(listed) > 0 && listed[0] <= value {
				add = listed[0] == value
				listed = listed[1:]
			}
			left--
			return add, left > 0 && len(listed) > 0
		}, to)

		sawAllValues := left > 0
		if err != nil || sawAllValues {
			return err
		}
	}

	for _, value := range listed {
		if err := src.AddPostings(name, value, to); err != nil {
			return err
		}
	}
	return nil
}
