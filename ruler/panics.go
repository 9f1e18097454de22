package ruler

import (
	"context"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/panics"
)

// A panic fails only the rule that has caused it. That does not hold for writes, since the store may be left half changed.

// contain runs a step of a rule that writes no samples, and returns a panic as an error.
func (e *evaluation) contain(ctx context.Context, r *rules.Rule, step func(context.Context) error) (err error) {
	ctx = panics.LogTo(ctx, e.opts.Logger, "group", e.group.Key.String(), "rule", rules.Shorten(r.Name))
	defer panics.Recover(ctx, &err)
	return step(ctx)
}

// last calls Queries.Last, and returns a panic as an error.
func (r *Ruler) last(ctx context.Context, with labels.Labels, mint, maxt int64) (_ []Sample, err error) {
	ctx = panics.LogTo(ctx, r.opts.Logger, "series", with)
	defer panics.Recover(ctx, &err)
	return r.opts.Queries.Last(ctx, with, mint, maxt)
}
