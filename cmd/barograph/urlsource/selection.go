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

	"github.com/barograph-db/barograph/cmd/barograph/valuerange"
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
	// guessed are the boundaries at which the selection was divided without a list of its values.
	guessed []string
}

// String returns the selector.
func (s selection) String() string { return selector(s.matchers) }

func selector(matchers []*labels.Matcher) string {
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
	names, _, err := s.list(ctx, "/api/v1/labels", sel, span)
	if err != nil {
		return nil, err
	}

	// The index of the source is most likely to have short lists for these.
	preferred := []string{nameLabel, model.JobLabel, model.InstanceLabel}
	names = slices.DeleteFunc(names, func(name string) bool {
		return slices.Contains(preferred, name) || !model.LegacyValidation.IsValidLabelName(name)
	})

	// VictoriaMetrics cuts off a long list without saying so. That matters for a list of all series, whose values may then all
	// lie outside the selection.
	var longest struct {
		name   string
		values []string
	}
	for _, name := range slices.Concat(preferred, names) {
		values, filtered, err := s.list(ctx, "/api/v1/label/"+name+"/values", sel, span)
		if err != nil {
			return nil, err
		}
		values = slices.DeleteFunc(values, func(value string) bool { return !canDivide(value) })
		if halves := sel.divideAtMedian(name, values); halves != nil {
			return halves, nil
		}
		if !filtered && len(values) > len(longest.values) {
			longest.name, longest.values = name, values
		}
	}
	if len(longest.values) < 2 || !s.IsVictoriaMetrics() {
		return nil, nil
	}
	return sel.divideByPrefix(longest.name, longest.values), nil
}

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
	return []selection{
		s.with(labels.MustNewMatcher(labels.MatchRegexp, name, pattern)),
		s.with(labels.MustNewMatcher(labels.MatchNotRegexp, name, pattern)),
	}
}

// divideByPrefix divides a selection by a label whose list of values is cut off. In place of the missing values it takes the
// prefixes of the last listed one, and of earlier guesses, followed by any letter or digit. Guesses are no longer than that value.
func (s selection) divideByPrefix(name string, listed []string) []selection {
	const characters = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	last := slices.Max(listed)

	var guesses []string
	for _, known := range append([]string{last}, s.guessed...) {
		for end := range known + "." { // The added character makes the whole string a prefix too.
			if end >= len(last) {
				break
			}
			for _, c := range characters {
				if guess := known[:end] + string(c); s.admits(name, guess) {
					guesses = append(guesses, guess)
				}
			}
		}
	}

	halves := s.divideAtMedian(name, guesses)
	if halves == nil {
		return nil
	}

	// Each half keeps its first guess, to whose prefix later divisions add characters.
	slices.Sort(guesses)
	for i, half := range halves {
		first := slices.IndexFunc(guesses, func(guess string) bool { return half.admits(name, guess) })
		halves[i].guessed = append(slices.Clip(s.guessed), guesses[first])
	}
	return halves
}

// list returns label names or values. If the selection exceeds a limit there too, it returns those of all series, and filtered
// is false.
func (s *Source) list(ctx context.Context, path string, sel selection, span series.Span) (all []string, filtered bool, err error) {
	params := url.Values{"start": {seconds(span.Mint)}, "end": {seconds(span.Maxt)}}
	if s.IsVictoriaMetrics() {
		params = s.victoriaRange(span)
	}
	if params == nil {
		return nil, true, nil
	}

	params.Set("match[]", sel.String())
	if err = s.getData(ctx, path, params, &all); err == nil || ctx.Err() != nil {
		return all, true, err
	}
	params.Del("match[]")
	err = s.getData(ctx, path, params, &all)
	return all, false, err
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
