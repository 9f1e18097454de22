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
	// maxListDivisions is how often a list of metrics that is cut off may be divided. Each division may gain only half a list.
	maxListDivisions = 64
)

var errListCutOff = errors.New("the source cuts off its list of metrics; raise its -search.maxTagValues, or compare some at a time with --match")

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

	// VictoriaMetrics cuts off a long list without saying so. That shows only if the parts of the list have further names.
	return s.lookUpParts(ctx, in, listed, len(listed.names))
}

// lookUpParts lists the metrics of a selection in parts, given some of their names. It divides a part again if its list reaches
// the limit, or if it has too many series to ask for.
func (s *server) lookUpParts(ctx context.Context, in selection, known *nameList, limit int) error {
	if in.divisions == maxListDivisions {
		return errListCutOff
	}
	parts := known.sample.partition(2)
	if len(known.names) == 1 {
		for name := range known.names {
			parts = []selector{{labels.MustNewMatcher(labels.MatchNotEqual, model.MetricNameLabel, name)}}
		}
	}

	for _, matchers := range parts {
		part, more := in.narrow(matchers), newNameList(known.visit)
		err := s.lookUpExactly(ctx, model.MetricNameLabel, part, more.add)
		switch {
		case errors.Is(err, errTooLarge):
			if more, err = known.within(part); err == nil && len(more.names) == 0 {
				return errListCutOff // Those series belong to metrics that no list has had.
			}
		case err != nil:
			return err
		case len(more.names) < limit:
			continue
		default: // A proxy may ignore the selector, and return the same list again.
			more, err = more.within(part)
		}
		if err == nil {
			err = s.lookUpParts(ctx, part, more, limit)
		}
		if err != nil {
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

// within returns the names that a selection allows.
func (l *nameList) within(in selection) (*nameList, error) {
	part := newNameList(l.visit)
	for name := range l.names {
		if !in.allows(model.MetricNameLabel, name) {
			continue
		}
		if err := part.add(name); err != nil {
			return nil, err
		}
	}
	return part, nil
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
