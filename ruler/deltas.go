package ruler

import (
	"context"
	"sync/atomic"
)

// deltasWarning is the warning of a rule for which NoteDeltas was called.
const deltasWarning = "The rule reads deltas, so each sample is what happened since the previous one, and not a total. " +
	"Only rate, increase and irate, applied directly to a selector, take that into account."

type deltasKey struct{}

// watchDeltas returns the context for the queries of a rule, and whether NoteDeltas has been called with it.
func watchDeltas(ctx context.Context) (context.Context, *atomic.Bool) {
	noted := &atomic.Bool{}
	return context.WithValue(ctx, deltasKey{}, noted), noted
}

// NoteDeltas is called by Queries.Query or QueryGlobal with their context if an expression has taken deltas for other samples.
func NoteDeltas(ctx context.Context) {
	if noted, ok := ctx.Value(deltasKey{}).(*atomic.Bool); ok {
		noted.Store(true)
	}
}
