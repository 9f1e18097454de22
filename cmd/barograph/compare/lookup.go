package compare

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/series"
)

const (
	// usualListLimit is the default of VictoriaMetrics' -search.maxTagValues.
	usualListLimit = 100_000
	// maxListDivisions is how often a list of metrics that is cut off may be divided. Each division may gain only half a list.
	maxListDivisions = 64
)

// lookUp calls visit for each value of a label, or for each label name if label is "". The response may include series outside the
// span, or lack values, which callers that only look for a way to divide a request can do with. A retry starts over, so visit may
// see a value more than once.
func (s *server) lookUp(ctx context.Context, label string, in selection, visit func(string) error) error {
	err := s.lookUpLoosely(ctx, label, in, visit)
	if errors.Is(err, errNoLookups) {
		return nil
	}
	return err
}

// lookUpLoosely returns the values of all series if the selectors exceed a limit. Limits on series apply only with selectors.
func (s *server) lookUpLoosely(ctx context.Context, label string, in selection, visit func(string) error) error {
	err := s.lookUpExactly(ctx, label, in, visit)
	if errors.Is(err, errTooLarge) && !in.hasAllSeries() {
		return s.lookUpExactly(ctx, label, selection{selectors: []selector{nil}, span: in.span}, visit)
	}
	return err
}

func (s *server) lookUpExactly(ctx context.Context, label string, in selection, visit func(string) error) error {
	params := url.Values{"start": {s.timeParam(in.span.mint)}, "end": {s.timeParam(s.reach(in.span).maxt)}}
	if !in.hasAllSeries() {
		for _, ms := range in.selectors {
			params.Add("match[]", series.SelectorText(ms))
		}
	}
	path := "labels"
	if label != "" {
		path = "label/" + model.EscapeName(label, model.ValueEncodingEscaping) + "/values"
	}
	_, err := s.call(ctx, request{http.MethodGet, path, params}, func(d *decoder) error { return d.texts(visit) })
	return err
}

func (s selection) hasAllSeries() bool {
	return slices.ContainsFunc(s.selectors, func(ms selector) bool { return len(ms) == 0 })
}

// lookUpMetrics is like lookUp for the names of metrics, but leaves out none.
func (s *server) lookUpMetrics(ctx context.Context, in selection, visit func(string) error) error {
	listed := newNameList(visit)
	err := s.lookUpLoosely(ctx, model.MetricNameLabel, in, listed.add)
	if errors.Is(err, errNoLookups) {
		return inHalves(in.span, func(over span) error { return s.queryMetrics(ctx, in.selectors, over, visit) })
	}
	if err != nil || !s.victoria {
		return err
	}

	// VictoriaMetrics cuts off a long list without saying so. That shows only if the halves of the list have further names. If
	// they have too many series to ask for, the length is all there is to go by.
	err = s.lookUpHalves(ctx, in, listed, len(listed.names))
	if errors.Is(err, errTooLarge) && len(listed.names) < usualListLimit {
		return nil
	}
	return err
}

// lookUpHalves lists the metrics below and above the median of a list. It divides a half again that reaches the limit.
func (s *server) lookUpHalves(ctx context.Context, in selection, listed *nameList, limit int) error {
	if in.divisions == maxListDivisions {
		return fmt.Errorf("the source cuts off its lists at %d metrics; raise its -search.maxTagValues, or compare some at a time with --match", limit)
	}
	for _, half := range listed.sample.partition(2) {
		part, more := in.narrow(half), newNameList(listed.visit)
		if err := s.lookUpExactly(ctx, model.MetricNameLabel, part, more.add); err != nil {
			return err
		}
		if len(more.names) < limit {
			continue
		}
		if err := s.lookUpHalves(ctx, part, more, limit); err != nil {
			return err
		}
	}
	return nil
}

// nameList collects the distinct names of one response, and passes them on.
type nameList struct {
	names  map[string]bool
	sample valueSample
	visit  func(string) error
}

func newNameList(visit func(string) error) *nameList {
	return &nameList{names: map[string]bool{}, sample: valueSample{label: model.MetricNameLabel, values: map[string]uint64{}}, visit: visit}
}

func (l *nameList) add(name string) error {
	l.names[name] = true
	l.sample.add(name)
	return l.visit(name)
}

// queryMetrics finds the names of metrics by a query, which reads all their samples.
func (s *server) queryMetrics(ctx context.Context, selectors []selector, over span, visit func(string) error) error {
	named := labels.MustNewMatcher(labels.MatchNotEqual, model.MetricNameLabel, "")
	terms := make([]string, len(selectors))
	for i, ms := range selectors {
		terms[i] = fmt.Sprintf("group by (__name__) (last_over_time(%s[%dms]))", series.SelectorText(append(slices.Clip(ms), named)), over.length())
	}
	r, err := s.query(ctx, strings.Join(terms, " or on (__name__) "), over.maxt)
	if err != nil {
		return err
	}

	for _, found := range r.series {
		if err := visit(found.labels.Get(model.MetricNameLabel)); err != nil {
			return err
		}
	}
	return nil
}
