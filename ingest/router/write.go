package router

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/quorum"
	"github.com/barograph-db/barograph/storage/frame"
)

// write is the state of one Append. It is shared by Append and each Sender that has not called done. The last one to release
// it returns it to the pool.
type write struct {
	router  *Router
	routes  *routes
	frame   *frame.Frame // owned by the caller
	epoch   uint32       // the current one
	holders atomic.Int32
	wake    chan struct{} // receives when the write is no longer pending, and for answers after that
	patient *time.Timer   // created on first use

	deal    deal
	own     own
	targets []*target
	byNode  []*target // nil for nodes that get nothing
	spare   []*target

	mu struct {
		sync.Mutex
		state quorum.State // Prepared before others have the write.
		left  int          // number of targets that have not answered
		// unawaited is how many of those are unresponsive.
		unawaited int
		// out is set when a node rejects writes with this placement; by is that node.
		out   bool
		outBy uint16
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

	unresponsive bool

	// Guarded by the write's lock until closed is set.
	answered bool
	rejected []frame.Rejected
	err      error
}

func newWrite(r *Router) *write { return &write{router: r, wake: make(chan struct{}, 1)} }

func (w *write) begin(routes *routes, f *frame.Frame, now uint32) {
	w.routes, w.frame, w.epoch = routes, f, now
	w.holders.Store(1)
	w.mu.closed, w.mu.out = false, false
	w.mu.state.Begin(routes.table)
	if n := len(routes.table.Placement().Nodes); len(w.byNode) < n {
		w.byNode = make([]*target, n)
	}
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

// send sends the other nodes their parts. It skips slow nodes only if the others can be a quorum.
func (w *write) send() {
	opts, nodes := &w.router.opts, w.routes.table.Placement().Nodes
	allowance := opts.Allowance()
	w.mu.left, w.mu.unawaited = len(w.targets), 0
	for _, t := range w.targets {
		if t.unresponsive = int(t.node) != w.routes.self && opts.Unresponsive(nodes[t.node].ID, allowance); t.unresponsive {
			w.mu.unawaited++
		}
	}
	var slow []uint16
	var slowSenders []Sender
	for _, t := range w.targets {
		if int(t.node) == w.routes.self {
			continue
		}
		w.router.metrics.remote.sent(&t.frame)
		switch sender, ok := opts.Reach(nodes[t.node].ID); {
		case !ok:
			w.answer(t, nil, errUnreachable)
		case sender.Slow(allowance):
			slow, slowSenders = append(slow, t.node), append(slowSenders, sender)
		default:
			w.sendTo(t, sender)
		}
	}
	needed := len(slow) > 0 && !w.possibleWithout(slow)
	for i, sender := range slowSenders {
		if t := w.byNode[slow[i]]; needed {
			w.sendTo(t, sender)
		} else {
			w.answer(t, nil, sender.Skip())
		}
	}
}

func (w *write) sendTo(t *target, sender Sender) {
	w.holders.Add(1)
	if err := sender.Send(&t.frame, t.done); err != nil {
		w.answer(t, nil, err)
		w.holders.Add(-1) // Append still holds the write.
	}
}

func (w *write) possibleWithout(nodes []uint16) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.state.PossibleWithout(nodes)
}

// sendOwn writes this node's part.
func (w *write) sendOwn(ctx context.Context) {
	if w.routes.self < 0 || w.byNode[w.routes.self] == nil {
		return
	}
	t := w.byNode[w.routes.self]
	w.router.metrics.local.sent(&t.frame)
	rejected, err := w.own.append(ctx, w.router, &t.frame)
	w.answer(t, rejected, err)
}

// unknown reports whether the node lacks a sample, as opposed to having rejected it.
func unknown(r frame.Rejected) bool { return r.Reason == frame.UnknownRef }

// answer records the answer of a node.
func (w *write) answer(t *target, rejected []frame.Rejected, err error) {
	m := &w.router.metrics.remote
	if int(t.node) == w.routes.self {
		m = &w.router.metrics.local
	}
	if err == nil && slices.ContainsFunc(rejected, unknown) {
		err = errUnknown
	}
	out := false
	if err != nil {
		m.failures.Inc()
		out = w.router.opts.Stale != nil && w.router.opts.Stale(err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.closed {
		return
	}
	if out {
		w.mu.out, w.mu.outBy = true, t.node
	}
	if w.mu.left--; t.unresponsive {
		w.mu.unawaited--
	}
	t.answered, t.rejected, t.err = true, rejected, err
	answer := w.mu.state.Ack
	if err != nil {
		answer = w.mu.state.Fail
	}
	if answer(t.node) != quorum.Pending || out {
		select {
		case w.wake <- struct{}{}:
		default: // There is a token already.
		}
	}
}

// fenced reports whether a node rejects writes with this placement.
func (w *write) fenced() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.out
}

// outBy returns that node.
func (w *write) outBy() uint16 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.outBy
}

// wait returns when all nodes have answered, when a quorum is impossible, when there has been one for Patience, or when ctx
// ends; with orOut also when a node rejects the placement.
func (w *write) wait(ctx context.Context, orOut bool) {
	over, done := w.progress(orOut)
	if over {
		return
	}
	began, opts := time.Now(), &w.router.opts
	if w.patient == nil {
		w.patient = time.NewTimer(math.MaxInt64)
	}
	defer w.patient.Stop()
	for quorumAt := (time.Time{}); !over; over, done = w.progress(orOut) {
		if done {
			if quorumAt.IsZero() {
				quorumAt = time.Now()
			}
			left := opts.Patience + opts.Allowance() - time.Since(quorumAt)
			if left <= 0 {
				break
			}
			w.patient.Reset(left)
		}
		select {
		case <-w.wake:
		case <-w.patient.C:
		case <-ctx.Done():
			return
		}
	}
	w.router.metrics.wait.Observe(time.Since(began).Seconds())
}

// progress reports whether there is nothing more to wait for, and whether the write has a quorum.
func (w *write) progress(orOut bool) (over, done bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	outcome := w.mu.state.Outcome()
	done = outcome == quorum.Done
	return orOut && w.mu.out || outcome == quorum.Impossible || w.mu.left == 0 || done && w.mu.left == w.mu.unawaited, done
}

// finish closes the write and returns its result. The caller's frame is not used afterwards.
func (w *write) finish(ctx context.Context) ([]frame.Rejected, error) {
	outcome := w.close()
	if outcome != quorum.Done {
		return nil, w.refuse(ctx, outcome)
	}
	for _, t := range w.targets {
		if !t.answered || t.err != nil {
			if err := w.router.missed(w, t); err != nil {
				w.router.metrics.unkept.Inc()
				return nil, &ingest.Error{Reason: ingest.StoreUnavailable, Err: fmt.Errorf("%s may lack samples: %w", w.routes.table.Name(t.node), err)}
			}
		}
	}
	w.router.metrics.done.Inc()
	return w.rejected(), nil
}

// close makes all further answers late ones.
func (w *write) close() quorum.Outcome {
	w.mu.Lock()
	defer w.mu.Unlock()
	outcome := w.mu.state.Outcome()
	w.mu.closed = true
	return outcome
}

// refuse counts a write that was not acknowledged, and returns the reason.
func (w *write) refuse(ctx context.Context, outcome quorum.Outcome) error {
	e := &QuorumError{Why: w.mu.state.Why(), routes: w.routes, groups: w.mu.state.Failed()}
	if outcome == quorum.Pending {
		w.router.metrics.canceled.Inc()
		e.Err = context.Cause(ctx)
	} else {
		w.router.metrics.impossible.Inc()
	}
	nodes := w.routes.table.Placement().Nodes
	for _, t := range w.targets {
		if t.answered && t.err != nil {
			e.Failures = append(e.Failures, Failure{Node: nodes[t.node].ID, Name: w.routes.table.Name(t.node), Err: t.err})
		}
	}
	return &ingest.Error{Reason: ingest.StoreUnavailable, Err: e}
}

// missed passes a frame to Options.Missed that is about to be acknowledged and that a node lacks or may lack.
func (r *Router) missed(w *write, t *target) error {
	r.metrics.missed.Inc()
	if r.opts.Missed == nil {
		return nil
	}
	f := &t.frame
	f.Sender, f.Seq, f.Series = 0, 0, nil // A Sender may have set them.
	return r.opts.Missed(w.routes.table.Placement().Nodes[t.node].ID, f, r.Labels)
}

// release releases the write.
func (w *write) release() {
	if w.holders.Add(-1) > 0 {
		return
	}
	select {
	case <-w.wake:
	default:
	}
	for _, t := range w.targets {
		w.byNode[t.node] = nil
		t.clear()
	}
	w.spare, w.targets = append(w.spare, w.targets...), w.targets[:0]
	w.frame, w.routes = nil, nil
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
