package scope

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/series"
)

// Scope is a set of series.
type Scope struct {
	labels   labels.Labels
	pairs    []series.Pair     // the labels again
	matchers []*labels.Matcher // including one for each label
	key      string
}

// New returns the scope of the series that have the forced labels and satisfy all matchers. It is nil if there are neither.
func New(forced labels.Labels, matchers []*labels.Matcher) *Scope {
	if forced.IsEmpty() && len(matchers) == 0 {
		return nil
	}
	s := &Scope{labels: forced}
	forced.Range(func(l labels.Label) {
		s.pairs = append(s.pairs, series.Pair{Name: []byte(l.Name), Value: []byte(l.Value)})
		s.matchers = append(s.matchers, labels.MustNewMatcher(labels.MatchEqual, l.Name, l.Value))
	})
	s.matchers = slices.Clip(append(s.matchers, matchers...))
	s.key = forced.String() + s.String()
	return s
}

// Labels returns the labels that are forced on writes.
func (s *Scope) Labels() labels.Labels {
	if s == nil {
		return labels.EmptyLabels()
	}
	return s.labels
}

// Matchers returns the matchers of the scope, including those for its labels. They are read-only.
func (s *Scope) Matchers() []*labels.Matcher {
	if s == nil {
		return nil
	}
	return s.matchers
}

// Key identifies the scope in caches. Scopes with the same key treat every read and write alike. It is empty for nil.
func (s *Scope) Key() string {
	if s == nil {
		return ""
	}
	return s.key
}

// String returns the scope as a selector.
func (s *Scope) String() string {
	texts := make([]string, len(s.Matchers()))
	for i, m := range s.Matchers() {
		texts[i] = m.String()
	}
	return "{" + strings.Join(texts, ", ") + "}"
}

// Restrict returns matchers that select only those series of ms that are in the scope. It does not modify ms.
func (s *Scope) Restrict(ms []*labels.Matcher) []*labels.Matcher {
	if s == nil {
		return ms
	}
	return slices.Concat(ms, s.matchers)
}

// Contains reports whether a series is in the scope. get returns the value of a label, or "" if the series lacks it.
func (s *Scope) Contains(get func(name string) string) bool { return s.failing(get) == nil }

func (s *Scope) failing(get func(name string) string) *labels.Matcher {
	for _, m := range s.Matchers() {
		if !m.Matches(get(m.Name)) {
			return m
		}
	}
	return nil
}

// Violation is the error for a series that may not be written.
type Violation struct {
	// Matcher is the first one that the series fails.
	Matcher *labels.Matcher
}

// Error implements error.
func (v *Violation) Error() string {
	return fmt.Sprintf("the user may only write series with %s", v.Matcher)
}

// Force adds the forced labels that a series lacks, and returns a *Violation if it has another value for one of them, or is
// outside the scope for another reason. pairs may be unsorted, and are modified. The caller must reject duplicate names.
func (s *Scope) Force(pairs []series.Pair) ([]series.Pair, error) {
	if s == nil {
		return pairs, nil
	}
	index := func(name string) int {
		return slices.IndexFunc(pairs, func(p series.Pair) bool { return string(p.Name) == name })
	}
	for i, forced := range s.pairs {
		if at := index(s.matchers[i].Name); at < 0 {
			pairs = append(pairs, forced)
		} else if len(pairs[at].Value) == 0 {
			pairs[at] = forced
		} else if string(pairs[at].Value) != s.matchers[i].Value {
			return pairs, &Violation{s.matchers[i]}
		}
	}
	for _, m := range s.matchers[len(s.pairs):] {
		value := ""
		if at := index(m.Name); at >= 0 {
			value = string(pairs[at].Value)
		}
		if !m.Matches(value) {
			return pairs, &Violation{m}
		}
	}
	return pairs, nil
}

// ForceLabels is Force for a label set.
func (s *Scope) ForceLabels(ls labels.Labels) (labels.Labels, error) {
	if s == nil {
		return ls, nil
	}
	b := labels.NewBuilder(ls)
	s.labels.Range(func(l labels.Label) {
		if ls.Get(l.Name) == "" {
			b.Set(l.Name, l.Value)
		}
	})
	if m := s.failing(b.Get); m != nil {
		return ls, &Violation{m}
	}
	return b.Labels(), nil
}
