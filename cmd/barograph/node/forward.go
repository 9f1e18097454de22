package node

import (
	"context"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/replication/forward"
)

// openForwarding creates both sides of forwarding. Forwarded writes wait until the node has its place in the cluster; it has
// a Writer by then.
func (r *member) openForwarding() (err error) {
	c := r.cluster
	coordinator := forward.NewServer(forward.ServerOptions{
		Placements: r.router, Gaps: r.outbox.Gaps, Registerer: r.node.registry,
		Coordinate: func(ctx context.Context, b *ingest.Batch) (ingest.Result, error) {
			select {
			case <-r.placed:
				return r.writer.Coordinate(ctx, b)
			case <-ctx.Done():
				return ingest.Result{}, context.Cause(ctx)
			}
		},
		Reserve: func(bytes int64) (func(), error) {
			hold := r.node.limits.PriorityHold()
			return hold.Release, hold.Grow(bytes)
		},
	})
	r.forwarder, err = forward.New(forward.Options{
		Self: c.Self(), Placements: r.router, Allowance: r.node.admission.Allowance, Registerer: r.node.registry,
		Healthy: func(id placement.NodeID) bool { return c.Alive(id) && !r.lacking.Silent(id) && r.node.fitness.Fit(id) },
		Call:    coordinator.Register(c),
	})
	return err
}

// stopWriting ends this node's writes before it leaves the cluster. If no peer depends on its hints, its streams end with a
// goodbye, and its absence opens no gap.
func (r *member) stopWriting() {
	r.forwarder.Close()
	r.router.Stop()
	if p := r.router.Placement(); p != nil && p.Forwarding && !slices.ContainsFunc(p.Peers(r.cluster.Self()), r.outbox.HasGap) {
		r.beats.SayGoodbye()
	}
}
