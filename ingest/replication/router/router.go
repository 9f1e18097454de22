package router

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/replication/gather"
	"github.com/barograph-db/barograph/ingest/replication/quorum"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

var _ ingest.Store = (*Router)(nil)

// Router is the Store of a cluster. See the package documentation.
type Router struct {
	opts    Options
	table   *table
	metrics *metrics
	batcher *gather.Batcher
	writes  sync.Pool // of *write
	stopped atomic.Bool

	routes  atomic.Pointer[routes]
	placing sync.Mutex // held while routes are replaced
}

// New returns a Router. It accepts writes once it has a placement.
func New(opts Options) (*Router, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	r := &Router{opts: opts, table: newTable(opts.MaxSeries, uint32(opts.Idle/grain))}
	r.table.localLabels = opts.LocalLabels
	r.metrics = newMetrics(opts.Registerer, r.table)
	r.batcher = gather.NewBatcher(r.replicate, r.unaffected, opts.Registerer)
	r.writes.New = func() any { return newWrite(r) }
	return r, nil
}

// routes has the routing information of a placement.
type routes struct {
	table *quorum.Table
	shift uint8  // a fingerprint's shard is its bits above shift
	self  int    // number of this node; negative if it is not in the placement
	mine  []bool // by group: this node is a replica
	// foreign says, by group, that this node must not coordinate writes. It is nil if the node coordinates all groups.
	foreign []bool
	// delay is how long a small frame may wait for others.
	delay time.Duration
	// out is set if the cluster has removed this node: other nodes do not wait for the frames that it has buffered for them.
	out bool
	// replaced is closed when there are newer routes.
	replaced chan struct{}
}

func newRoutes(p *placement.Placement, self placement.NodeID) *routes {
	t := quorum.New(p)
	r := &routes{table: t, shift: 64 - p.Bits, mine: make([]bool, t.Groups()), replaced: make(chan struct{})}
	r.self = slices.IndexFunc(p.Nodes, func(n placement.Node) bool { return n.ID == self })
	r.out = r.self < 0 || p.Nodes[r.self].State == placement.Lost
	for g := range r.mine {
		r.mine[g] = r.self >= 0 && slices.Contains(t.Nodes(uint16(g)), uint16(r.self))
	}
	for s := range p.Shards {
		if shard := series.Shard(s); !p.Coordinates(shard, self) {
			if r.foreign == nil {
				r.foreign = make([]bool, t.Groups())
			}
			r.foreign[t.Group(shard)] = true
		}
	}
	if r.foreign != nil {
		r.delay = batchDelay(p)
	}
	return r
}

// maxDelay is the longest time for which a frame waits for others.
const maxDelay = 100 * time.Millisecond

// batchDelay returns how long frames wait for others. It grows with the number of coordinators that share a request, and
// reaches maxDelay when there are nine. All nodes have the same delay, so the batches of a shard's replicas share a sync.
func batchDelay(p *placement.Placement) time.Duration {
	return min(maxDelay, maxDelay*time.Duration(max(len(p.Nodes)-p.Factor, 0))/time.Duration(8*p.Factor))
}

func (r *routes) isForeign(group uint16) bool { return r.foreign[group] }

func (r *routes) epoch() uint64 { return r.table.Placement().Epoch }

func (r *routes) shutsOut(epoch uint64) bool { return epoch < r.table.Placement().Fence }

// group returns the group of a fingerprint.
func (r *routes) group(fp series.Fingerprint) uint16 {
	return r.table.Group(series.Shard(fp >> r.shift))
}

// SetPlacement sets the placement for new writes. A placement older than the current one is ignored.
func (r *Router) SetPlacement(p *placement.Placement) {
	r.placing.Lock()
	defer r.placing.Unlock()
	now := r.routes.Load()
	if now != nil && now.epoch() >= p.Epoch {
		return
	}
	r.routes.Store(newRoutes(p, r.opts.Self))
	if now != nil {
		close(now.replaced)
	}
}

// Placement returns the current placement, nil if there is none.
func (r *Router) Placement() *placement.Placement {
	if now := r.routes.Load(); now != nil {
		return now.table.Placement()
	}
	return nil
}

// Stop makes all writes fail that have not finished. Once it has returned, the hints of every write that is ever
// acknowledged have been passed to Options.Missed.
func (r *Router) Stop() { r.stopped.Store(true) }

// Epoch returns the epoch of the current placement, 0 if there is none.
func (r *Router) Epoch() uint64 {
	if now := r.routes.Load(); now != nil {
		return now.epoch()
	}
	return 0
}

// Stale reports whether, according to the current placement, writes with that epoch must not be acknowledged any more.
func (r *Router) Stale(epoch uint64) bool {
	now := r.routes.Load()
	return now != nil && now.shutsOut(epoch)
}

// Labels returns the labels of a reference, which may be kept. It returns nil if the series was evicted, or if the local
// store had the only copy and has removed it.
func (r *Router) Labels(ref series.Ref) series.Labels { return r.table.labels(ref) }

