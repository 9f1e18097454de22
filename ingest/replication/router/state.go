package router

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest/replication/quorum"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// write is the state of one attempt to write a frame. It is shared by Append and each Sender that has not called done. The last
// one to release it returns it to the pool.
type write struct {
	router   *Router
	routes   *routes
	frame    *frame.Frame // owned by the caller
	now      uint32       // the minute that is recorded as the last use of its series
	holders  atomic.Int32
	wake     chan struct{} // receives when an answer may have ended the wait
	patience *time.Timer   // created on first use

	deal    deal
	own     own
	targets []*target
	byNode  []*target // nil for nodes that get nothing
	spare   []*target

	// withdrawn has the orphans whose samples some replica can't get. It is guarded by mu until closed is set.
	withdrawn map[series.Ref]bool

	mu struct {
		sync.Mutex
		state quorum.State // Prepared before others have the write.
		// awaited is the number of responsive targets that have not answered.
		awaited int
		// fencedBy is a target that rejects writes with this placement; nil if there is none.
		fencedBy *target
		// closed is set when Append has read all answers that it will consider. The targets don't change afterwards.
		closed bool
	}
}

// target is a node and its part of the write.
type target struct {
	write *write
	node  uint16
	done  func([]frame.Rejected, error) // created once, for all writes

	frame      frame.Frame // with router references
	floats     int
	histograms []frame.Histogram // memory of frame.Histograms
	exemplars  []frame.Exemplar
	metadata   []frame.Metadata

	unresponsive bool // A write with a quorum does not wait for it.

	// Guarded by the write's lock until closed is set.
	answered bool
	rejected []frame.Rejected
	err      error
}

func (t *target) isLocal() bool { return int(t.node) == t.write.routes.self }

func (t *target) id() placement.NodeID { return t.write.routes.table.Placement().Nodes[t.node].ID }

func (t *target) name() string { return t.write.routes.table.Name(t.node) }

func (t *target) metrics() *targetMetrics {
	if t.isLocal() {
		return &t.write.router.metrics.local
	}
	return &t.write.router.metrics.remote
}

func newWrite(r *Router) *write { return &write{router: r, wake: make(chan struct{}, 1)} }

// begin prepares a write from the pool, which the caller holds.
func (w *write) begin(routes *routes, f *frame.Frame, now uint32) {
	w.routes = routes
	w.frame = f
	w.now = now
	w.holders.Store(1)
	if n := len(routes.table.Placement().Nodes); len(w.byNode) < n {
		w.byNode = make([]*target, n)
	}

	w.mu.state.Begin(routes.table)
	w.mu.awaited = 0
	w.mu.fencedBy = nil
	w.mu.closed = false
}

// target returns the target for a node, creating it if necessary.
func (w *write) target(node uint16) *target {
	if t := w.byNode[node]; t != nil {
		return t
	}
	var t *target
	if last := len(w.spare) - 1; last >= 0 {
		t = w.spare[last]
		w.spare = w.spare[:last]
	} else {
		t = &target{write: w}
		t.done = func(rejected []frame.Rejected, err error) {
			t.write.answer(t, rejected, err)
			t.write.release()
		}
	}
	t.node = node
	w.targets, w.byNode[node] = append(w.targets, t), t
	return t
}

// release ends the caller's use of the write.
func (w *write) release() {
	if w.holders.Add(-1) > 0 {
		return
	}

	// Leave nothing for the next write, and no reference to the memory of this one's caller.
	select {
	case <-w.wake:
	default:
	}
	for _, t := range w.targets {
		w.byNode[t.node] = nil
		t.clear()
	}
	w.spare = append(w.spare, w.targets...)
	w.targets = w.targets[:0]
	w.frame, w.routes, w.withdrawn = nil, nil, nil
	w.own.clear()

	if w.deal.small() && cap(w.own.frame.Refs) <= maxPooled {
		w.router.writes.Put(w)
	}
}

// clear drops references to memory of others.
func (t *target) clear() {
	clear(t.histograms)
	clear(t.exemplars)
	clear(t.metadata)
	t.histograms, t.exemplars, t.metadata = t.histograms[:0], t.exemplars[:0], t.metadata[:0]
	if cap(t.histograms)+cap(t.exemplars)+cap(t.metadata) > maxPooledRest {
		t.histograms, t.exemplars, t.metadata = nil, nil, nil
	}
	t.frame, t.floats = frame.Frame{}, 0
	t.answered, t.rejected, t.err = false, nil, nil
}
