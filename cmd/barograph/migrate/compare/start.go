package compare

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/prometheus/common/model"
)

// The source's oldest sample is searched in steps of searchStep, at most maxHistory before the end. The steps are short enough for
// VictoriaMetrics to use its daily index.
const (
	searchStep = 30 * day
	maxHistory = 20 * 365 * day
)

// findStart sets the start of the span to a time shortly before the source's oldest sample.
func (c *comparison) findStart(ctx context.Context) (err error) {
	if c.span.mint, err = c.findOldestSeries(ctx); err != nil || !c.source.victoria {
		return err
	}

	// The index of VictoriaMetrics outlives its samples, and may have no days.
	for {
		first := windowOf(c.span.mint, day).intersect(c.span)
		found, err := c.sourceHasSamples(ctx, first)
		if err != nil {
			return err
		}
		if found || first.maxt == c.span.maxt {
			break
		}
		c.span.mint = first.maxt + 1
	}

	// Its retention ends within that day, moves on during the comparison, and is at least a day long.
	c.expiresUntil = min(c.span.mint+2*day, c.began-day)
	return nil
}

// findOldestSeries returns a time shortly before the source's oldest series, as far as its index tells.
func (c *comparison) findOldestSeries(ctx context.Context) (int64, error) {
	// The source may have gaps of any length, so every step is tried, beginning with the oldest.
	history := c.source.allowed(span{max(0, c.span.maxt-maxHistory), c.span.maxt})
	for mint := history.mint; mint <= history.maxt; mint += searchStep {
		oldest := span{mint, mint + searchStep - 1}.intersect(history)
		found, err := c.sourceHasSeries(ctx, oldest)
		if err != nil {
			return 0, err
		}
		if !found {
			continue
		}

		for oldest.length() > second {
			halves := oldest.halves()
			if found, err = c.sourceHasSeries(ctx, halves[0]); err != nil {
				return 0, err
			}
			if found {
				oldest = halves[0]
			} else {
				oldest = halves[1]
			}
		}
		return oldest.mint - oldest.mint%second, nil
	}
	return 0, fmt.Errorf("the source has no series up to %s; check --end, --match and the tenant", timeText(c.span.maxt))
}

func (c *comparison) sourceHasSeries(ctx context.Context, over span) (found bool, _ error) {
	visit := func(string) error {
		found = true
		return nil
	}
	err := c.source.lookUpLoosely(ctx, model.MetricNameLabel, selection{selectors: c.opts.Match, span: over}, visit)
	if !errors.Is(err, errNoLookups) {
		return found, err
	}
	if found {
		return true, nil
	}

	err = c.source.queryMetrics(ctx, c.opts.Match, over, visit)
	if errors.Is(err, errTooLarge) {
		return true, nil
	}
	return found, err
}

// sourceHasSamples counts the samples of one metric after another. It leaves an error of one request to the comparison.
func (c *comparison) sourceHasSamples(ctx context.Context, over span) (bool, error) {
	metrics, err := c.metricNames(ctx, selection{selectors: c.opts.Match, span: over})
	for i := 0; err == nil && i < len(metrics); i++ {
		var counts result
		counts, err = c.source.overTime(ctx, "count_over_time", forMetric(c.opts.Match, metrics[i]), over)
		if len(counts.series) > 0 {
			return true, nil
		}
	}
	if isFatal(err) {
		return false, err
	}
	return err != nil, nil
}

// compareUnexpired is compareSamples, but on the source's oldest days Barograph may have samples before the first of the source.
func (c *comparison) compareUnexpired(ctx context.Context, p *pair, over span) (verdict, error) {
	v, err := c.compareSamples(ctx, p, over)
	if err != nil || v.problem == "" || over.mint > c.expiresUntil {
		return v, err
	}

	kept := span{min(c.expiresUntil, over.maxt) + 1, over.maxt}
	err = inHalves(over, func(part span) error {
		source, err := c.source.history(ctx, p.metric, p.source, part)
		if len(source.samples) > 0 {
			kept.mint = min(kept.mint, source.samples[0].t)
		}
		return err
	})
	if err != nil || kept == over {
		return v, err
	}

	v = verdict{}
	if !kept.empty() {
		v, err = c.compareSamples(ctx, p, kept)
	}
	v.reasons = append(slices.Clip(v.reasons), Expired)
	return v, err
}
