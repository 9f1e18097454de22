package querier

import (
	"context"
	"errors"
	"slices"

	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/storage/scope"
)

// AllowPartial returns a context that allows results without shards that no node can read, and a function that returns
// the reasons. For a user with a scope, they name neither shards nor nodes.
func AllowPartial(ctx context.Context) (_ context.Context, missing func() []error) {
	ctx, m := fanout.Allow(ctx)
	return ctx, warningsOf(ctx, m, briefTexts[Unavailable])
}

// WatchLosses is like AllowPartial, for samples that a retention has deleted on only some nodes, that were lost with a node, or
// that have yet to be copied from another site. Results lack those with any context.
func WatchLosses(ctx context.Context) (_ context.Context, lost func() []error) {
	ctx, m := fanout.WatchLosses(ctx)
	return ctx, warningsOf(ctx, m, "some samples of that time have been deleted or lost")
}

// warningsOf returns a function that returns the warnings of m. For a user with a scope, a brief one replaces those that name
// shards or nodes.
func warningsOf(ctx context.Context, m *fanout.Missing, brief string) func() []error {
	return func() []error {
		warnings := m.Warnings()
		if len(warnings) == 0 || scope.Of(ctx) == nil {
			return warnings
		}

		shown := slices.DeleteFunc(slices.Clone(warnings), func(w error) bool { return !errors.Is(w, fanout.ErrUnfilled) })
		if len(shown) < len(warnings) {
			shown = append(shown, errors.New("the answer is not complete: "+brief))
		}
		return shown
	}
}
