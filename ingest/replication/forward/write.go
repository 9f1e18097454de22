package forward

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
)

// maxMoves is how often items are routed again because a coordinator has a newer placement.
const maxMoves = 4

// write is an attempt to store some items of a batch. A retry gets a modified copy.
type write struct {
	*Forwarder
	batch    *ingest.Batch
	failures []failure // of the coordinators that were tried for these items
	moves    int
}

type failure struct {
	node placement.Node
	err  error
}

// outcome is the result of a write.
type outcome struct {
	result  ingest.Result
	refused []uint32 // runs of the batch
	err     error
}

func (o *outcome) add(more outcome) {
	o.result.Written.Add(more.result.Written)
	o.result.Rejections.Merge(more.result.Rejections)
	o.refused = append(o.refused, more.refused...)
	o.err = cmp.Or(o.err, more.err)
}

func (w write) chooser() *chooser {
	r := w.currentRoutes()
	return &chooser{routes: r, conditions: make([]condition, len(r.placement.Nodes)), check: func(id placement.NodeID) condition {
		switch {
		case slices.ContainsFunc(w.failures, func(f failure) bool { return f.node.ID == id }):
			return tried
		case !w.opts.Healthy(id):
			return unhealthy
		case w.suspects.has(id):
			return suspect
		}
		return healthy
	}}
}

// fanOut sends each item to its best coordinator, and returns when all have an outcome.
func (w write) fanOut(ctx context.Context, items []*item) (all outcome) {
	c := w.chooser()
	p := c.placement
	parts, avoided := make([][]*item, len(p.Nodes)), map[int][]*item{}
	for _, it := range items {
		best, preferred := c.choose(it.Fingerprint)
		if c.condition(best) == tried {
			return outcome{err: w.exhausted(it, p)}
		}
		if parts[best] == nil {
			parts[best] = make([]*item, 0, min(len(items), 8+2*len(items)*p.Factor/len(p.Nodes)))
		}
		parts[best] = append(parts[best], it)
		if c.condition(best) == healthy && c.condition(preferred) == suspect {
			avoided[preferred] = append(avoided[preferred], it)
		}
	}
	for node, part := range avoided {
		if id := p.Nodes[node].ID; w.suspects.startProbe(id) {
			w.metrics.probes.Inc()
			w.call(id, p.Epoch, w.batch, part)
		}
	}
	outcomes := make([]outcome, len(parts))
	var sending sync.WaitGroup
	for node, part := range parts {
		if part != nil {
			sending.Go(func() { outcomes[node] = w.send(ctx, p.Nodes[node], p.Epoch, part) })
		}
	}
	sending.Wait()
	for _, o := range outcomes {
		all.add(o)
	}
	return all
}

// send writes items through one coordinator, and through other replicas if it fails or is late.
func (w write) send(ctx context.Context, to placement.Node, epoch uint64, items []*item) outcome {
	began, replied := time.Now(), w.call(to.ID, epoch, w.batch, items)
	late := time.NewTimer(hedgeAfter)
	defer late.Stop()
	for suspected := false; ; {
		select {
		case r := <-replied:
			return w.settle(ctx, to, epoch, items, r)
		case <-ctx.Done():
			return outcome{err: context.Cause(ctx)}
		case <-late.C:
		}
		left := min(hedgeAfter+w.opts.Allowance()-time.Since(w.suspects.idleSince(to.ID, began)), hedgeBusyAfter-time.Since(began))
		if left > 0 && w.opts.Healthy(to.ID) {
			late.Reset(min(left, hedgeAfter))
			continue
		}
		if !suspected {
			suspected = true
			w.suspects.add(to.ID, callTimeout) // The end of the call allows the next probe.
		}
		if next := w.without(to, errLate); next.hasHealthy(items) {
			return w.hedge(ctx, next, to, epoch, items, replied)
		}
		late.Reset(hedgeAfter)
	}
}

var errLate = errors.New("no answer in time")

// hedge starts the next attempt while a call is still in progress, and returns the first success.
func (w write) hedge(ctx context.Context, next write, to placement.Node, epoch uint64, items []*item, replied <-chan reply) outcome {
	w.metrics.hedges.Inc()
	hedgeCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	hedged := make(chan outcome, 1)
	go func() { hedged <- next.fanOut(hedgeCtx, items) }()
	select {
	case r := <-replied:
		if r.err != nil {
			return <-hedged
		}
		cancel()
		<-hedged // It uses the batch.
		return r.outcome(items)
	case o := <-hedged:
		if o.err == nil {
			return o
		}
		select {
		case r := <-replied:
			if _, moved := errors.AsType[*movedError](r.err); r.err == nil || moved {
				return w.settle(ctx, to, epoch, items, r)
			}
		case <-ctx.Done():
		}
		return o
	}
}

// settle returns the outcome of a reply, after trying other replicas if necessary.
func (w write) settle(ctx context.Context, from placement.Node, epoch uint64, items []*item, r reply) outcome {
	if r.err == nil {
		return r.outcome(items)
	}
	if e, ok := errors.AsType[*ingest.Error](r.err); ok && !e.Reason.Passes() {
		return outcome{err: e}
	}
	moved, ok := errors.AsType[*movedError](r.err)
	if ok && moved.epoch > epoch && w.moves < maxMoves && w.opts.Placements.CatchUp(ctx, from.ID, moved.epoch) {
		w.moves++
		return w.fanOut(ctx, items)
	}
	return w.without(from, r.err).fanOut(ctx, items)
}

// outcome maps a successful reply to the runs of the batch.
func (r *reply) outcome(items []*item) outcome {
	o := outcome{result: r.result}
	for _, i := range r.refused {
		o.refused = append(o.refused, items[i].Run)
	}
	return o
}

// without returns the attempt that follows the failure of a coordinator.
func (w write) without(node placement.Node, err error) write {
	w.failures = append(slices.Clip(w.failures), failure{node: node, err: err})
	return w
}

// hasHealthy reports whether each item has a healthy coordinator left.
func (w write) hasHealthy(items []*item) bool {
	c := w.chooser()
	return !slices.ContainsFunc(items, func(it *item) bool {
		best, _ := c.choose(it.Fingerprint)
		return c.condition(best) != healthy
	})
}

// exhausted returns the error for an item whose coordinators have all failed. It has the reason that the last of them gave.
func (w write) exhausted(it *item, p *placement.Placement) error {
	reason := ingest.StoreUnavailable
	causes := make([]string, len(w.failures))
	for i, f := range w.failures {
		cause := f.err.Error()
		if e, ok := errors.AsType[*ingest.Error](f.err); ok {
			reason, cause = e.Reason, e.Particulars()
		}
		causes[i] = fmt.Sprintf("%s: %s", cmp.Or(f.node.Name, f.node.ID.String()), cause)
	}
	return ingest.Errorf(reason, "no replica of shard %d could coordinate the write: %s", it.Fingerprint.Shard(p.Bits), strings.Join(causes, "; "))
}
