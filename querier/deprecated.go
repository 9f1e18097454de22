package querier

import (
	"context"

	"github.com/barograph-db/barograph/querier/fanout"
)

// AllowPartial begins a read that may lack any samples, and returns a function that returns its warnings.
//
// Deprecated: Use coverage.Read with coverage.PartialQuery.
func AllowPartial(ctx context.Context) (_ context.Context, missing func() []error) {
	ctx, read := fanout.Allow(ctx)
	return ctx, read.Warnings
}

// WatchLosses is like AllowPartial, for a read that may lack only the samples that no replica has.
//
// Deprecated: Use coverage.Read with coverage.Query.
func WatchLosses(ctx context.Context) (_ context.Context, lost func() []error) {
	ctx, read := fanout.WatchLosses(ctx)
	return ctx, read.Warnings
}
