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
	"github.com/barograph-db/barograph/ingest/gather"
	"github.com/barograph-db/barograph/ingest/quorum"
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

// Labels returns the labels of a reference, nil if the series was evicted. They may be kept.
func (r *Router) Labels(ref series.Ref) series.Labels { return r.table.labels(ref) }

// Refs implements ingest.Store. It adds series to the table as long as there is room. The node's own store gets them with
// their first samples.
func (r *Router) Refs(_ context.Context, dst []series.Ref, sets []series.Labels) ([]series.Ref, error) {
	now := epochOf(time.Now())
	for _, ls := range sets {
		fp := ls.Fingerprint()
		ref := r.table.find(fp, ls, now)
		if ref == 0 {
			ref = r.table.create(fp, ls, now)
		}
		if ref == 0 {
			r.metrics.refused.Inc()
		}
		dst = append(dst, ref)
	}
	return dst, nil
}

// Find implements ingest.Store. It also finds series in this node's store that were not routed yet, as after a restart,
// since they are not new. Series of other nodes are known only to them.
func (r *Router) Find(dst []series.Ref, sets []series.Labels) []series.Ref {
	now := epochOf(time.Now())
	from, routes := len(dst), r.routes.Load()
	var ask []series.Labels
	var places []int
	for i, ls := range sets {
		fp := ls.Fingerprint()
		ref := r.table.find(fp, ls, now)
		dst = append(dst, ref)
		if ref == 0 && routes != nil && routes.mine[routes.group(fp)] {
			ask, places = append(ask, ls), append(places, from+i)
		}
	}
	if len(ask) == 0 {
		return dst
	}
	for k, local := range r.opts.Local.Find(nil, ask) {
		if local == 0 {
			continue
		}
		if ref := r.table.create(ask[k].Fingerprint(), ask[k], now); ref != 0 {
			r.table.setLocal(ref, local)
			dst[places[k]] = ref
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

// LabelBytes returns the size of the labels in the table, which has a complete copy for each series.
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

// replicate writes a frame to its replicas.
func (r *Router) replicate(ctx context.Context, f *frame.Frame) ([]frame.Rejected, error) {
	routes := r.routes.Load()
	if routes == nil {
		return nil, ingest.Errorf(ingest.StoreUnavailable, "the placement of shards is not known yet")
	}
	now := epochOf(time.Now())
	if gone := r.table.forget(now); gone > 0 {
		r.metrics.forgotten.Add(float64(gone))
	}
	for range maxTries {
		if routes.out {
			return nil, ingest.Errorf(ingest.StoreUnavailable, "the cluster removed this node while it was down, and has not added it again yet")
		}
		rejected, next, err := r.try(ctx, routes, f, now)
		if next == nil {
			return rejected, err
		}
		routes = next
		r.metrics.again.Inc()
	}
	return nil, ingest.Errorf(ingest.StoreUnavailable, "the placement of shards changes too often")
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

// maxTries is the maximum number of placements with which a write is attempted.
const maxTries = 5

// try writes with a placement. It returns the next one if the write must be repeated with it.
func (r *Router) try(ctx context.Context, routes *routes, f *frame.Frame, now uint32) (_ []frame.Rejected, next *routes, _ error) {
	w := r.writes.Get().(*write)
	defer w.release()
	w.begin(routes, f, now)
	w.split()
	if routes.foreign != nil && slices.ContainsFunc(w.mu.state.Used(), routes.isForeign) {
		return nil, nil, ingest.ErrNotCoordinator
	}
	w.send()
	w.sendOwn(ctx)
	if w.wait(ctx, true); w.fenced() {
		if next := r.newer(ctx, routes, routes.table.Placement().Nodes[w.outBy()].ID); next != nil {
			w.close()
			return nil, next, nil
		}
		w.wait(ctx, false)
	}
	rejected, err := w.finish(ctx)
	// Frames for other nodes are buffered by now, so any node that learns of the newer placement after this also learns of
	// them.
	if next := r.routes.Load(); err == nil && next.shutsOut(routes.epoch()) {
		return nil, next, nil
	}
	if err == nil && r.stopped.Load() {
		return nil, nil, ingest.Errorf(ingest.StoreUnavailable, "the node is shutting down")
	}
	return rejected, nil, err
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
