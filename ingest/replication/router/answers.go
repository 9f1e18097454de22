package router

import (
	"context"
	"math"
	"time"

	"github.com/barograph-db/barograph/ingest/replication/quorum"
	"github.com/barograph-db/barograph/storage/frame"
)

// expectAnswers decides which targets are worth waiting for once there is a quorum. It comes before anything is sent.
func (w *write) expectAnswers() {
	opts := &w.router.opts
	allowance := opts.Allowance()
	for _, t := range w.targets {
		t.unresponsive = !t.isLocal() && opts.Unresponsive(t.id(), allowance)
		if !t.unresponsive {
			w.mu.awaited++
		}
	}
}

// answer records the answer of a node. It is called from any goroutine.
func (w *write) answer(t *target, rejected []frame.Rejected, err error) {
	isStale := w.router.opts.Stale
	fenced := err != nil && isStale != nil && isStale(err)

	w.mu.Lock()
	defer w.mu.Unlock()
	if err == nil && !w.mu.closed {
		err = w.withdrawUnknownLocked(t, rejected)
	}
	if err != nil {
		t.metrics().failures.Inc()
	}
	if w.mu.closed { // The write has failed, or the node gets a hint.
		return
	}

	t.answered = true
	t.rejected = rejected
	t.err = err
	if !t.unresponsive {
		w.mu.awaited--
	}
	if fenced {
		w.mu.fencedBy = t
	}
	if err == nil {
		w.mu.state.Ack(t.node)
	} else {
		w.mu.state.Fail(t.node)
	}

	if fenced || w.mu.state.Outcome() != quorum.Pending {
		select {
		case w.wake <- struct{}{}:
		default: // There is a token already.
		}
	}
}

// progress is a snapshot of the answers so far.
type progress struct {
	outcome  quorum.Outcome
	awaited  int
	fencedBy *target
}

func (w *write) progress() progress {
	w.mu.Lock()
	defer w.mu.Unlock()
	return progress{outcome: w.mu.state.Outcome(), awaited: w.mu.awaited, fencedBy: w.mu.fencedBy}
}

// fencePolicy says whether a wait ends when a node rejects the write's placement.
type fencePolicy uint8

const (
	stopAtFence fencePolicy = iota
	ignoreFence
)

// settled reports whether there is nothing more to wait for.
func (p progress) settled(policy fencePolicy) bool {
	switch {
	case p.fencedBy != nil && policy == stopAtFence:
		return true
	case p.outcome == quorum.Done:
		return p.awaited == 0 // Each further acknowledgement saves a hint.
	}
	return p.outcome == quorum.Impossible
}

// wait returns when the write is settled, when it has had a quorum for Options.Patience, or when ctx ends.
func (w *write) wait(ctx context.Context, policy fencePolicy) {
	p := w.progress()
	if p.settled(policy) {
		return
	}

	if w.patience == nil {
		w.patience = time.NewTimer(math.MaxInt64)
	}
	defer w.patience.Stop()

	opts := &w.router.opts
	began := time.Now()
	var quorumAt time.Time
	for ; !p.settled(policy); p = w.progress() {
		// Only the wait for stragglers is limited here. The allowance can grow meanwhile, so it is read each time.
		if p.outcome == quorum.Done {
			if quorumAt.IsZero() {
				quorumAt = time.Now()
			}
			left := opts.Patience + opts.Allowance() - time.Since(quorumAt)
			if left <= 0 {
				break
			}
			w.patience.Reset(left)
		}

		select {
		case <-w.wake:
		case <-w.patience.C:
		case <-ctx.Done():
			return
		}
	}
	w.router.metrics.wait.Observe(time.Since(began).Seconds())
}

// possibleWithout reports whether the write can still get a quorum without some nodes.
func (w *write) possibleWithout(nodes []uint16) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.state.PossibleWithout(nodes)
}

// close returns the outcome of the write. Later answers are ignored.
func (w *write) close() quorum.Outcome {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.closed = true
	return w.mu.state.Outcome()
}
