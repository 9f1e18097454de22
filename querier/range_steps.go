package querier

import (
	"errors"
	"time"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"
	"github.com/prometheus/prometheus/util/stats"

	"github.com/barograph-db/barograph/querier/cache"
)

// The result cache and slices both evaluate some steps of a range query at a time, and join the results. This file has what they share.

// numberSteps returns the steps of a window, and their key without its text and scope. It returns false if the window is invalid or
// has a single step, for which some functions return something else.
func (e *Engine) numberSteps(w Window, opts QueryOptions) (cache.Key, cache.Steps, bool) {
	if w.Step < time.Millisecond || w.Step%time.Millisecond != 0 || e.checkWindow(w) != nil {
		return cache.Key{}, cache.Steps{}, false
	}
	step, start, end := w.Step.Milliseconds(), w.Start.UnixMilli(), w.End.UnixMilli()
	const farthest = 1 << 53 // Later times are invalid.
	if start < -farthest || end > farthest || end-start < step {
		return cache.Key{}, cache.Steps{}, false
	}

	key := cache.Key{
		Step: step, Phase: (start%step + step) % step, Lookback: e.opts.LookbackDelta.Milliseconds(),
		SubqueryStep: e.subqueryStep().Milliseconds(), StartTimes: e.opts.has(featureStartTimes),
	}
	if opts.LookbackDelta > 0 {
		key.Lookback = opts.LookbackDelta.Milliseconds()
	}
	if opts.UseStartTimestamps != nil {
		key.StartTimes = *opts.UseStartTimestamps
	}
	return key, cache.Steps{First: key.Number(start), Last: key.Number(end)}, true
}

// windowOf returns the times of some steps.
func windowOf(key *cache.Key, steps cache.Steps) Window {
	return Window{
		Start: time.UnixMilli(key.Time(steps.First)), End: time.UnixMilli(key.Time(steps.Last)),
		Step: time.Duration(key.Step) * time.Millisecond,
	}
}

// mayMixNames reports whether the names in the result of an expression may depend on the first step of the query.
func (e *Engine) mayMixNames(expr parser.Expr) bool {
	return e.opts.has(featureDelayedNames) && cache.MayMixNames(expr)
}

// countsSteps reports whether an annotation says how often it applies, which depends on all steps of the query.
func countsSteps(notes annotations.Annotations) bool {
	for _, n := range notes {
		if errors.Is(n, annotations.HistogramQuantileForcedMonotonicityInfo) || errors.Is(n, annotations.StartTimeOverlapWarning) {
			return true
		}
	}
	return false
}

// addSamples adds the statistics of some steps to those of others.
func addSamples(sum, part *stats.QuerySamples) {
	sum.TotalSamples += part.TotalSamples
	sum.SamplesRead += part.SamplesRead
	sum.TotalSeries += part.TotalSeries
	sum.UpdatePeak(part.PeakSamples)
}
