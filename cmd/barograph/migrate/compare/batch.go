package compare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/series"
)

const (
	// maxBatchSeries and maxBatchSamples limit the series whose raw samples are read by one request.
	maxBatchSeries  = 128
	maxBatchSamples = maxResultBytes / 2 / sampleBytes
	// maxSelectorBytes keeps the selector of a batch well below the 16 KiB that VictoriaMetrics accepts for a query.
	maxSelectorBytes = 6 << 10
)

// rawSamples are the samples of a series in at least the span over, in any order.
type rawSamples struct {
	samples []sample
	over    span
	// width is set if they include only the first and last samples of windows of that many milliseconds.
	width int64
}

// needsSamples reports whether the totals do not settle the comparison of a series.
func (p *pair) needsSamples() bool { return !p.isOwn() && !p.agrees() }

// batchLength returns how many of the first pairs are compared together.
func batchLength(pairs []*pair) int {
	var source, barograph Count
	for i, p := range pairs {
		if !p.needsSamples() {
			continue
		}
		first := source.Series+barograph.Series == 0
		source.add(p.source)
		barograph.add(p.barograph)
		if !first && (max(source.Series, barograph.Series) > maxBatchSeries || max(source.Samples, barograph.Samples) > maxBatchSamples) {
			return i
		}
	}
	return len(pairs)
}

// compareBatch adds some series of a metric to o. It reads the raw samples that it needs by one request to each server.
func (c *comparison) compareBatch(ctx context.Context, batch []*pair, over span, o *outcome) error {
	var source, barograph []*total
	for _, p := range batch {
		if p.needsSamples() && len(o.examples) < maxExamples {
			source, barograph = append(source, p.source...), append(barograph, p.barograph...)
		}
	}
	defer func() {
		for _, t := range slices.Concat(source, barograph) {
			t.raw = nil
		}
	}()

	if err := c.source.prefetch(ctx, batch[0].metric, source, over); err != nil {
		return err
	}
	if err := c.barograph.prefetch(ctx, batch[0].metric, barograph, over); err != nil {
		return err
	}
	for _, p := range batch {
		if err := c.comparePair(ctx, p, over, o); err != nil {
			return err
		}
	}
	return nil
}

// prefetch gives the totals their raw samples. Those that it cannot get are read singly later, so only a fatal error is returned.
func (s *server) prefetch(ctx context.Context, metric string, ts []*total, over span) error {
	if len(ts) < 2 {
		return nil
	}
	found, err := s.readSamples(ctx, selectorOfAll(metric, ts), over)
	if errors.Is(err, errTooLarge) {
		middle := len(ts) / 2
		if err := s.prefetch(ctx, metric, ts[:middle], over); err != nil {
			return err
		}
		return s.prefetch(ctx, metric, ts[middle:], over)
	}
	if isFatal(err) {
		return err
	}

	for _, t := range ts {
		t.raw = found[string(t.labels.Bytes(nil))]
	}
	return nil
}

// samplesOf returns the raw samples of one series.
func (s *server) samplesOf(ctx context.Context, metric string, t *total, over span) (*rawSamples, error) {
	if t.raw != nil && t.raw.over.intersect(over) == over {
		return t.raw, nil
	}
	found, err := s.readSamples(ctx, selectorOf(metric, t.labels), over)
	return cmp.Or(found[string(t.labels.Bytes(nil))], found[noSeries]), err
}

// noSeries is the key of an entry without samples, which still tells whether the time is downsampled. No labels are encoded so.
const noSeries = "none"

// readSamples returns the raw samples of the selected series, by their labels without metadata.
func (s *server) readSamples(ctx context.Context, ms selector, over span) (map[string]*rawSamples, error) {
	// Servers disagree on whether a range includes its start, so it begins early and the caller cuts the result. VictoriaMetrics
	// also parses durations as floats, and may lose a millisecond.
	asked := s.reach(over)
	length := asked.length()
	if s.victoria {
		length++
	}
	r, err := s.query(ctx, fmt.Sprintf("%s[%dms]", series.SelectorText(ms), length), asked.maxt)
	if err != nil {
		return nil, err
	}

	found := map[string]*rawSamples{noSeries: {over: over, width: r.width}}
	for _, one := range r.series {
		key := string(withoutMetadata(one.labels).Bytes(nil))
		if found[key] == nil {
			found[key] = &rawSamples{over: over, width: r.width}
		}
		found[key].samples = append(found[key].samples, one.samples...)
	}
	return found, nil
}

// selectorOfAll returns a selector for some series of a metric. It also matches other combinations of their values, and leaves out
// the labels whose values would make it too long.
func selectorOfAll(metric string, ts []*total) selector {
	names := map[string]bool{}
	for _, t := range ts {
		t.labels.Range(func(l labels.Label) { names[l.Name] = true })
	}

	type choice struct {
		name   string
		values []string
	}
	var choices []choice
	for _, name := range slices.Sorted(maps.Keys(names)) {
		values := map[string]bool{}
		for _, t := range ts {
			values[regexp.QuoteMeta(t.labels.Get(name))] = true
		}
		choices = append(choices, choice{name, slices.Sorted(maps.Keys(values))})
	}

	// A label with more values excludes more of the other series.
	slices.SortStableFunc(choices, func(a, b choice) int { return cmp.Compare(len(b.values), len(a.values)) })
	ms, size := selector{equalMatcher(model.MetricNameLabel, metric)}, 0
	for _, c := range choices {
		pattern := strings.Join(c.values, "|")
		m, err := labels.NewMatcher(labels.MatchRegexp, c.name, pattern)
		if err == nil && size+len(c.name)+len(pattern) <= maxSelectorBytes {
			ms, size = append(ms, m), size+len(c.name)+len(pattern)
		}
	}
	return ms
}
