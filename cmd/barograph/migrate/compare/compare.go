package compare

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/prometheus/common/model"
	"golang.org/x/sync/errgroup"
)

const (
	// batchSize is the number of metrics or queries whose findings are collected, to be printed in order.
	batchSize = 256
	// nameBytes estimates the memory of a metric name without its text.
	nameBytes = 64
)

// comparison is one run of the command.
type comparison struct {
	opts              Options
	source, barograph *server
	relabeling        relabeling
	span              span
	began             int64
	// expiresUntil is the time up to which the source's retention may have removed samples that Barograph has.
	expiresUntil int64
	printer      Printer
	summary      Summary
}

// Run compares the servers, and prints the findings. It returns an error if it could not finish. Whether the servers agree is in
// the summary. Once it has begun to print, it ends with a summary in any case.
func Run(ctx context.Context, opts Options, printer Printer) (Summary, error) {
	now := time.Now()
	opts.ensureDefaults(now)
	c := &comparison{
		opts:      opts,
		source:    &server{Server: opts.Source, name: "the source"},
		barograph: &server{Server: opts.Barograph, name: "Barograph"},
		printer:   printer,

		expiresUntil: math.MinInt64,
	}
	if err := c.prepare(ctx, now.UnixMilli()); err != nil {
		return Summary{}, err
	}

	header := Header{Source: opts.Source.URL.String(), Barograph: opts.Barograph.URL.String(), Start: utc(c.span.mint), End: utc(c.span.maxt)}
	if err := printer.Begin(header); err != nil {
		return Summary{}, err
	}
	err := c.compareAll(ctx)
	if err != nil {
		c.summary.Error = err.Error()
	}
	c.summary.Recent = now.Sub(opts.End) < SettlingTime
	c.summary.Agree = err == nil && c.summary.Unexplained == 0 && c.summary.Unchecked == 0
	return c.summary, errors.Join(err, printer.End(c.summary))
}

// prepare finds out what kind of server the source is, and settles the time range.
func (c *comparison) prepare(ctx context.Context, now int64) error {
	if err := c.source.detectEngine(ctx, now); err != nil {
		return err
	}
	if c.source.URL.String() == c.barograph.URL.String() {
		return errors.New("the source is the same server as --url")
	}
	if err := c.barograph.checkIsBarograph(ctx); err != nil {
		return err
	}
	c.began = now
	c.relabeling = relabeling{set: c.opts.Labels, dropped: c.opts.DropLabels, external: c.source.externalLabels(ctx)}

	c.span = c.source.allowed(span{c.opts.Start.UnixMilli(), c.opts.End.UnixMilli()})
	if c.opts.Start.IsZero() {
		if err := c.findStart(ctx); err != nil {
			return err
		}
	}
	if c.span.empty() {
		return fmt.Errorf("the start is after the end, %s; set --end to compare newer samples", timeText(c.span.maxt))
	}
	return nil
}

func (c *comparison) compareAll(ctx context.Context) error {
	advance, end := c.opts.Progress(c.span.countDays() + int64(len(c.opts.Queries)))
	defer end()

	for over := range c.span.days() {
		if err := c.compareDay(ctx, over); err != nil {
			return err
		}
		advance(1)
	}
	if c.summary.Source.Series == 0 && c.summary.Unchecked == 0 {
		nothing := Finding{Status: Unchecked, Detail: "the source has no samples in this time range; check --start, --end, --match and the tenant"}
		if err := c.report(nothing); err != nil {
			return err
		}
	}

	return inOrder(ctx, c.opts.Queries, c.compareQuery, func(findings []Finding) error {
		c.summary.Queries++
		advance(1)
		return c.report(findings...)
	})
}

// metricDay is the result of comparing a metric for one day.
type metricDay struct {
	source, barograph Count
	findings          []Finding
}

