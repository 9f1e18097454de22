package fanout

import (
	"context"
	"sync"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/changes"
)

// Origins records the nodes whose samples a query has used. It may be used concurrently.
type Origins struct {
	mu struct {
		sync.Mutex
		reads []*origin
	}
}

// origin is one request to a node.
type origin struct {
	node    placement.NodeID
	attempt *attemptState
	stamp   changes.Stamp // Zero until the response has ended.
}

// attemptState is what Origins knows of an attempt. It is guarded by the lock of the Origins.
type attemptState struct {
	accepted bool
	standIn  bool // The attempt is a hedge or a retry.
}

type originsKey struct{}

// Track returns a context whose requests are recorded. It replaces the observer of explanations, so a query can't have
// both.
func Track(ctx context.Context) (context.Context, *Origins) {
	o := &Origins{}
	return context.WithValue(ctx, originsKey{}, o), o
}

func originsOf(ctx context.Context) *Origins {
	o, _ := ctx.Value(originsKey{}).(*Origins)
	return o
}

// request records a request for a part, and returns its context.
func (o *Origins) request(ctx context.Context, attempt *attemptState, part plan.Part) context.Context {
	if o == nil {
		return ctx
	}
	read := &origin{node: part.Node.ID, attempt: attempt}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.mu.reads = append(o.mu.reads, read)
	for _, s := range part.Sources {
		if s.Node != part.Node {
			o.mu.reads = append(o.mu.reads, &origin{node: s.Node.ID, attempt: attempt})
		}
	}
	return leaf.Observe(ctx, func(r leaf.Reading) {
		o.mu.Lock()
		defer o.mu.Unlock()
		read.stamp = r.Stamp
	})
}

func (o *Origins) accept(attempt *attemptState) {
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	attempt.accepted = true
}

// Stamps returns a stamp for each node whose samples were used, from before the first of them was read. The stamp is
// zero if it is unknown: for this node, for the sources that another node has merged, and for responses that were not
// read to their end. standIn reports whether a node answered in place of the planned one.
func (o *Origins) Stamps() (stamps map[placement.NodeID]changes.Stamp, standIn bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	stamps = map[placement.NodeID]changes.Stamp{}
	for _, r := range o.mu.reads {
		if !r.attempt.accepted {
			continue
		}
		standIn = standIn || r.attempt.standIn
		switch first, ok := stamps[r.node]; {
		case ok && first.Life != r.stamp.Life:
			stamps[r.node] = changes.Stamp{}
		case !ok || r.stamp.Count < first.Count:
			stamps[r.node] = r.stamp
		}
	}
	return stamps, standIn
}
