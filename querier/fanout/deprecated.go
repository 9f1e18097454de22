package fanout

import (
	"cmp"
	"context"
	"errors"

	"github.com/barograph-db/barograph/storage/coverage"
)

// ErrUnfilled has the text that begins the warnings about samples that have yet to be copied from the other site.
//
// Deprecated: Look for the cause coverage.Copying.
var ErrUnfilled = errors.New("the answer may be incomplete")

// Missing has the warnings of a read.
//
// Deprecated: Use coverage.Coverage.
type Missing struct{ read context.Context }

// Warnings say which shards and times are missing, each once.
func (m *Missing) Warnings() []error {
	if m == nil || m.read == nil {
		return nil
	}
	return coverage.Of(m.read).Annotations()
}

// Allow begins a read that may lack any samples.
//
// Deprecated: Use coverage.Read with coverage.PartialQuery.
func Allow(ctx context.Context) (context.Context, *Missing) {
	ctx = coverage.Begin(ctx, coverage.PartialQuery)
	return ctx, &Missing{ctx}
}

// WatchLosses begins a read that may lack the samples that no replica has.
//
// Deprecated: Use coverage.Read with coverage.Query.
func WatchLosses(ctx context.Context) (context.Context, *Missing) {
	ctx = coverage.Begin(ctx, cmp.Or(coverage.PolicyOf(ctx), coverage.Query))
	return ctx, &Missing{ctx}
}

// Incomplete reports whether an answer with this context was incomplete.
//
// Deprecated: Use coverage.Of.
func Incomplete(ctx context.Context) bool { return !coverage.Of(ctx).Complete() }
