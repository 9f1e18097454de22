package querier

import (
	"context"
	"slices"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/cache"
	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/internal/slicing"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// estimator returns a function that estimates slices from this node's index, or nil if that knows nothing of the series.
// Series are spread evenly over the shards, so any of these are a fair sample, and no other node has to be asked.
func (s *slicedRange) estimator(ctx context.Context, whole *query) slicing.Estimate {
	own, share := s.engine.own, s.engine.ownShare()
	if share == 0 || !own.CanEstimate() {
		return nil
	}

	daily := whole.columns.dailySelectors()
	selections := make([]series.Selector, len(s.Selectors))
	for i, selector := range s.Selectors {
		ms := scope.Of(ctx).Restrict(selector.Matchers)
		selections[i] = series.Selector{Matchers: ms, Days: daily[plan.Selector(ms)]}
	}

	return func(steps cache.Steps) int64 {
		total := int64(0)
		for i, sel := range selections {
			span := s.Selectors[i].Span(s.Key, steps)
			sel.Mint, sel.Maxt = span.Mint, span.Maxt
			total += own.Estimate(ctx, sel)
		}
		return int64(float64(total) / share)
	}
}

// ownShare returns the share of all series that this node's store has. It is 0 for an engine over regions.
func (e *Engine) ownShare() float64 {
	c := &e.opts.Cluster
	switch {
	case c.View == nil:
		return 1
	case c.Placement == nil:
		return 0
	}
	p := c.Placement()
	if p == nil {
		return 0
	}

	held := 0
	for _, replicas := range p.Shards {
		if slices.ContainsFunc(replicas, func(r placement.Replica) bool { return r.Node == c.Self && !r.Filling }) {
			held++
		}
	}
	return float64(held) / float64(len(p.Shards))
}

// dailySelectors says for the text of a selector whether windows of a day are enough wherever the query has it.
func (v *vectorizer) dailySelectors() map[string]bool {
	daily := map[string]bool{}
	_ = v.each(func(x *eval.Expr, at parser.Expr, p eval.Params, _ eval.Nesting) (parser.Expr, error) {
		for _, s := range x.Selections(p) {
			text := plan.Selector(s.Matchers)
			soFar, seen := daily[text]
			daily[text] = s.Days && (soFar || !seen)
		}
		return at, nil
	}) // Only the function could return an error, and it does not.
	return daily
}

// selectedBytes returns about how much memory the selections for a result have taken on all nodes, with Kubernetes' labels.
func selectedBytes(res *Result) int64 {
	const bytesPerSeries, bytesPerSample = 1024, 2
	return res.Stats.Samples.TotalSeries*bytesPerSeries + res.Stats.Samples.SamplesRead*bytesPerSample
}
