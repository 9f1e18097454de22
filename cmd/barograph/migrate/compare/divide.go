package compare

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/valuerange"
)

const (
	// maxParts is the number of parts of one division, and maxDivisions how often a part may be divided again.
	maxParts     = 16
	maxDivisions = 12
	// cheapDivisions is how many of the first divisions prefer a label with few values.
	cheapDivisions = 2
	// maxSampledValues is the size of the sample of a label's values from which the boundaries of parts are chosen.
	maxSampledValues = 1024
	// maxBoundaryBytes limits the prefix of a value that can be a boundary, and with it the size of its regular expression.
	maxBoundaryBytes = 256
	// maxLabelNames limits the labels that are considered for a division.
	maxLabelNames = 1000
	// minSpan is the time range, in milliseconds, below which a request is not divided by time.
	minSpan = minute
)

// selection is the series that match any of the selectors, in a time range.
type selection struct {
	selectors []selector
	span      span
	// divisions counts how often it has been divided.
	divisions int
}

// narrow returns the part of the selection that also matches ms.
func (s selection) narrow(ms selector) selection {
	part := selection{span: s.span, divisions: s.divisions + 1}
	for _, own := range s.selectors {
		part.selectors = append(part.selectors, slices.Concat(own, ms))
	}
	return part
}

// allows reports whether a series of the selection can have a label with this value.
func (s selection) allows(name, value string) bool {
	return slices.ContainsFunc(s.selectors, func(ms selector) bool {
		return !slices.ContainsFunc(ms, func(m *labels.Matcher) bool { return m.Name == name && !m.Matches(value) })
	})
}

// inBarograph returns the selection as it has to be sent to Barograph.
func (c *comparison) inBarograph(s selection) selection {
	moved := selection{span: s.span}
	for _, ms := range s.selectors {
		moved.selectors = append(moved.selectors, anySpelling(c.relabeling.imported(ms)))
	}
	return moved
}

// divide returns matchers that partition a selection by one of the usable labels, or nil if no label can divide it.
func (c *comparison) divide(ctx context.Context, s selection, usable func(label string) bool) ([]selector, error) {
	if s.divisions == maxDivisions {
		return nil, nil
	}
	var names []string
	err := c.lookUpInBoth(ctx, "", s, func(name string) error {
		wanted := name != model.MetricNameLabel && c.relabeling.preserves(name) && usable(name)
		if wanted && len(names) < maxLabelNames && !slices.Contains(names, name) {
			names = append(names, name)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	var best valueSample
	for _, name := range names {
		values := valueSample{label: name, values: map[string]uint64{}}
		err := c.lookUpInBoth(ctx, name, s, func(value string) error {
			if s.allows(name, value) {
				values.add(value)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		if dividesBetter(values.estimate(), best.estimate(), s.divisions) {
			best = values
		}
	}
	return best.partition(maxParts), nil
}

// dividesBetter reports whether a label with n values is a better choice than one with best values. A server matches each value
// of the label against the boundaries, so just enough values are cheapest. But most series may share one of these, and the label
// with the most values is therefore chosen for a part that is still too large after a few divisions.
func dividesBetter(n, best, divisions int) bool {
	if divisions < cheapDivisions && min(n, best) >= maxParts {
		return n < best
	}
	return n > best
}

func (c *comparison) lookUpInBoth(ctx context.Context, label string, s selection, visit func(string) error) error {
	if err := c.source.lookUp(ctx, label, s, visit); err != nil {
		return err
	}
	return c.barograph.lookUp(ctx, label, c.inBarograph(s), visit)
}

// valueSample is a uniform sample of the distinct values of a label: those whose hash is a multiple of 2^level.
type valueSample struct {
	label  string
	values map[string]uint64 // their hashes
	level  int
}

func (s *valueSample) add(value string) {
	if len(value) > maxBoundaryBytes {
		value = strings.Clone(value[:maxBoundaryBytes])
	}
	if i := strings.IndexFunc(value, func(r rune) bool { return r <= valuerange.LowestRune }); i >= 0 {
		value = value[:i]
	}
	value = strings.ToValidUTF8(value, "")
	if hash := xxhash.Sum64String(value); s.admits(hash) {
		s.values[value] = hash
	}

	for len(s.values) > maxSampledValues {
		s.level++
		for value, hash := range s.values {
			if !s.admits(hash) {
				delete(s.values, value)
			}
		}
	}
}

func (s *valueSample) admits(hash uint64) bool { return hash&(1<<s.level-1) == 0 }

// estimate returns the approximate number of distinct values.
func (s *valueSample) estimate() int { return len(s.values) << s.level }

// partition returns matchers for up to n consecutive ranges of values. Every series matches exactly one of them, whatever its value is,
// because each boundary is used once as it is and once negated.
func (s *valueSample) partition(n int) []selector {
	if len(s.values) < 2 {
		return nil
	}
	sorted := make([]string, 0, len(s.values))
	for value := range s.values {
		sorted = append(sorted, value)
	}
	slices.Sort(sorted)

	parts := make([]selector, min(n, len(sorted)))
	for i := 1; i < len(parts); i++ {
		below := valuerange.Below(sorted[i*len(sorted)/len(parts)])
		parts[i-1] = append(parts[i-1], labels.MustNewMatcher(labels.MatchRegexp, s.label, below))
		parts[i] = append(parts[i], labels.MustNewMatcher(labels.MatchNotRegexp, s.label, below))
	}
	return parts
}

// inHalves calls fetch for a span. If that is too large, it does the same for each half, in the order of time.
func inHalves(over span, fetch func(span) error) error {
	err := fetch(over)
	if !errors.Is(err, errTooLarge) || over.length() <= minSpan {
		return err
	}
	for _, half := range over.halves() {
		if err := inHalves(half, fetch); err != nil {
			return err
		}
	}
	return nil
}
