package index

import (
	"slices"

	"github.com/prometheus/prometheus/model/labels"
)

// stringBytes is the memory of a string in a growing slice, besides its bytes.
const stringBytes = 32

// ValueFilter has matchers on the label whose values are listed. They decide by the value alone, so they need no postings.
type ValueFilter []*labels.Matcher

// SplitMatchers separates the matchers that filter the values of a label from those that select series. A matcher that lists the
// values to keep selects series, since it finds them without going through all values.
func SplitMatchers(name string, ms []*labels.Matcher) (filter ValueFilter, selecting []*labels.Matcher) {
	for _, m := range ms {
		listsValues := m.Type == labels.MatchEqual || m.Type == labels.MatchRegexp && len(m.SetMatches()) > 0
		if m.Name == name && !listsValues {
			filter = append(filter, m)
		} else {
			selecting = append(selecting, m)
		}
	}
	return filter, selecting
}

func (f ValueFilter) accepts(value string) bool {
	return !slices.ContainsFunc(f, func(m *labels.Matcher) bool { return !m.Matches(value) })
}

// prefix returns a prefix of all values that the filter accepts.
func (f ValueFilter) prefix() string {
	longest := ""
	for _, m := range f {
		if m.Type == labels.MatchRegexp && len(m.Prefix()) > len(longest) {
			longest = m.Prefix()
		}
	}
	return longest
}

// guardedBy returns src with periodic checks by take, and take itself, which may be nil. take is called before memory is
// allocated for a result.
func guardedBy(src Source, take func(bytes int64) error) (*guarded, func(bytes int64) error) {
	if take == nil {
		take = func(int64) error { return nil }
	}
	return &guarded{Source: src, check: func() error { return take(0) }}, take
}

// LabelValues returns the sorted values of the label name that the filter accepts. take is called before memory is allocated for
// them, and may stop it with an error; nil means no limit.
func LabelValues(src Source, take func(bytes int64) error, name string, filter ValueFilter) ([]string, error) {
	src, take = guardedBy(src, take)
	var (
		values []string
		failed error
	)
	err := src.Values(name, filter.prefix(), func(value string) bool {
		if !filter.accepts(value) {
			return true
		}
		failed = take(int64(len(value)) + stringBytes)
		values = append(values, value)
		return failed == nil
	})
	if failed != nil {
		return nil, failed
	}
	return values, err
}

// LabelNames returns the sorted label names. take is as in LabelValues.
func LabelNames(src Source, take func(bytes int64) error) ([]string, error) {
	src, take = guardedBy(src, take)
	var (
		names  []string
		failed error
	)
	err := src.Names(func(name string) bool {
		failed = take(int64(len(name)) + stringBytes)
		names = append(names, name)
		return failed == nil
	})
	if failed != nil {
		return nil, failed
	}
	return names, err
}
