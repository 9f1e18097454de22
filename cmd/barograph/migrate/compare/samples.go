package compare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// verdict is the result of a comparison: a problem, or else the reasons for any differences.
type verdict struct {
	problem string
	reasons []Reason
	// rest is how the answers to a query differ for the last of the reasons alone.
	rest *mismatch
}

// history is the raw samples that one server has for one identity, ordered by time.
type history struct {
	samples []sample
	// width is set if they include only the first and last samples of windows of that many milliseconds.
	width int64
	// duplicates is set if a single series has several samples with one timestamp.
	duplicates bool
}

// history returns the raw samples of some series of a metric.
func (s *server) history(ctx context.Context, metric string, ts []*total, over span) (history, error) {
	var h history
	size := 0
	for _, t := range ts {
		raw, err := s.samplesOf(ctx, metric, t, over)
		if err != nil {
			return h, err
		}
		h.width = max(h.width, raw.width)

		own := slices.DeleteFunc(slices.Clone(raw.samples), func(p sample) bool { return !over.contains(p.t) })
		slices.SortStableFunc(own, byTime)
		h.duplicates = h.duplicates || countTimestamps(own, over) < int64(len(own))
		h.samples = append(h.samples, own...)

		for _, p := range own {
			size += sampleBytes + 8*len(p.histogram)
		}
		if size > maxResultBytes {
			return h, fmt.Errorf("%w: the samples exceed %d MiB", errTooLarge, maxResultBytes>>20)
		}
	}
	slices.SortStableFunc(h.samples, byTime)
	return h, nil
}

func byTime(a, b sample) int { return cmp.Compare(a.t, b.t) }

// countTimestamps returns the number of distinct timestamps of sorted samples in a span.
func countTimestamps(samples []sample, in span) (n int64) {
	for i, p := range samples {
		if in.contains(p.t) && (i == 0 || samples[i-1].t != p.t) {
			n++
		}
	}
	return n
}

// compareSamples compares the raw samples of a series whose totals differ.
func (c *comparison) compareSamples(ctx context.Context, p *pair, over span) (verdict, error) {
	var all verdict
	var returned int64
	downsampled := false
	err := inHalves(over, func(part span) error {
		source, err := c.source.history(ctx, p.metric, p.source, part)
		if err != nil {
			return err
		}
		barograph, err := c.barograph.history(ctx, p.metric, p.barograph, part)
		if err != nil {
			return err
		}

		var v verdict
		if width := max(source.width, barograph.width); width > 0 {
			if v, err = c.compareWindows(ctx, p, source, windowed{part, width}); err != nil {
				return err
			}
		} else if v, err = c.diffRawSamples(ctx, p, source.samples, barograph.samples); err != nil {
			return err
		}
		if v.problem == "" && barograph.width == 0 && !source.duplicates && !c.relabeling.merges(p.source) {
			v.problem = overwritten(source.samples, barograph.samples)
		}
		if source.duplicates {
			v.reasons = append(v.reasons, DuplicateTimestamps)
		}

		returned += int64(len(source.samples))
		downsampled = downsampled || source.width > 0
		all.problem = cmp.Or(all.problem, v.problem)
		all.reasons = append(all.reasons, v.reasons...)
		return nil
	})
	if err != nil {
		return all, err
	}

	// Samples that the source counts but does not return may be the missing ones. A closed range cannot be as short as one
	// millisecond, so its count may be too high.
	var claimed Count
	claimed.add(p.source)
	if c.source.reach(over) != over { // It may have counted the next millisecond too.
		claimed.Samples -= int64(len(p.source))
	}
	countIsExact := !downsampled && (over.length() > 1 || !c.source.closedRanges)
	if countIsExact && returned < claimed.Samples {
		return all, errors.New("the source returns fewer samples than it counts")
	}
	if len(p.source) > 1 || len(p.source) > 0 && len(p.barograph) > 1 {
		all.reasons = append(all.reasons, MergedSeries)
	}
	return all, nil
}

// overwritten describes the samples that were lost because two series of the source have become one, or returns "".
func overwritten(source, barograph []sample) string {
	var lost occurrences
	for len(source) > 0 {
		var want []sample
		want, source = cutAt(source, source[0].t)
		if len(want) < 2 {
			continue
		}
		first, _ := slices.BinarySearchFunc(barograph, want[0], byTime)
		got, _ := cutAt(barograph[first:], want[0].t)
		if slices.ContainsFunc(want, func(s sample) bool { return !s.isNaN() && !slices.ContainsFunc(got, s.sameValue) }) {
			lost.add(want[0].t)
		}
	}
	if lost.n == 0 {
		return ""
	}
	return fmt.Sprintf("the source has several such series, and Barograph has only one of their values in %s", lost)
}

// occurrences counts samples with one kind of problem.
type occurrences struct{ n, first, last int64 }

func (o *occurrences) add(t int64) {
	if o.n == 0 {
		o.first = t
	}
	o.n++
	o.last = t
}

func (o occurrences) String() string {
	if o.n == 1 {
		return "1 sample at " + timeText(o.first)
	}
	return fmt.Sprintf("%d samples from %s to %s", o.n, timeText(o.first), timeText(o.last))
}

// diffSamples compares raw samples, which are ordered by time. If the source has several for a timestamp, any of them will do.
// VictoriaMetrics stores no NaN values, and returns its stale markers as NaN; other servers leave out stale markers.
func diffSamples(source, barograph []sample, victoria bool) verdict {
	var missing, extra, changed, markers occurrences
	reasons := map[Reason]bool{}
	for len(source) > 0 || len(barograph) > 0 {
		t := earliest(source, barograph)
		var want, got []sample
		want, source = cutAt(source, t)
		got, barograph = cutAt(barograph, t)

		isMarker := victoria && slices.ContainsFunc(want, sample.isNaN)
		gotNaN := slices.ContainsFunc(got, sample.isNaN)
		switch {
		case isMarker && gotNaN:
			markers.add(t)
		case isMarker && len(got) == 0:
			reasons[StaleMarkers] = true
		case len(got) == 0:
			missing.add(t)
		case len(want) == 0 && victoria && gotNaN:
			reasons[NaNValues] = true
		case len(want) == 0:
			extra.add(t)
		case !slices.ContainsFunc(want, got[0].sameValue):
			changed.add(t)
		}
	}

	var problems []string
	for _, kind := range []struct {
		format string
		found  occurrences
	}{
		{"Barograph lacks %s", missing},
		{"only Barograph has %s", extra},
		{"the values differ in %s", changed},
		{"Barograph has NaN in place of a stale marker in %s", markers},
	} {
		if kind.found.n > 0 {
			problems = append(problems, fmt.Sprintf(kind.format, kind.found))
		}
	}
	v := verdict{problem: strings.Join(problems, "; ")}
	for reason := range reasons {
		v.reasons = append(v.reasons, reason)
	}
	return v
}

// earliest returns the first timestamp of two lists, of which one may be empty.
func earliest(a, b []sample) int64 {
	if len(b) == 0 || len(a) > 0 && a[0].t < b[0].t {
		return a[0].t
	}
	return b[0].t
}

// cutAt separates the leading samples with timestamp t from the rest.
func cutAt(samples []sample, t int64) (at, rest []sample) {
	n := 0
	for n < len(samples) && samples[n].t == t {
		n++
	}
	return samples[:n], samples[n:]
}
