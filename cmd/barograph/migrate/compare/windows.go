package compare

import (
	"context"
	"fmt"
	"math"
	"slices"
)

// windowed is a time range in which a server has downsampled data, and the width of its windows.
type windowed struct {
	span  span
	width int64
}

// whole returns the range extended to whole windows.
func (w windowed) whole() span {
	return span{windowOf(w.span.mint, w.width).mint, windowOf(w.span.maxt, w.width).maxt}
}

// segments divides the whole windows into those at either end that the range covers only in part, and those between them.
func (w windowed) segments() []span {
	rest := w.whole()
	var segments []span
	if first := windowOf(w.span.mint, w.width); first.mint < w.span.mint {
		segments = append(segments, first)
		rest.mint = first.maxt + 1
	}
	if last := windowOf(w.span.maxt, w.width); last.maxt > w.span.maxt && !rest.empty() {
		segments = append(segments, last)
		rest.maxt = last.mint - 1
	}
	if !rest.empty() {
		segments = append(segments, rest)
	}
	return segments
}

// compareWindows compares a series that is downsampled. Windows keep their first and last sample, and those of floats also their
// exact count and sum. So each sample of the source must lie within a window, and the windows must have counted all of them.
func (c *comparison) compareWindows(ctx context.Context, p *pair, source history, w windowed) (verdict, error) {
	ends, err := c.barograph.history(ctx, p.metric, p.barograph, w.whole())
	if err != nil {
		return verdict{}, err
	}
	if w.whole() != w.span {
		if source, err = c.source.history(ctx, p.metric, p.source, w.whole()); err != nil {
			return verdict{}, err
		}
	}

	// A window that the range cuts may have been imported only in part. Outside the range, only the part that it has counts.
	source.samples = slices.DeleteFunc(slices.Clone(source.samples), func(s sample) bool {
		isMarker := c.source.victoria && s.isNaN()
		return isMarker || !w.span.contains(s.t) && !covers(ends.samples, s, w.width)
	})
	if missing := uncovered(source.samples, ends.samples, w.width); missing.n > 0 {
		return verdict{problem: fmt.Sprintf("Barograph lacks %s", missing)}, nil
	}
	inRange := slices.DeleteFunc(ends.samples, func(e sample) bool { return !w.span.contains(e.t) || e.isNaN() })
	if extra := uncovered(inRange, source.samples, w.width); extra.n > 0 && source.width == 0 {
		return verdict{problem: fmt.Sprintf("only Barograph has at least %s", extra)}, nil
	}

	// Windows of native histograms have no count.
	if slices.ContainsFunc(source.samples, func(s sample) bool { return s.histogram != nil }) {
		return verdict{reasons: []Reason{Downsampled}}, nil
	}
	for _, segment := range w.segments() {
		problem, err := c.compareSegment(ctx, p, source, segment, segment.intersect(w.span) == segment)
		if err != nil || problem != "" {
			return verdict{problem: problem}, err
		}
	}
	return verdict{reasons: []Reason{Downsampled}}, nil
}

// covers reports whether a sample lies between the first and the last of the ends in its window. The ends are ordered by time.
func covers(ends []sample, s sample, width int64) bool {
	window := windowOf(s.t, width)
	next, exact := slices.BinarySearchFunc(ends, s, byTime)
	return exact || next > 0 && next < len(ends) && window.contains(ends[next-1].t) && window.contains(ends[next].t)
}

// uncovered finds the timestamps of ordered samples that the ends do not cover.
func uncovered(samples, ends []sample, width int64) (missing occurrences) {
	for i, s := range samples {
		if !covers(ends, s, width) && (i == 0 || samples[i-1].t != s.t) {
			missing.add(s.t)
		}
	}
	return missing
}

// compareSegment compares the count and sum of whole windows. Unless the compared range has all of them, Barograph may have more.
func (c *comparison) compareSegment(ctx context.Context, p *pair, source history, segment span, inRange bool) (problem string, _ error) {
	got, err := c.barograph.windowTotal(ctx, p.metric, p.barograph, segment)
	if err != nil {
		return "", err
	}

	want := total{count: countTimestamps(source.samples, segment)}
	var magnitude float64
	for _, s := range source.samples {
		if segment.contains(s.t) {
			want.sum += s.v
			magnitude += math.Abs(s.v)
		}
	}
	if source.width > 0 {
		if want, err = c.source.windowTotal(ctx, p.metric, p.source, segment); err != nil {
			return "", err
		}
	}

	// Which of several values for a timestamp was kept is unknown. NaN values, which VictoriaMetrics drops, show only in the sum.
	sumKnown := inRange && !source.duplicates && len(p.source) == 1
	hasDroppedValues := c.source.victoria && math.IsNaN(got.sum)
	sameSum := near(want.sum, got.sum) || math.Abs(want.sum-got.sum) <= tolerance*magnitude
	where := fmt.Sprintf("in the downsampled data from %s to %s", timeText(segment.mint-1), timeText(segment.maxt))
	switch {
	case got.count < want.count:
		return fmt.Sprintf("Barograph lacks %s %s", counted(want.count-got.count, "sample", "samples"), where), nil
	case hasDroppedValues:
		return "", nil
	case got.count > want.count && inRange:
		return fmt.Sprintf("only Barograph has %s %s", counted(got.count-want.count, "sample", "samples"), where), nil
	case sumKnown && !sameSum:
		return "the values differ " + where, nil
	}
	return "", nil
}

// windowTotal adds up the totals of some series over whole windows.
func (s *server) windowTotal(ctx context.Context, metric string, ts []*total, over span) (all total, _ error) {
	for _, t := range ts {
		if t.over != over {
			found := totals{}
			if err := s.addTotals(ctx, found, []selector{selectorOf(metric, t.labels)}, over); err != nil {
				return all, err
			}
			t = found.of(t.labels)
		}
		all.count += t.count
		all.sum += t.sum
	}
	return all, nil
}
