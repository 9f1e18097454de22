package querier

import (
	"context"
	"time"

	"github.com/prometheus/prometheus/util/stats"

	"github.com/barograph-db/barograph/querier/deltas"
)

// Finished is a query that has ended, for Options.OnQuery.
type Finished struct {
	Asker
	Query string
	// Start and End are equal for an instant query, and its Step is 0.
	Start, End time.Time
	Step       time.Duration
	// Took includes the time in the queue.
	Took time.Duration
	// Stats is nil if the query has failed. It is only valid during the call.
	Stats *stats.Statistics
	// Err has the details that Conceal withholds from users with a scope.
	Err error
}

// finish counts and reports a query that has ended, and returns its outcome as the caller may see it.
func (e *Engine) finish(ctx context.Context, k queryKind, f Finished, res *Result) (*Result, error) {
	if f.Err == nil {
		res.Warnings = deltas.MergeRangeInfos(res.Warnings)
	}

	e.metrics.observe(k, f.Err, f.Took)
	e.metrics.consumers.of(ctx).observe(f.Took)
	if e.opts.OnQuery != nil {
		if f.Asker = askerOf(ctx); f.Err == nil {
			f.Stats = res.Stats
		}
		e.opts.OnQuery(ctx, f)
	}
	return res, Conceal(ctx, f.Err)
}
