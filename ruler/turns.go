package ruler

import (
	"context"
	"sync"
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

// turn is the right of one evaluation to run. The evaluation releases it while it waits, and acquires it again afterwards. The zero
// value never has to wait.
type turn struct {
	// needs has the semaphores to hold. All turns acquire them in the same order, so none can block another for good.
	needs []semaphore
	held  bool

	// clock is nil for a global group. That has no cost, since it mostly waits for links, and a slow link is no reason to move
	// groups between nodes.
	clock *busyClock
	since time.Duration // reading of the clock from which the cost is yet to be counted
	cost  float64       // seconds on the clock, up to the last release
}

// newTurn returns the turn for an evaluation of a group. It is not held yet.
func (r *Ruler) newTurn(g *rules.Group, cheap bool) (t turn) {
	need := func(of *turns) {
		switch {
		case !cheap:
			t.needs = append(t.needs, of.expensive)
		case records(g):
			t.needs = append(t.needs, of.recording)
		}
		t.needs = append(t.needs, of.all)
	}

	if g.Owner != "" {
		need(r.share(g))
	}
	if g.Mode.IsGlobal() {
		need(r.globalTurns)
	} else {
		need(r.turns)
		t.clock = &r.busy
	}
	return t
}

// acquire waits for the turn, unless it is held. It returns false if ctx ends first.
func (t *turn) acquire(ctx context.Context) bool {
	if t.held {
		return true
	}
	for i, s := range t.needs {
		select {
		case s <- struct{}{}:
		case <-ctx.Done():
			releaseAll(t.needs[:i])
			return false
		}
	}

	t.held = true
	if t.clock != nil {
		t.since = t.clock.add(1)
	}
	return true
}

// release ends the turn, if it is held.
func (t *turn) release() {
	if !t.held {
		return
	}
	if t.clock != nil {
		t.cost += (t.clock.add(-1) - t.since).Seconds()
	}
	t.held = false
	releaseAll(t.needs)
}

// restartClock leaves the time since acquire out of the cost.
func (t *turn) restartClock() {
	if t.clock != nil {
		t.since = t.clock.add(0)
	}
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

// busyClock shares a node's time among concurrent evaluations: while n of them run, it advances at 1/n of real time. So
// the durations of all evaluations add up to the time in which at least one ran.
type busyClock struct {
	mu      sync.Mutex
	running int
	last    time.Time // last change of the number
	clock   time.Duration
}

// add changes the number of running evaluations, and returns the reading of the clock.
func (b *busyClock) add(n int) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if b.running > 0 {
		b.clock += now.Sub(b.last) / time.Duration(b.running)
	}
	b.running, b.last = b.running+n, now
	return b.clock
}
