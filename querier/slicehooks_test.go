package querier

import (
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/barograph-db/barograph/querier/internal/slicing"
)

// SetSliceSizes lets tests cut small data into many slices.
func (e *Engine) SetSliceSizes(s slicing.Sizes) { e.sliceSizes = s }

// SetCores sets the number of workers, whatever GOMAXPROCS is.
func (e *Engine) SetCores(n int) { e.fixedCores = n }

// DivideEagerly lets the workers share even the smallest selections.
func (e *Engine) DivideEagerly() { e.helpers.Eager = true }

// SetDefaultMaxSeries replaces the default of Options.MaxSeries.
func (e *Engine) SetDefaultMaxSeries(n int) { e.opts.MaxSeries = n }

// SliceCount returns the number of slices with a result so far.
func (e *Engine) SliceCount(result string) int {
	return int(testutil.ToFloat64(e.metrics.slices.WithLabelValues(result)))
}

// HeldBytes returns the memory that all requests hold.
func (e *Engine) HeldBytes() int64 { return e.memory.Used() }
