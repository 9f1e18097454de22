package compare

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/schema"

	"github.com/barograph-db/barograph/storage/series"
)

// ownJob is the job of the metrics that a Barograph node stores about itself.
const ownJob = "barograph"

// selector is a list of matchers. An empty one matches all series.
type selector = []*labels.Matcher

// boundLabels are the labels whose values are numbers with more than one spelling.
var boundLabels = []string{model.BucketLabel, model.QuantileLabel}

// relabeling is what a move has done to the labels of series.
type relabeling struct {
	set     labels.Labels
	dropped []string
	// external has the source's external labels. Its queries do not show them, but its remote write adds them.
	external labels.Labels
}

// replaces reports whether the import has set or removed a label.
func (r relabeling) replaces(name string) bool {
	return r.set.Has(name) || slices.Contains(r.dropped, name)
}

// preserves reports whether a label has the same value in both servers, so that a matcher on it selects the same series.
func (r relabeling) preserves(name string) bool {
	return !r.replaces(name) && !r.external.Has(name) && !slices.Contains(boundLabels, name)
}

// identity returns the labels that a series has in common in both servers.
func (r relabeling) identity(ls labels.Labels) labels.Labels {
	b := labels.NewScratchBuilder(ls.Len())
	ls.Range(func(l labels.Label) {
		if r.replaces(l.Name) || r.external.Get(l.Name) == l.Value {
			return
		}
		if bound, ok := parseBound(l.Name, l.Value); ok {
			l.Value = labels.FormatOpenMetricsFloat(bound)
		}
		b.Add(l.Name, l.Value)
	})
	return b.Labels()
}

// merges reports whether series of the source differ only in the labels that the user has had replaced.
func (r relabeling) merges(series []*total) bool {
	rest := func(t *total) labels.Labels {
		b := labels.NewBuilder(t.labels).Del(r.dropped...)
		r.set.Range(func(l labels.Label) { b.Del(l.Name) })
		return b.Labels()
	}
	return !slices.ContainsFunc(series, func(t *total) bool { return !labels.Equal(rest(t), rest(series[0])) })
}

// key returns the identity as a key for maps.
func (r relabeling) key(ls labels.Labels) string { return string(r.identity(ls).Bytes(nil)) }

// reasons says why two series with the same identity have different labels. What the user has asked for needs no reason.
func (r relabeling) reasons(source, barograph labels.Labels) (reasons []Reason) {
	differs := func(name string) bool { return !r.replaces(name) && source.Get(name) != barograph.Get(name) }
	if slices.ContainsFunc(boundLabels, differs) {
		reasons = append(reasons, BoundSpelling)
	}
	r.external.Range(func(l labels.Label) {
		if differs(l.Name) && !slices.Contains(reasons, ExternalLabels) {
			reasons = append(reasons, ExternalLabels)
		}
	})
	return reasons
}

// imported returns the selector for what the import has made of the series that ms selects in the source.
func (r relabeling) imported(ms selector) selector {
	ms = slices.DeleteFunc(slices.Clone(ms), func(m *labels.Matcher) bool { return r.replaces(m.Name) })
	r.set.Range(func(l labels.Label) { ms = append(ms, equalMatcher(l.Name, l.Value)) })
	return ms
}

func parseBound(name, value string) (float64, bool) {
	if !slices.Contains(boundLabels, name) {
		return 0, false
	}
	bound, err := strconv.ParseFloat(value, 64)
	return bound, err == nil && !math.IsNaN(bound)
}

// anySpelling returns a selector that treats all usual spellings of the bounds in ms alike.
func anySpelling(ms selector) selector {
	ms = slices.Clone(ms)
	for i, m := range ms {
		pattern, typ := m.Value, m.Type
		switch m.Type {
		case labels.MatchEqual:
			pattern, typ = regexp.QuoteMeta(m.Value), labels.MatchRegexp
		case labels.MatchNotEqual:
			pattern, typ = regexp.QuoteMeta(m.Value), labels.MatchNotRegexp
		}

		var spellings []string
		for alternative := range strings.SplitSeq(strings.Trim(pattern, "()"), "|") {
			if bound, ok := parseBound(m.Name, strings.ReplaceAll(alternative, `\`, "")); ok {
				spellings = append(spellings, labels.FormatOpenMetricsFloat(bound), strconv.FormatFloat(bound, 'f', -1, 64))
			}
		}
		for _, spelling := range spellings {
			pattern += "|" + regexp.QuoteMeta(spelling)
		}
		if len(spellings) == 0 {
			continue
		}
		if wider, err := labels.NewMatcher(typ, m.Name, pattern); err == nil {
			ms[i] = wider
		}
	}
	return ms
}

func equalMatcher(name, value string) *labels.Matcher {
	return labels.MustNewMatcher(labels.MatchEqual, name, value)
}

// selectorOf returns a selector for a series of a metric. It also matches series that have further labels.
func selectorOf(metric string, ls labels.Labels) selector {
	ms := selector{equalMatcher(model.MetricNameLabel, metric)}
	ls.Range(func(l labels.Label) { ms = append(ms, equalMatcher(l.Name, l.Value)) })
	return ms
}

// forMetric returns the selectors that can match a metric, with its name in place of their own matchers on the name.
func forMetric(selectors []selector, metric string) (narrowed []selector) {
	onName := func(m *labels.Matcher) bool { return m.Name == model.MetricNameLabel }
	for _, ms := range selectors {
		if !slices.ContainsFunc(ms, func(m *labels.Matcher) bool { return onName(m) && !m.Matches(metric) }) {
			others := slices.DeleteFunc(slices.Clone(ms), onName)
			narrowed = append(narrowed, append(selector{equalMatcher(model.MetricNameLabel, metric)}, others...))
		}
	}
	return narrowed
}

// metricText returns the name of a metric, in quotes if it has unusual characters.
func metricText(metric string) string {
	if model.LegacyValidation.IsValidMetricName(metric) {
		return metric
	}
	return strconv.Quote(metric)
}

// seriesText returns a series as PromQL.
func seriesText(metric string, ls labels.Labels) string {
	if model.LegacyValidation.IsValidMetricName(metric) {
		return metric + ls.String()
	}
	return labels.NewBuilder(ls).Set(model.MetricNameLabel, metric).Labels().String()
}

func withoutName(ls labels.Labels) labels.Labels {
	if !ls.Has(model.MetricNameLabel) {
		return ls
	}
	return labels.NewBuilder(ls).Del(model.MetricNameLabel).Labels()
}

// withoutMetadata drops the labels that functions such as count_over_time drop, so that raw samples can be matched with their results.
func withoutMetadata(ls labels.Labels) labels.Labels {
	return ls.DropReserved(func(name string) bool { return schema.IsMetadataLabel(name) || name == series.TemporalityLabel })
}
