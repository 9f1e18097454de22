package ruler

import (
	"context"
	"time"

	"github.com/barograph-db/barograph/ruler/rules"
)

// An evaluation needs one of the node's turns, and one of its owner's if the group has an owner. A quarter of each kind is kept for
// groups whose last evaluation was cheap, so that slow recording rules never delay a page. Thousands of cheap groups can
// overload a node too, so those with recording rules leave an eighth of the turns to the others.
//
// Expensive groups and cheap recording ones wait in separate queues. On an overloaded node, any group can look expensive once, and
// a page must not wait behind thousands of groups for that.

// cheapCost is the time on the busy clock up to which an evaluation counts as cheap.
const cheapCost = 500 * time.Millisecond

// A semaphore has an element for each holder. Others wait in the order of their arrival.
type semaphore chan struct{}

// turns limits how many evaluations run at once.
type turns struct{ all, recording, expensive semaphore }

func newTurns(n int) *turns {
	reserved := max(1, n/4)
	return &turns{all: make(semaphore, n), recording: make(semaphore, n-reserved/2), expensive: make(semaphore, max(1, n-reserved))}
}

// shareKey identifies the local or the global groups of an owner.
type shareKey struct {
	owner  string
	global bool
}

// share returns the turns of a group's owner. They are half of the node's, so that its slow groups don't hold up all others.
func (r *Ruler) share(g *rules.Group) *turns {
	k := shareKey{g.Owner, g.Mode.IsGlobal()}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.shares[k] == nil {
		r.shares[k] = newTurns(max(1, r.opts.Concurrency/2))
	}
	return r.shares[k]
}

// semaphores returns what an evaluation of a group must hold. All acquire them in this order, so none can block another for good.
func (r *Ruler) semaphores(g *rules.Group, cheap bool) (needed []semaphore) {
	add := func(t *turns) {
		switch {
		case !cheap:
			needed = append(needed, t.expensive)
		case records(g):
			needed = append(needed, t.recording)
		}
		needed = append(needed, t.all)
	}

	if g.Owner != "" {
		add(r.share(g))
	}
	if g.Mode.IsGlobal() {
		add(r.globalTurns)
	} else {
		add(r.turns)
	}
	return needed
}

// enter waits for a turn, and returns false when ctx has ended. During its turn a local group counts on the busy clock. A
// global one has no cost, since it mostly waits for links, and a slow link is no reason to move groups between nodes.
func (e *evaluation) enter(ctx context.Context) bool {
	for i, s := range e.needs {
		select {
		case s <- struct{}{}:
		case <-ctx.Done():
			releaseAll(e.needs[:i])
			return false
		}
	}

	e.hasTurn = true
	if !e.group.Mode.IsGlobal() {
		e.entered = e.busy.add(1)
	}
	return true
}

// leave ends the turn, if there is one.
func (e *evaluation) leave() {
	if !e.hasTurn {
		return
	}
	if !e.group.Mode.IsGlobal() {
		e.out.Cost += (e.busy.add(-1) - e.entered).Seconds()
	}
	e.hasTurn = false
	releaseAll(e.needs)
}

func releaseAll(held []semaphore) {
	for _, s := range held {
		<-s
	}
}

// wasCheap reports whether an evaluation with that cost and duration was cheap. A global group has only the latter.
func wasCheap(mode rules.Mode, cost, seconds float64) bool {
	if mode.IsGlobal() {
		cost = seconds
	}
	return cost < cheapCost.Seconds()
}
