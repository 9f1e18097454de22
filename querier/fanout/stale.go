package fanout

import (
	"context"
	"errors"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
)

// A node answers for shards of which it has a complete replica by the placement that it knows, and rejects other
// requests. If its placement is newer than that of the plan, this node fetches it and plans again; the node that
// refused may still hold most of the shards. If its placement is older, although it had time to fetch the newer one, it
// counts as failed.
//
// Gaps work the same way. A node knows within a second that it may lack samples, but gossip may take longer to tell the
// others. So a node rejects a request that was planned without its gap, and names the gap.

// maxReplans is how often one question is planned again for a newer placement. Placements change seldom: a question
// that meets more changes fails.
const maxReplans = 2

// newest holds the newest plan of a question. Access is by turn: a channel and not a mutex, since fetching a placement
// waits for another node.
type newest struct {
	turn    chan struct{} // has room for one
	plan    *plan.Plan
	replans int
}

// refusal is a node that rejected the request because it has a newer placement.
type refusal struct {
	node  plan.Node
	epoch uint64
}

// staleAt returns the epoch of the placement by which a node rejected the request, 0 if it had another reason.
func staleAt(err error) uint64 {
	var failure *leaf.Failure
	if errors.As(err, &failure) && failure.Stale {
		return failure.Epoch
	}
	return 0
}

// lackOf returns the gap for which a node rejected the request, nil if it had another reason.
func lackOf(err error, n plan.Node) *placement.Gap {
	var failure *leaf.Failure
	if !errors.As(err, &failure) || failure.Lacks == nil {
		return nil
	}
	g := &placement.Gap{Node: n.ID, Mint: failure.Lacks.Mint, Maxt: failure.Lacks.Maxt}
	switch {
	case failure.Lacks.Forgot:
		g.Kind = placement.LostAcknowledged
	case failure.Lacks.Unconfirmed:
		g.Kind = placement.Unconfirmed
	}
	return g
}

// latest returns the newest plan.
func (a *fanoutCall[T]) latest() *plan.Plan {
	a.newest.turn <- struct{}{}
	defer func() { <-a.newest.turn }()
	return a.newest.plan
}

// faulty returns the nodes that are not asked again after an attempt.
func (a *fanoutCall[T]) faulty(ctx context.Context, res result[T]) []plan.Node {
	failed := res.failed
	for _, r := range res.stale {
		if !a.catchUp(ctx, r) {
			failed = append(failed, r.node)
		}
	}
	for _, g := range res.gaps {
		a.learn(g)
	}
	return failed
}

// learn adds a gap to the plan that this node had not heard of.
func (a *fanoutCall[T]) learn(g placement.Gap) {
	n := &a.newest
	n.turn <- struct{}{}
	defer func() { <-n.turn }()
	a.fanout.metrics.replans.WithLabelValues("gap").Inc()
	next := n.plan.With(g)
	n.plan = &next
}

// catchUp fetches the placement by which a node rejected the request, or a later one, and plans again. It reports
// whether that worked. Other parts of the question wait for it, since their requests would be rejected as well.
func (a *fanoutCall[T]) catchUp(ctx context.Context, r refusal) bool {
	n := &a.newest
	n.turn <- struct{}{}
	defer func() { <-n.turn }()
	switch {
	case n.plan.Epoch >= r.epoch:
		return true
	case a.fanout.opts.CatchUp == nil || n.replans == maxReplans:
		a.fanout.metrics.replans.WithLabelValues("refused").Inc()
		return false
	}
	n.replans++
	view, err := a.fanout.opts.CatchUp(ctx, r.node, r.epoch)
	if err != nil || view.Epoch < r.epoch {
		a.fanout.metrics.replans.WithLabelValues("failed").Inc()
		return false
	}
	a.fanout.metrics.replans.WithLabelValues("done").Inc()
	next := n.plan.Over(view)
	n.plan = &next
	return true
}
