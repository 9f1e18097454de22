package router

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/replication/quorum"
	"github.com/barograph-db/barograph/storage/frame"
)

// maxTries is the maximum number of placements with which a write is attempted. While small shards move, placements follow each
// other within milliseconds, and about one repeated attempt in four is overtaken again.
const maxTries = 20

// replicate writes a frame to its replicas. It starts over if the placement turns out to be outdated.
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

// try writes a frame with one placement. It returns the next one if the write must be repeated with it.
func (r *Router) try(ctx context.Context, routes *routes, f *frame.Frame, now uint32) (_ []frame.Rejected, next *routes, _ error) {
	w := r.writes.Get().(*write)
	defer w.release()
	w.begin(routes, f, now)

	// Give each replica its part of the frame. Nothing is sent unless this node coordinates all of it.
	w.split()
	if routes.foreign != nil && slices.ContainsFunc(w.mu.state.Used(), routes.isForeign) {
		return nil, nil, ingest.ErrNotCoordinator
	}

	// The peers come first, so that they work while this goroutine waits for the local disk.
	w.expectAnswers()
	w.sendToPeers()
	w.appendLocally(ctx)
	w.wait(ctx, stopAtFence)

	// A replica that rejects this placement knows a newer one. If that can't be fetched, the others may still be a quorum.
	if t := w.progress().fencedBy; t != nil {
		if next := r.newer(ctx, routes, t.id()); next != nil {
			w.close()
			return nil, next, nil
		}
		w.wait(ctx, ignoreFence)
	}

	rejected, err := w.finish(ctx)
	if err != nil {
		return nil, nil, err
	}

	// These checks come after the hints are on disk. So a node that later hears of this one's newer placement, or of its
	// shutdown, also hears of the hints.
	if current := r.routes.Load(); current.shutsOut(routes.epoch()) {
		return nil, current, nil
	}
	if r.stopped.Load() {
		return nil, nil, ingest.Errorf(ingest.StoreUnavailable, "the node is shutting down")
	}
	return rejected, nil, nil
}

// sendToPeers sends the other nodes their parts, without waiting for their answers.
func (w *write) sendToPeers() {
	opts := &w.router.opts
	allowance := opts.Allowance()
	var slow []uint16
	var slowSenders []Sender
	for _, t := range w.targets {
		if t.isLocal() {
			continue
		}
		t.metrics().sent(&t.frame)
		switch sender, ok := opts.Reach(t.id()); {
		case !ok:
			w.answer(t, nil, errUnreachable)
		case sender.Slow(allowance):
			slow = append(slow, t.node)
			slowSenders = append(slowSenders, sender)
		default:
			w.sendTo(t, sender)
		}
	}

	// More frames would keep a slow peer from catching up. It gets a hint instead, unless the quorum needs it.
	needed := len(slow) > 0 && !w.possibleWithout(slow)
	for i, sender := range slowSenders {
		t := w.byNode[slow[i]]
		if needed {
			w.sendTo(t, sender)
		} else {
			w.answer(t, nil, sender.Skip())
		}
	}
}

// sendTo sends one peer its part. The Sender holds the write until it calls done, which may be after Append has returned.
func (w *write) sendTo(t *target, sender Sender) {
	w.holders.Add(1)
	if err := sender.Send(&t.frame, t.done); err != nil {
		t.done(nil, err)
	}
}

// appendLocally writes this node's part, if it has one. A failure counts like that of any other replica.
func (w *write) appendLocally(ctx context.Context) {
	if w.routes.self < 0 || w.byNode[w.routes.self] == nil {
		return
	}

	t := w.byNode[w.routes.self]
	t.metrics().sent(&t.frame)
	rejected, err := w.own.append(ctx, w.router, &t.frame)
	w.answer(t, rejected, err)
}

// finish closes the write and returns its result. The caller's frame is not used afterwards.
func (w *write) finish(ctx context.Context) ([]frame.Rejected, error) {
	if outcome := w.close(); outcome != quorum.Done {
		return nil, w.quorumError(ctx, outcome)
	}

	// A quorum is not enough: a replica with neither the frame nor a hint would have a gap that nobody knows of.
	for _, t := range w.targets {
		if t.answered && t.err == nil {
			continue
		}
		if err := w.storeHint(t); err != nil {
			w.router.metrics.unkept.Inc()
			return nil, &ingest.Error{Reason: ingest.StoreUnavailable, Err: fmt.Errorf("%s may lack samples: %w", t.name(), err)}
		}
	}

	w.router.metrics.done.Inc()
	return w.rejected(), nil
}

// quorumError counts a write that has no quorum, and returns the reason.
func (w *write) quorumError(ctx context.Context, outcome quorum.Outcome) error {
	e := &QuorumError{Why: w.mu.state.Why(), routes: w.routes, groups: w.mu.state.Failed()}
	if outcome == quorum.Pending {
		w.router.metrics.canceled.Inc()
		e.Err = context.Cause(ctx)
	} else {
		w.router.metrics.impossible.Inc()
	}

	for _, t := range w.targets {
		if t.answered && t.err != nil {
			e.Failures = append(e.Failures, Failure{Node: t.id(), Name: t.name(), Err: t.err})
		}
	}
	return &ingest.Error{Reason: ingest.StoreUnavailable, Err: e}
}
