package querier

import (
	"context"
	"errors"

	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/storage/scope"
)

// AllowPartial returns a context that allows results without shards that no node can read, and a function that returns
// the reasons. For a user with a scope, they name neither shards nor nodes.
func AllowPartial(ctx context.Context) (_ context.Context, missing func() []error) {
	ctx, m := fanout.Allow(ctx)
	if scope.Of(ctx) == nil {
		return ctx, m.Warnings
	}
	return ctx, func() []error {
		if len(m.Warnings()) == 0 {
			return nil
		}
		return []error{errors.New("the answer is not complete: " + briefTexts[Unavailable])}
	}
}
