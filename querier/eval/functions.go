package eval

import (
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// kernel computes one value for each step from the samples in its window.
type kernel func(w *work, out []float64)

// function computes values from the samples of a series.
type function struct {
	keepsName bool
	counter   bool // The engine adds an info if the metric has no counter's name.
	current   bool // It uses only the last sample within the lookback, unless that is a stale marker.
	sees      sight
	kernel    kernel
	// perSecond: it is the rate of an extended range.
	perSecond bool
	// summary is what it needs of a long window. A function that has one also has windows, or is extended.
	summary series.SummaryKind
	// extremes: it needs only the least or the greatest value of a range.
	extremes bool
	// thinned: it needs no other histograms than a folded day has.
	thinned bool
	// falls: it needs each fall of the values, which a folded day does not have of histograms that are gauges.
	falls bool
	// windows computes a value from the windows that are kept of old days. It is nil if these are not enough.
	windows func(v *view, seconds float64) float64
	// ofLine computes a value from the line that is fitted to those windows instead. The intercept is at the time of the step.
	ofLine func(slope, intercept float64, numbers []float64) float64
	// with returns the kernel for the numbers among the arguments, or nil if the engine rejects them. It is nil for
	// functions without numbers.
	with func(numbers []float64) kernel
}

// sight is which samples of its window a function uses.
type sight uint8

const (
	seesAll sight = iota
	seesNone
	seesFirst
	seesLast
	seesLastTwo
	seesEnds    // the first and the last, and all samples of a chunk in which a counter may have been reset
	seesBorders // like seesEnds, but the samples on both sides of the borders of an extended range
)

// The functions of instant selectors: none, and timestamp.
var (
	current    = &function{keepsName: true, current: true, sees: seesLast, kernel: (*work).last}
	timestamps = &function{current: true, sees: seesLast, kernel: (*work).lastTimes}
)

// rangeFunctions by their names in PromQL.
var rangeFunctions = map[string]*function{
	"rate": {
		thinned: true, falls: true, counter: true, sees: seesEnds, kernel: func(w *work, out []float64) { w.extrapolated(out, true, w.seconds) },
		summary: series.SummarizeCounter, windows: (*view).extrapolated,
	},
	"increase": {
		thinned: true, falls: true, counter: true, sees: seesEnds, kernel: func(w *work, out []float64) { w.extrapolated(out, true, 0) },
		summary: series.SummarizeCounter, windows: func(v *view, _ float64) float64 { return v.extrapolated(0) },
	},
	"delta": {
		thinned: true, sees: seesEnds, kernel: func(w *work, out []float64) { w.extrapolated(out, false, 0) },
		summary: series.SummarizeEnds, windows: func(v *view, _ float64) float64 { return v.extrapolated(0) },
	},
	"irate": {
		thinned: true, falls: true, sees: seesLastTwo, kernel: func(w *work, out []float64) { w.lastTwo(out, true) },
		windows: func(v *view, _ float64) float64 { return v.lastTwo(true) },
	},
	"idelta": {
		sees: seesLastTwo, kernel: func(w *work, out []float64) { w.lastTwo(out, false) },
		windows: func(v *view, _ float64) float64 { return v.lastTwo(false) },
	},
	"changes": {kernel: (*work).changes, summary: series.SummarizeChanges, windows: func(v *view, _ float64) float64 {
		return v.events(func(w *chunk.Window) int32 { return w.Changes }, chunk.Changed)
	}},
	"resets": {thinned: true, falls: true, kernel: (*work).resets, summary: series.SummarizeChanges, windows: func(v *view, _ float64) float64 {
		return v.events(func(w *chunk.Window) int32 { return w.Resets }, fell)
	}},
	"first_over_time": {
		thinned: true, keepsName: true, sees: seesFirst, kernel: (*work).first, summary: series.SummarizeEnds,
		windows: func(v *view, _ float64) float64 { return v.first().First },
	},
	"last_over_time": {
		thinned: true, keepsName: true, sees: seesLast, kernel: (*work).last, summary: series.SummarizeEnds,
		windows: func(v *view, _ float64) float64 { return v.last().Last },
	},
	"count_over_time": {
		sees: seesNone, kernel: (*work).count, summary: series.SummarizeCount,
		windows: func(v *view, _ float64) float64 { return float64(v.count) },
	},
	"present_over_time": {
		thinned: true, sees: seesNone, kernel: (*work).present, summary: series.SummarizeCount,
		windows: func(*view, float64) float64 { return 1 },
	},
	"sum_over_time": {kernel: (*work).sum, summary: series.SummarizeSum, windows: func(v *view, _ float64) float64 { return v.sum() }},
	"avg_over_time": {
		kernel: (*work).avg, summary: series.SummarizeSum,
		windows: func(v *view, _ float64) float64 { return v.sum() / float64(v.count) },
	},
	"min_over_time": {
		extremes: true, kernel: func(w *work, out []float64) { w.extreme(out, 1) }, summary: series.SummarizeExtremes,
		windows: func(v *view, _ float64) float64 {
			return v.extreme(func(w *chunk.Window) float64 { return w.Least }, 1)
		},
	},
	"max_over_time": {
		extremes: true, kernel: func(w *work, out []float64) { w.extreme(out, -1) }, summary: series.SummarizeExtremes,
		windows: func(v *view, _ float64) float64 {
			return v.extreme(func(w *chunk.Window) float64 { return w.Most }, -1)
		},
	},
	"stdvar_over_time": {kernel: windowed(1, variance)},
	"stddev_over_time": {kernel: windowed(1, deviation)},
	"mad_over_time":    {kernel: (*work).absoluteDeviation},
	"deriv":            {kernel: (*work).slope, ofLine: func(slope, _ float64, _ []float64) float64 { return slope }},

	"quantile_over_time":           {with: quantileOverTime},
	"predict_linear":               {with: predictLinear, ofLine: func(slope, intercept float64, numbers []float64) float64 { return intercept + slope*numbers[0] }},
	"double_exponential_smoothing": {with: doubleSmoothing},
}
