package regions

import (
	"context"
	"errors"
	"time"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/scope"
)

const (
	// ruleHeader marks the request of a global rule, and has its evaluation time in Unix milliseconds.
	ruleHeader = "Barograph-Rule-Time"
	// waitingHeader marks the empty response of a region that lacks samples for that time.
	waitingHeader = "Barograph-Waiting"
)

// The reasons why a region that responds is missing: the first for a global rule, and the second for any request that must be complete.
var (
	errWaiting = errors.New("it is waiting for samples after an outage")
	errStandby = errors.New("its URLs lead to a standby, which may lack the newest samples")
)

// rule is what a Request knows about the global rule that it belongs to.
type rule struct {
	at    int64    // the evaluation time, in Unix milliseconds
	local []string // see ForRules
}

// RuleEngine evaluates the queries of global rules over all regions. It may be used concurrently.
type RuleEngine struct {
	regions *Regions
	queues  *querier.Engine
	policy  coverage.Policy
	local   []string
}

// ForRules returns an engine for global rules. Series of the metrics named in local are read only from this cluster, with their
// labels as stored. With partial, missing regions are left out or read from their standbys; otherwise the query fails.
func (r *Regions) ForRules(partial bool, local []string) RuleEngine {
	return RuleEngine{regions: r, queues: r.rules, policy: rulePolicy(partial), local: local}
}

// ForBacktests is like ForRules, but on this node its queries wait in the queue of clients.
func (r *Regions) ForBacktests(partial bool, local []string) RuleEngine {
	return RuleEngine{regions: r, queues: r.opts.Engine, policy: rulePolicy(partial), local: local}
}

func rulePolicy(partial bool) coverage.Policy {
	if partial {
		return coverage.PartialRule
	}
	return coverage.Rule
}

// Instant is like querier.Engine.Instant, with the engine's own policy. If the query fails for lack of regions, the error wraps a
// MissingError. The warnings of a result include those of its coverage.
func (e RuleEngine) Instant(ctx context.Context, expr string, t time.Time, opts querier.QueryOptions) (*querier.Result, error) {
	opts.Policy = e.policy
	return e.run(ctx, t, func(ctx context.Context, q *Request) (*querier.Result, error) { return q.Instant(ctx, expr, t, opts) })
}

// Range is like Instant, for each step of a window.
func (e RuleEngine) Range(ctx context.Context, expr string, w querier.Window, opts querier.QueryOptions) (*querier.Result, error) {
	opts.Policy = e.policy
	return e.run(ctx, w.End, func(ctx context.Context, q *Request) (*querier.Result, error) { return q.Range(ctx, expr, w, opts) })
}

// run runs a query whose last evaluation time is t.
func (e RuleEngine) run(ctx context.Context, t time.Time, query func(context.Context, *Request) (*querier.Result, error)) (*querier.Result, error) {
	r, k := e.regions, e.regions.known.Load()
	q := &Request{label: k.label, incomplete: e.policy.Accepts(coverage.RegionDown), rule: &rule{at: t.UnixMilli(), local: e.local}}
	r.prepare(q, e.queues, r.members(q, k))
	if err := q.Admit(scope.Of(ctx)); err != nil {
		return nil, &querier.Error{Kind: querier.BadData, Err: err}
	}
	for {
		res, err := query(ctx, q)
		switch again := q.Again(); {
		case again && err == nil:
			res.Close()
		case again:
		case err != nil:
			return nil, q.Explain(err)
		default:
			for _, w := range append(res.Coverage.Annotations(), q.Warnings()...) {
				res.Warnings.Add(w)
			}
			return res, nil
		}
	}
}