func (c *comparison) compareDay(ctx context.Context, over span) error {
	if c.source.allowed(over).empty() { // The day has expired since the comparison began.
		return nil
	}
	metrics, err := c.metricNames(ctx, selection{selectors: c.opts.Match, span: c.source.allowed(over)})
	if isFatal(err) {
		return err
	}
	if err != nil {
		return c.report(Finding{Status: Unchecked, Day: dayText(over), Detail: "list the metrics: " + err.Error()})
	}

	compare := func(ctx context.Context, metric string) (metricDay, error) {
		return c.compareMetricDay(ctx, metric, over)
	}
	var source, barograph Count
	err = inOrder(ctx, metrics, compare, func(m metricDay) error {
		source = Count{source.Series + m.source.Series, source.Samples + m.source.Samples}
		barograph = Count{barograph.Series + m.barograph.Series, barograph.Samples + m.barograph.Samples}
		return c.report(m.findings...)
	})
	c.summary.Source.addDay(source)
	c.summary.Barograph.addDay(barograph)
	return err
}

func (c *comparison) compareMetricDay(ctx context.Context, metric string, over span) (metricDay, error) {
	over = c.source.allowed(over)
	if over.empty() {
		return metricDay{}, nil
	}

	var o outcome
	err := c.compareMetric(ctx, metric, selection{selectors: forMetric(c.opts.Match, metric), span: over}, &o)
	if isFatal(err) {
		return metricDay{}, err
	}
	if err == nil && o.source.Series+o.barograph.Series == 0 && strings.ContainsRune(metric, utf8.RuneError) {
		err = errors.New("the name is not valid UTF-8, so it cannot be selected")
	}

	m := metricDay{source: o.source, barograph: o.barograph}
	add := func(f Finding) {
		f.Metric, f.Day, f.Source, f.Barograph = metric, dayText(over), o.source, o.barograph
		m.findings = append(m.findings, f)
	}
	if err != nil {
		add(Finding{Status: Unchecked, Detail: err.Error()})
	}
	if o.unexplained > 0 {
		add(Finding{Status: Unexplained, Series: o.unexplained, Examples: o.examples})
	}
	for _, reason := range slices.Sorted(maps.Keys(o.expected)) {
		add(Finding{Status: Expected, Reason: reason, Series: o.expected[reason].series, Examples: []string{o.expected[reason].example}})
	}
	return m, nil
}

func dayText(over span) string { return utc(over.mint).Format(time.DateOnly) }

// metricNames returns the sorted names of the metrics that a selection may have in either server.
func (c *comparison) metricNames(ctx context.Context, s selection) ([]string, error) {
	// Prometheus 2 lists the series of out-of-order samples only for the time of its head.
	if c.source.closedRanges {
		s.span.maxt = max(s.span.maxt, c.began)
	}

	names, size := map[string]bool{}, 0
	visit := func(name string) error {
		if names[name] || !s.allows(model.MetricNameLabel, name) {
			return nil
		}
		names[name] = true
		size += nameBytes + len(name)
		if size > maxNamesBytes {
			return fmt.Errorf("the metric names exceed %d MiB; compare some at a time with --match", maxNamesBytes>>20)
		}
		return nil
	}
	err := c.source.lookUpMetrics(ctx, s, visit)
	if err == nil {
		err = c.barograph.lookUpMetrics(ctx, c.inBarograph(s), visit)
	}
	return slices.Sorted(maps.Keys(names)), err
}

func (c *comparison) report(findings ...Finding) error {
	for _, f := range findings {
		c.summary.add(f)
		if err := c.printer.Print(f); err != nil {
			return err
		}
	}
	return nil
}

// inOrder calls work for several items at once, and then done with the results in the order of the items.
func inOrder[T, R any](ctx context.Context, items []T, work func(context.Context, T) (R, error), done func(R) error) error {
	for batch := range slices.Chunk(items, batchSize) {
		results := make([]R, len(batch))
		group, ctx := errgroup.WithContext(ctx)
		group.SetLimit(concurrency)
		for i, item := range batch {
			group.Go(func() (err error) {
				results[i], err = work(ctx, item)
				return err
			})
		}
		if err := group.Wait(); err != nil {
			return err
		}

		for _, r := range results {
			if err := done(r); err != nil {
				return err
			}
		}
	}
	return nil
}
