package fanout

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// Options of a Fanout. Reach is needed.
type Options struct {
	// Reach connects to a node, or returns an error.
	Reach func(plan.Node) (leaf.Node, error)
	// CatchUp fetches the placement of an epoch, or a later one, from a node that has it, and returns its view within a
	// bounded time. nil disables this.
	CatchUp func(ctx context.Context, from plan.Node, epoch uint64) (plan.View, error)
	// Unfilled returns the time ranges that an active site has yet to copy from the other one. Optional.
	Unfilled func() []series.Span
	// Missing returns what reads lack for other reasons that no plan shows, such as the isolation of this node. Optional.
	Missing func() []coverage.Missing
	// MinHedge and MaxHedge bound how long a node may take before others are asked as well. Defaults 20 ms and 500 ms.
	MinHedge, MaxHedge time.Duration

	Registerer prometheus.Registerer // May be nil.
}

// EnsureDefaults sets what is not set.
func (o *Options) EnsureDefaults() {
	if o.Unfilled == nil {
		o.Unfilled = func() []series.Span { return nil }
	}
	if o.Missing == nil {
		o.Missing = func() []coverage.Missing { return nil }
	}
	if o.MinHedge == 0 {
		o.MinHedge = 20 * time.Millisecond
	}
	if o.MaxHedge == 0 {
		o.MaxHedge = 500 * time.Millisecond
	}
}
