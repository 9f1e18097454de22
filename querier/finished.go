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
	Cost Cost
	// Stats is nil if the query has failed. It is only valid during the call.
	Stats *stats.Statistics
	// Err has the details that Conceal withholds from users with a scope.
	Err error
}

// finish counts and reports a query that has ended.
func (e *Engine) finish(ctx context.Context, k queryKind, j *job, res *Result, err error) {
	about, now := j.subject.Load(), time.Now()
	f := Finished{
		Asker: j.asker, Query: about.text, Start: about.start, End: about.end, Step: about.step,
		Took: now.Sub(j.began), Cost: j.meter.cost(), Err: err,
	}
	if err == nil {
		res.Warnings = deltas.MergeRangeInfos(res.Warnings)
		f.Stats = res.Stats
	}

	e.metrics.observe(k, err, f.Took)
	e.expensive.record(UserName(j.user), &f, now)
	e.scheduler.CountQuery(j.execution.memory.Consumer, f.Took, f.Cost.Evaluated)
	if e.opts.OnQuery != nil {
		e.opts.OnQuery(ctx, f)
	}
}