// Refs implements ingest.Store. It adds series to the table as long as there is room. The node's own store gets them with
// their first samples.
func (r *Router) Refs(_ context.Context, dst []series.Ref, sets []series.Labels) ([]series.Ref, error) {
	from := len(dst)
	dst = r.Find(dst, sets)
	refs := dst[from:]

	now := epochOf(time.Now())
	for i, ls := range sets {
		if refs[i] == 0 {
			refs[i] = r.table.create(ls.Fingerprint(), ls, 0, now)
		}
		if refs[i] == 0 {
			r.metrics.refused.Inc()
		}
	}
	return dst, nil
}

// Find implements ingest.Store. It also finds series in this node's store that were not routed yet, as after a restart,
// since they are not new. Series of other nodes are known only to them.
func (r *Router) Find(dst []series.Ref, sets []series.Labels) []series.Ref {
	now := epochOf(time.Now())
	routes := r.routes.Load()
	var ask []series.Labels
	var places []int
	for _, ls := range sets {
		fp := ls.Fingerprint()
		ref, hasOrphan := r.table.find(fp, ls, now)
		switch {
		case ref != 0:
		case hasOrphan: // The series is in use, so the limits on new series must not refuse it.
			ref = r.table.create(fp, ls, 0, now)
		case routes != nil && routes.mine[routes.group(fp)]:
			ask = append(ask, ls)
			places = append(places, len(dst))
		}
		dst = append(dst, ref)
	}
	if len(ask) == 0 {
		return dst
	}

	for k, local := range r.opts.Local.Find(nil, ask) {
		if local != 0 {
			dst[places[k]] = r.table.create(ask[k].Fingerprint(), ask[k], local, now)
		}
	}
	return dst
}

// Active implements ingest.Store. It returns the number of series in this node's store. While the node coordinates shards that
// it does not hold, the table may be larger, and counts instead.
func (r *Router) Active() int {
	if p := r.Placement(); p != nil && p.Forwarding {
		return r.opts.Local.Active()
	}
	return max(r.table.len(), r.opts.Local.Active())
}

// LabelBytes returns the size of the labels that the Router has copied because the local store lacks their series.
func (r *Router) LabelBytes() int64 { return r.table.bytes.Load() }

// Append implements ingest.Store. It returns ingest.ErrNotCoordinator if another node must write some of f.
func (r *Router) Append(ctx context.Context, f *frame.Frame) ([]frame.Rejected, error) {
	if routes := r.routes.Load(); routes != nil && routes.delay > 0 {
		return r.batcher.Append(ctx, f, routes.delay)
	}
	return r.replicate(ctx, f)
}

// unaffected reports whether f has no part in the failure of its batch.
func (r *Router) unaffected(f *frame.Frame, err error) bool {
	e, ok := errors.AsType[*QuorumError](err)
	if !ok {
		return errors.Is(err, ingest.ErrNotCoordinator) // Another attempt finds that out before it sends anything.
	}
	w := r.writes.Get().(*write)
	defer w.release()
	w.begin(e.routes, f, epochOf(time.Now()))
	w.split()
	return !slices.ContainsFunc(w.mu.state.Used(), func(g uint16) bool { return slices.Contains(e.groups, g) })
}

// Isolated reports whether this node's writes need other replicas, and none of them can be reached.
func (r *Router) Isolated() bool {
	routes := r.routes.Load()
	if routes == nil {
		return false
	}

	nodes := routes.table.Placement().Nodes
	var own, unreachable []uint16
	for group := range uint16(routes.table.Groups()) {
		if !routes.mine[group] {
			continue
		}
		for _, node := range routes.table.Nodes(group) {
			if int(node) == routes.self {
				continue
			}
			if sender, ok := r.opts.Reach(nodes[node].ID); ok && !sender.Down() {
				return false
			}
			unreachable = append(unreachable, node)
		}
		own = append(own, group)
	}

	var state quorum.State
	state.Begin(routes.table)
	for _, group := range own {
		state.Use(group)
	}
	return !state.PossibleWithout(unreachable)
}

// CatchUp fetches a newer placement from a node that knows an epoch, and reports whether writes use that epoch now.
func (r *Router) CatchUp(ctx context.Context, from placement.NodeID, epoch uint64) bool {
	for now := r.routes.Load(); now != nil; now = r.newer(ctx, now, from) {
		if now.epoch() >= epoch {
			return true
		}
	}
	return false
}

// newer returns the routes that replaced old ones, fetching the placement from a node that knows it. It returns nil on a
// timeout.
func (r *Router) newer(ctx context.Context, old *routes, from placement.NodeID) *routes {
	ctx, cancel := context.WithTimeout(ctx, r.opts.Patience)
	defer cancel()
	if r.opts.CatchUp != nil && r.routes.Load() == old {
		r.opts.CatchUp(ctx, from)
	}
	select {
	case <-old.replaced:
		return r.routes.Load()
	case <-ctx.Done():
		return nil
	}
}
