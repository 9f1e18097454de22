package leaf

import (
	"context"

	"github.com/barograph-db/barograph/storage/series"
)

// CanEstimate reports whether the store is an Estimator.
func (l *Leaf) CanEstimate() bool {
	_, ok := l.store.(Estimator)
	return ok
}

// Estimate returns about how much memory a selection would take, or 0 if that is unknown.
func (l *Leaf) Estimate(ctx context.Context, sel series.Selector) int64 {
	store, ok := l.store.(Estimator)
	if !ok {
		return 0
	}
	n, err := store.EstimateBytes(ctx, bounded(ctx, sel))
	if err != nil {
		return 0 // The selection reports it.
	}
	return n
}
