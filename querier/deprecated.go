package querier

import (
	"cmp"
	"context"

	"github.com/barograph-db/barograph/storage/coverage"
)

// AllowPartial begins a read that may lack any samples, and returns a function that returns its warnings.
//
// Deprecated: Use coverage.Read with coverage.PartialQuery.
func AllowPartial(ctx context.Context) (_ context.Context, missing func() []error) {
	ctx = coverage.Begin(ctx, coverage.PartialQuery)
	return ctx, func() []error { return coverage.Of(ctx).Annotations() }
}

// WatchLosses is like AllowPartial, for a read that may lack only the samples that no replica has.
//
// Deprecated: Use coverage.Read with coverage.Query.
func WatchLosses(ctx context.Context) (_ context.Context, lost func() []error) {
	ctx = coverage.Begin(ctx, cmp.Or(coverage.PolicyOf(ctx), coverage.Query))
	return ctx, func() []error { return coverage.Of(ctx).Annotations() }
}
