package querier

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/cache"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// momentWait is how long a node may take to report changes. A healthy node needs much less. Without an answer, the
	// whole query is computed.
	momentWait = 500 * time.Millisecond
	// silenceLasts is how long no node is asked after one did not answer. Otherwise queries would wait for that node
	// until it counts as dead or is back.
	silenceLasts = 5 * time.Second
)

// silence has the time until which no node is asked about changes, in Unix nanoseconds.
type silence struct{ until atomic.Int64 }

func (s *silence) begin(now time.Time) { s.until.Store(now.Add(silenceLasts).UnixNano()) }

func (s *silence) lasts(now time.Time) bool { return now.UnixNano() < s.until.Load() }

// checkedNodes returns the nodes that are asked for changes since the stamps of a cache entry: those that its samples
// were read from, and this one, which costs no call.
//
// Until a cluster of release 0.2.0 has begun to forward, all nodes are asked.
func checkedNodes(view plan.View, before cache.Stamps) []plan.Node {
	nodes := view.Nodes()
	if !view.Upgraded() {
		return nodes
	}
	return slices.DeleteFunc(nodes, func(n plan.Node) bool {
		_, read := before.Nodes[n.ID]
		return !read && n.ID != view.Self.ID
	})
}

// moments asks nodes for their present stamp, and which times have changed since the stamps before. It returns false if
// a node does not answer.
func (e *Engine) moments(ctx context.Context, view plan.View, before cache.Stamps) (now cache.Stamps, changed []series.Span, ok bool) {
	if e.silence.lasts(time.Now()) {
		return now, nil, false
	}
	stamp := view.Stamp() + e.opts.ExpiryStamp()
	if before.View != stamp {
		before = cache.Stamps{} // Everything may have changed.
	}
	nodes := checkedNodes(view, before)
	now = cache.Stamps{View: stamp, Nodes: make(map[placement.NodeID]changes.Stamp, len(nodes))}
	if len(nodes) < len(before.Nodes) { // The entry was read from a node that was alive only in another view.
		changed = append(changed, series.Always())
	}
	if len(nodes) == 0 { // This node is not in the placement.
		return now, changed, view.Upgraded()
	}
	answers := make([]moment, len(nodes))
	waiting, cancel := context.WithTimeout(leaf.At(ctx, leaf.Planned{Epoch: view.Epoch}), momentWait)
	defer cancel()
	var all sync.WaitGroup
	for i, n := range nodes[1:] {
		all.Go(func() { answers[i+1] = e.moment(waiting, n, before.Nodes[n.ID]) })
	}
	answers[0] = e.moment(waiting, nodes[0], before.Nodes[nodes[0].ID])
	all.Wait()
	for i, a := range answers {
		if a.err != nil {
			if len(nodes) > 1 && ctx.Err() == nil {
				e.silence.begin(time.Now())
			}
			return now, nil, false
		}
		now.Nodes[nodes[i].ID] = a.stamp
		changed = append(changed, a.changed...)
	}
	return now, changed, true
}

// moment is the answer of a node.
type moment struct {
	stamp   changes.Stamp
	changed []series.Span
	err     error
}

func (e *Engine) moment(ctx context.Context, n plan.Node, since changes.Stamp) (m moment) {
	defer panics.Recover(ctx, &m.err)

	node, err := e.reach(n)
	if err != nil {
		return moment{err: err}
	}
	m.stamp, m.changed, m.err = leaf.ChangesOf(ctx, node, since)
	return m
}
