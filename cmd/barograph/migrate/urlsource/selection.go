package urlsource

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/valuerange"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	nameLabel = model.MetricNameLabel
	// maxSelections bounds the number of requests for a window.
	maxSelections = 10_000
	// maxBoundaryBytes bounds the size of the matchers that divide a selection.
	maxBoundaryBytes = 200
)

// selection is a set of series that one request asks for.
type selection struct {
	matchers []*labels.Matcher
	// external are the names of the labels that the source adds to all of these series.
	external []string
	// dividedBy is the label of its last division.
	dividedBy string
	// guessed are the boundaries at which the selection was divided without a list of its values.
	guessed []string
}

// String returns the selector.
func (s selection) String() string { return Selector(s.matchers) }

// Selector returns matchers in the syntax of PromQL.
func Selector(matchers []*labels.Matcher) string {
	texts := make([]string, len(matchers))
	for i, m := range matchers {
		name := m.Name
		if !model.LegacyValidation.IsValidLabelName(name) {
			name = strconv.Quote(name)
		}
		texts[i] = name + m.Type.String() + strconv.Quote(m.Value)
	}
	return "{" + strings.Join(texts, ",") + "}"
}

// with returns the selection narrowed by a matcher.
func (s selection) with(m *labels.Matcher) selection {
	s.matchers = append(slices.Clip(s.matchers), m)
	return s
}

// admits reports whether a series of the selection may have this value of a label.
func (s selection) admits(name, value string) bool {
	return !slices.ContainsFunc(s.matchers, func(m *labels.Matcher) bool { return m.Name == name && !m.Matches(value) })
}

// halves divides a selection at the median value of a label. It returns nil if no label has several values.
//
// The second half is the negation of the first, so together they have every series, whatever the source has listed.
func (s *Source) halves(ctx context.Context, sel selection, span series.Span) ([]selection, error) {
	if len(s.selections) >= maxSelections {
		return nil, fmt.Errorf("it has %d parts already", maxSelections)
	}
	names, err := s.list(ctx, "/api/v1/labels", &sel, span)
	if err != nil && ctx.Err() == nil {
		names, err = s.list(ctx, "/api/v1/labels", nil, span)
	}
	if err != nil {
		return nil, err
	}
	names = sel.labelsToTry(names)

	for _, name := range names {
		values, err := s.list(ctx, valuesPath(name), &sel, span)
		if err != nil { // The selection exceeds a limit there too.
			continue
		}
		if halves := sel.divideAtMedian(name, values); halves != nil {
			return halves, nil
		}
	}
	return s.halvesByAllValues(ctx, sel, names, span)
}

// halvesByAllValues is for a selection whose own values the source does not list, or only in part. It uses those of all series.
func (s *Source) halvesByAllValues(ctx context.Context, sel selection, names []string, span series.Span) ([]selection, error) {
	var longestName string
	var longest []string
	for _, name := range names {
		// A label that the selection lacks would divide nothing.
		having := sel.with(labels.MustNewMatcher(labels.MatchNotEqual, name, ""))
		if some, err := s.readsAny(ctx, having.matchers, span); err == nil && !some {
			continue
		}

		values, err := s.list(ctx, valuesPath(name), nil, span)
		if err != nil {
			return nil, err
		}
		if halves := sel.divideAtMedian(name, values); halves != nil {
			return halves, nil
		}
		if len(values) > len(longest) {
			longestName, longest = name, values
		}
	}

	// VictoriaMetrics cuts off a long list without saying so, and the listed values may then all lie outside the selection.
	if len(longest) < 2 || !s.IsVictoriaMetrics() {
		return nil, nil
	}
	return sel.divideByPrefix(longestName, longest), nil
}

// labelsToTry returns the labels by which the selection may be divided, the most promising first. Those are the one that has
// divided it last, and those for which the source is most likely to have short lists.
func (s selection) labelsToTry(listed []string) []string {
	var names []string
	for _, name := range slices.Concat([]string{s.dividedBy, nameLabel, model.JobLabel, model.InstanceLabel}, listed) {
		if model.LegacyValidation.IsValidLabelName(name) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

func valuesPath(label string) string { return "/api/v1/label/" + label + "/values" }

// divideAtMedian divides a selection at the median of those values of a label that it admits. It returns nil for fewer than two.
func (s selection) divideAtMedian(name string, values []string) []selection {
	values = slices.DeleteFunc(slices.Clone(values), func(value string) bool { return !s.admits(name, value) })
	slices.Sort(values)
	values = slices.Compact(values)
	if len(values) < 2 {
		return nil
	}

	middle := len(values) / 2
	pattern, ok := patternBelow(values[middle-1], values[middle])
	if !ok {
		return nil
	}
	s.dividedBy = name
	return []selection{
		s.with(labels.MustNewMatcher(labels.MatchRegexp, name, pattern)),
		s.with(labels.MustNewMatcher(labels.MatchNotRegexp, name, pattern)),
	}
}

// divideByPrefix divides a selection by a label whose list of values is cut off. In place of the missing values it takes the
// shortest guesses that divide it. They are no longer than the last listed value.
func (s selection) divideByPrefix(name string, listed []string) []selection {
	last := slices.Max(listed)
	var guesses []string
	var halves []selection
	for length := 0; halves == nil && length < len(last); length++ {
		guesses = s.guess(name, append([]string{last}, s.guessed...), length)
		halves = s.divideAtMedian(name, guesses)
	}

	// Each half keeps its first guess, to whose prefix later divisions add characters.
	slices.Sort(guesses)
	for i, half := range halves {
		first := slices.IndexFunc(guesses, func(guess string) bool { return half.admits(name, guess) })
		halves[i].guessed = append(slices.Clip(s.guessed), guesses[first])
	}
	return halves
}

// guess returns values that the selection admits: a prefix of a known one, followed by any printable ASCII character.
func (s selection) guess(name string, known []string, prefixLength int) (guesses []string) {
	prefixes := map[string]bool{}
	for _, value := range known {
		if len(value) >= prefixLength && utf8.ValidString(value[:prefixLength]) {
			prefixes[value[:prefixLength]] = true
		}
	}
	for prefix := range prefixes {
		for c := '!'; c <= '~'; c++ {
			if guess := prefix + string(c); s.admits(name, guess) {
				guesses = append(guesses, guess)
			}
		}
	}
	return guesses
}

// list returns those label names or values that can be boundaries: of a selection, or of all series if it is nil.
func (s *Source) list(ctx context.Context, path string, sel *selection, span series.Span) ([]string, error) {
	params := url.Values{"start": {seconds(span.Mint)}, "end": {seconds(span.Maxt)}}
	if s.IsVictoriaMetrics() {
		params = s.victoriaRange(span)
	}
	if params == nil {
		return nil, nil
	}
	if sel != nil {
		params.Set("match[]", sel.String())
	}

	var all []string
	err := s.getData(ctx, path, params, &all)
	return slices.DeleteFunc(all, func(value string) bool { return !canDivide(value) }), err
}

// canDivide reports whether a value can be the source of a boundary.
func canDivide(value string) bool {
	return value != "" && utf8.ValidString(value) && !strings.ContainsFunc(value, func(r rune) bool { return r <= valuerange.LowestRune })
}

// patternBelow returns a regular expression that matches lower, but not upper, and that splits all other values at one point in
// between. It returns false if the two have too long a common prefix.
func patternBelow(lower, upper string) (string, bool) {
	boundary := upper
	for end := range upper {
		if upper[:end] > lower {
			boundary = upper[:end]
			break
		}
	}
	return valuerange.Below(boundary), len(boundary) <= maxBoundaryBytes
}
