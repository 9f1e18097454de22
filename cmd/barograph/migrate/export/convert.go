package export

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/querier/estimate"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// counterSuffixes end the names of counters. The server stores no types with its series.
var counterSuffixes = []string{"_total", "_count", "_sum", "_bucket"}

// converter turns the stored series of one period into series of plain samples.
type converter struct {
	span series.Span
	// skipAggregates derives no series. Otherwise they are derived from series with windows, and with aggregateAll from all.
	skipAggregates, aggregateAll bool
	notes                        *notes

	// aggregated has the metrics from which series were derived. lookalikes has those for which such a name is already stored.
	aggregated, lookalikes map[string]bool
}

// convert returns the series to export for a stored one. Their chunks may overlap and reach beyond the period, and none is
// downsampled. The stored chunks should begin a window before the period, or else its first window looks like a new series.
func (c *converter) convert(s chunk.Series) ([]chunk.Series, error) {
	if !slices.ContainsFunc(s.Chunks, c.inPeriod) {
		return nil, nil
	}
	name := string(s.Labels.Get(model.MetricNameLabel))
	if s.Labels.IsDelta() {
		c.notes.Deltas.add(name)
		return nil, nil
	}

	raw := slices.DeleteFunc(slices.Clone(s.Chunks), chunk.Chunk.Downsampled)
	floats, windows, err := c.downsampledFloats(name, s.Chunks)
	if err != nil {
		return nil, err
	}
	histograms, err := downsampledHistograms(s.Chunks)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(s.Chunks, func(ch chunk.Chunk) bool { return ch.Downsampled() && c.inPeriod(ch) }) {
		c.notes.Downsampled = true
	}
	s.Chunks = slices.Concat(raw, floats, histograms)
	chunk.Sort(s.Chunks)
	if c.skipAggregates {
		return []chunk.Series{s}, nil
	}

	if c.aggregateAll || len(windows) > 0 {
		more, err := rawWindows(raw, c.span)
		if err != nil {
			return nil, err
		}
		windows = append(windows, more...)
	}
	if err := c.checkName(name, len(windows) > 0); err != nil {
		return nil, err
	}
	derived, err := aggregateSeries(s.Labels, windows)
	return append(derived, s), err
}

func (c *converter) inPeriod(ch chunk.Chunk) bool {
	return c.span.Overlaps(series.Span{Mint: ch.MinT, Maxt: ch.MaxT})
}

// downsampledFloats returns the samples that stand for the Windows chunks of a series, and the windows that end in the period.
func (c *converter) downsampledFloats(name string, chunks []chunk.Chunk) (samples []chunk.Chunk, inPeriod []chunk.Window, _ error) {
	isCounter := slices.ContainsFunc(counterSuffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
	previous := math.NaN()
	for _, ch := range chunks {
		if ch.Enc != chunk.Windows {
			previous = math.NaN()
			continue
		}
		windows, err := chunk.AppendWindows(nil, ch)
		if err != nil {
			return nil, nil, err
		}

		// Series that fall often are stored without their drops. Most are gauges, which need none.
		if isCounter && ch.LacksDrops() {
			estimate.Drops(windows, ch.Width(), nil)
			if c.inPeriod(ch) {
				c.notes.Estimated.add(name)
			}
		}
		var b chunk.Builder
		for _, sample := range windowSamples(windows, previous) {
			if err := b.Append(sample); err != nil {
				return nil, nil, err
			}
			previous = sample.V
		}
		samples = b.Close(samples)

		for _, w := range windows {
			if w.Count > 0 && c.span.Mint <= w.LastT && w.LastT <= c.span.Maxt {
				inPeriod = append(inPeriod, w)
			}
		}
	}
	return samples, inPeriod, nil
}

// downsampledHistograms returns the samples that stand for the Thinned chunks of a series: those of remote read, and the first
// of each run of such chunks, from which the increase is counted.
func downsampledHistograms(chunks []chunk.Chunk) ([]chunk.Chunk, error) {
	isThinned := func(ch chunk.Chunk) bool { return ch.Enc == chunk.Thinned }
	var samples []chunk.Chunk
	for {
		from := slices.IndexFunc(chunks, isThinned)
		if from < 0 {
			return samples, nil
		}
		end := from + 1
		for end < len(chunks) && isThinned(chunks[end]) {
			end++
		}
		run := chunks[from:end]
		chunks = chunks[end:]

		it := chunk.NewIterator(run)
		if it.Next() == chunkenc.ValNone {
			return nil, cmp.Or(it.Err(), chunk.ErrCorrupt)
		}
		var first chunk.Builder
		if err := first.Append(it.Sample()); err != nil {
			return nil, err
		}
		last, err := estimate.Last(run)
		if err != nil {
			return nil, err
		}
		samples = append(first.Close(samples), last...)
	}
}

// checkName returns an error if a stored metric has the name of a derived one, which would mix their samples. That happens
// when an export has been imported again.
func (c *converter) checkName(name string, hasAggregates bool) error {
	base := name
	if hasAggregates {
		c.aggregated[name] = true
	}
	for _, a := range aggregates {
		if cut, ok := strings.CutSuffix(name, a.suffix); ok {
			base = cut
			c.lookalikes[base] = true
		}
	}
	for _, metric := range []string{name, base} {
		if c.aggregated[metric] && c.lookalikes[metric] {
			return fmt.Errorf("the aggregates of %[1]s would be mixed with stored metrics named %[1]s:window_*; "+
				"export to another directory with --skip-aggregates, or exclude those metrics with --match", metric)
		}
	}
	return nil
}

// aggregateSeries returns a series for each aggregate of the windows, with a sample at the last timestamp of each window.
func aggregateSeries(of series.Labels, windows []chunk.Window) ([]chunk.Series, error) {
	if len(windows) == 0 {
		return nil, nil
	}
	slices.SortFunc(windows, func(a, b chunk.Window) int { return cmp.Compare(a.LastT, b.LastT) })
	stored := of.Labels(&labels.ScratchBuilder{})
	renamed := labels.NewBuilder(stored)

	var all []chunk.Series
	for _, a := range aggregates {
		var b chunk.Builder
		for _, w := range windows {
			if err := b.Append(series.Sample{T: w.LastT, V: a.value(w)}); err != nil {
				return nil, err
			}
		}
		renamed.Set(model.MetricNameLabel, stored.Get(model.MetricNameLabel)+a.suffix)
		all = append(all, chunk.Series{Labels: series.FromLabels(nil, renamed.Labels()), Chunks: b.Close(nil)})
	}
	return all, nil
}
