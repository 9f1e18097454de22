package compare

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// total summarizes the samples of one series in one server.
type total struct {
	labels labels.Labels // without metadata, such as the name
	count  int64
	// sum is that of the floats, or of the sums of the histograms.
	sum float64
	// inexact is set if downsampling has made the count an estimate, or has left none.
	inexact bool
	// over is the span that it summarizes.
	over span
	// raw is set while its samples are at hand, after they were read together with those of other series.
	raw *rawSamples
}

// totals has the series of one metric by their labels.
type totals map[string]*total

func (ts totals) of(ls labels.Labels) *total {
	ls = withoutMetadata(ls)
	key := string(ls.Bytes(nil))
	if ts[key] == nil {
		ts[key] = &total{labels: ls}
	}
	return ts[key]
}

// addTotals adds the samples in a span to ts. It changes nothing if it fails.
func (s *server) addTotals(ctx context.Context, ts totals, selectors []selector, over span) error {
	counts, err := s.overTime(ctx, "count_over_time", selectors, over)
	if err != nil || len(counts.series) == 0 && !counts.downsampled {
		return err
	}
	sums, err := s.overTime(ctx, "sum_over_time", selectors, over)
	if err != nil {
		return err
	}
	var present result
	if counts.downsampled { // Downsampled native histograms have no count.
		if present, err = s.overTime(ctx, "present_over_time", selectors, over); err != nil {
			return err
		}
	}

	for _, r := range counts.series {
		ts.of(r.labels).count += int64(r.samples[0].v)
	}
	for _, r := range sums.series {
		ts.of(r.labels).sum += r.samples[0].v
	}
	for _, r := range present.series {
		t := ts.of(r.labels)
		t.inexact = t.inexact || t.count == 0 || counts.width > 0
	}
	return nil
}

// pair has the series of both servers with one identity. Normally each has one.
type pair struct {
	metric            string
	source, barograph []*total
}

// agrees reports whether the totals show that both servers have the same samples.
func (p *pair) agrees() bool {
	if len(p.source) != 1 || len(p.barograph) != 1 {
		return false
	}
	a, b := p.source[0], p.barograph[0]

	// A sum hides one value among thousands, so it gets less tolerance than they do. One that is NaN or infinite says nothing.
	const sumTolerance = tolerance / 100
	sameSum := math.Abs(a.sum-b.sum) <= sumTolerance*math.Abs(a.sum) && !math.IsInf(a.sum, 0)
	return a.count == b.count && sameSum && !a.inexact && !b.inexact
}

// isOwn reports whether the series is one of Barograph's own metrics.
func (p *pair) isOwn() bool {
	return len(p.source) == 0 && p.barograph[0].labels.Get(model.JobLabel) == ownJob
}

func (p *pair) String() string {
	return seriesText(p.metric, slices.Concat(p.source, p.barograph)[0].labels)
}

// outcome is the result of comparing the series of a metric in a time range.
type outcome struct {
	source, barograph Count
	// unexplained is the number of series with an unexplained difference. The first ones are described in examples.
	unexplained int64
	examples    []string
	expected    map[Reason]*tally
}

// tally counts series, and names the first.
type tally struct {
	series  int64
	example string
}

func (o *outcome) expect(reason Reason, p *pair) {
	if o.expected == nil {
		o.expected = map[Reason]*tally{}
	}
	if o.expected[reason] == nil {
		o.expected[reason] = &tally{example: p.String()}
	}
	o.expected[reason].series++
}

// compareMetric compares the selected series of one metric, in parts if necessary, and adds the result to o.
func (c *comparison) compareMetric(ctx context.Context, metric string, s selection, o *outcome) error {
	pairs, err := c.fetchPairs(ctx, metric, s, func(over span, fetch func(span) error) error { return fetch(over) })
	if errors.Is(err, errTooLarge) {
		var parts []selector
		if parts, err = c.divide(ctx, s, func(string) bool { return true }); err != nil {
			return err
		}
		for _, part := range parts {
			if err := c.compareMetric(ctx, metric, s.narrow(part), o); err != nil {
				return err
			}
		}
		if len(parts) > 0 {
			return nil
		}

		// No label separates the series, which leaves only the time range to divide.
		pairs, err = c.fetchPairs(ctx, metric, s, inHalves)
	}
	if err != nil {
		return err
	}

	for len(pairs) > 0 {
		batch := pairs[:batchLength(pairs)]
		pairs = pairs[len(batch):]
		if err := c.compareBatch(ctx, batch, s.span, o); err != nil {
			return err
		}
	}
	return nil
}

// fetchPairs returns the totals of both servers, ordered by identity. cover calls fetch for the span, or for parts of it.
func (c *comparison) fetchPairs(ctx context.Context, metric string, s selection, cover func(span, func(span) error) error) ([]*pair, error) {
	fetch := func(from *server, selectors []selector) (totals, error) {
		ts := totals{}
		return ts, cover(s.span, func(over span) error {
			if len(ts)*seriesBytes > maxResultBytes {
				return errors.New("the metric has too many series, and no label by which to divide them")
			}
			return from.addTotals(ctx, ts, selectors, over)
		})
	}
	source, err := fetch(c.source, s.selectors)
	if err != nil {
		return nil, err
	}
	barograph, err := fetch(c.barograph, c.inBarograph(s).selectors)
	if err != nil {
		return nil, err
	}

	byIdentity := map[string]*pair{}
	pairOf := func(t *total) *pair {
		key := c.relabeling.key(t.labels)
		if byIdentity[key] == nil {
			byIdentity[key] = &pair{metric: metric}
		}
		return byIdentity[key]
	}
	for _, t := range source {
		t.over = s.span
		p := pairOf(t)
		p.source = append(p.source, t)
	}
	for _, t := range barograph {
		t.over = s.span
		p := pairOf(t)
		p.barograph = append(p.barograph, t)
	}

	pairs := make([]*pair, 0, len(byIdentity))
	for _, key := range slices.Sorted(maps.Keys(byIdentity)) {
		pairs = append(pairs, byIdentity[key])
	}
	return pairs, nil
}

// comparePair adds one series to o. It reads the raw samples unless the totals settle the matter.
func (c *comparison) comparePair(ctx context.Context, p *pair, over span, o *outcome) error {
	o.source.add(p.source)
	o.barograph.add(p.barograph)

	var v verdict
	switch {
	case p.isOwn():
		v.reasons = []Reason{OwnMetrics}
	case p.agrees():
	case len(o.examples) == maxExamples:
		o.unexplained++
		return nil
	default:
		var err error
		if v, err = c.compareUnexpired(ctx, p, over); err != nil {
			return fmt.Errorf("read the samples of %s: %w", p, err)
		}
	}
	if v.problem != "" {
		o.unexplained++
		o.examples = append(o.examples, p.String()+": "+v.problem)
		return nil
	}

	for _, a := range p.source {
		for _, b := range p.barograph {
			v.reasons = append(v.reasons, c.relabeling.reasons(a.labels, b.labels)...)
		}
	}
	slices.Sort(v.reasons)
	for _, reason := range slices.Compact(v.reasons) {
		o.expect(reason, p)
	}
	return nil
}
