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
	return selection{matchers: append(slices.Clip(s.matchers), m), external: s.external}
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
	names, err := s.list(ctx, "/api/v1/labels", sel, span)
	if err != nil {
		return nil, err
	}

	// The index of the source is most likely to have short lists for these.
	preferred := []string{nameLabel, model.JobLabel, model.InstanceLabel}
	names = slices.DeleteFunc(names, func(name string) bool {
		return slices.Contains(preferred, name) || !model.LegacyValidation.IsValidLabelName(name)
	})
	for _, name := range slices.Concat(preferred, names) {
		values, err := s.list(ctx, "/api/v1/label/"+name+"/values", sel, span)
		if err != nil {
			return nil, err
		}
		values = slices.DeleteFunc(values, func(value string) bool { return !canDivide(value) || !sel.admits(name, value) })
		slices.Sort(values)
		values = slices.Compact(values)
		if len(values) < 2 {
			continue
		}

		middle := len(values) / 2
		pattern, ok := patternBelow(values[middle-1], values[middle])
		if !ok {
			continue
		}
		return []selection{
			sel.with(labels.MustNewMatcher(labels.MatchRegexp, name, pattern)),
			sel.with(labels.MustNewMatcher(labels.MatchNotRegexp, name, pattern)),
		}, nil
	}
	return nil, nil
}

// list returns label names or values. If the selection exceeds a limit there too, it returns those of all series.
func (s *Source) list(ctx context.Context, path string, sel selection, span series.Span) (all []string, err error) {
	params := url.Values{"start": {seconds(span.Mint)}, "end": {seconds(span.Maxt)}, "match[]": {sel.String()}}
	if err = s.getData(ctx, path, params, &all); err == nil || ctx.Err() != nil {
		return all, err
	}
	params.Del("match[]")
	err = s.getData(ctx, path, params, &all)
	return all, err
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
