package series

import (
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// Matches reports whether the series satisfies all matchers.
func (l Labels) Matches(ms []*labels.Matcher) bool {
	for _, m := range ms { // These are the cheapest, and the most likely to fail.
		if m.Type == labels.MatchEqual && string(l.Get(m.Name)) != m.Value {
			return false
		}
	}
	for _, m := range ms {
		if m.Type != labels.MatchEqual && !m.Matches(string(l.Get(m.Name))) {
			return false
		}
	}
	return true
}

// SelectorText returns matchers as a selector in braces.
func SelectorText(ms []*labels.Matcher) string {
	texts := make([]string, len(ms))
	for i, m := range ms {
		texts[i] = m.String()
	}
	return "{" + strings.Join(texts, ", ") + "}"
}

// ValuesOf returns all values that a matcher accepts, or nil if it does not list them.
func ValuesOf(m *labels.Matcher) []string {
	switch m.Type {
	case labels.MatchEqual:
		return []string{m.Value}
	case labels.MatchRegexp:
		return m.SetMatches()
	}
	return nil
}

// Disjoint reports whether it is evident that no series satisfies both lists of matchers.
func Disjoint(a, b []*labels.Matcher) bool {
	excludes := func(x, y *labels.Matcher) bool {
		values := ValuesOf(x)
		return len(values) > 0 && !slices.ContainsFunc(values, y.Matches)
	}
	for _, x := range a {
		for _, y := range b {
			if x.Name == y.Name && (excludes(x, y) || excludes(y, x)) {
				return true
			}
		}
	}
	return false
}

// Implies reports whether it is evident that every series that satisfies a also satisfies b.
func Implies(a, b []*labels.Matcher) bool {
	for _, y := range b {
		if !MatchesAll(y) && !slices.ContainsFunc(a, func(x *labels.Matcher) bool { return implies(x, y) }) {
			return false
		}
	}
	return true
}

func implies(x, y *labels.Matcher) bool {
	if x.Name != y.Name {
		return false
	}
	values := ValuesOf(x)
	return x.Type == y.Type && x.Value == y.Value || len(values) > 0 && !slices.ContainsFunc(values, func(v string) bool { return !y.Matches(v) })
}

// MatchesAll reports whether a matcher is one of the usual ways to select every series.
func MatchesAll(m *labels.Matcher) bool {
	present := m.Type == labels.MatchRegexp && m.Value == ".+" || m.Type == labels.MatchNotEqual && m.Value == ""
	return present && m.Name == model.MetricNameLabel || m.Type == labels.MatchRegexp && m.Value == ".*"
}
