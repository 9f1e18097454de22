package consensus

import (
	"context"

	"github.com/hashicorp/raft"
)

// Leading reports whether this node is the leader and has applied all earlier entries.
func (g *Group) Leading() bool {
	r := g.raft.Load()
	if r == nil || g.Halted() != nil || g.Stuck() {
		return false
	}
	return r.State() == raft.Leader && g.caughtUp.Load() == r.CurrentTerm()
}

// Wake receives a value when the result of Leader, Leading or Servers may have changed. It must have only one
// reader, and several changes may cause only one value.
func (g *Group) Wake() <-chan struct{} { return g.changed }

func poke(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// announce wakes all that wait for a change.
func (g *Group) announce() {
	g.mu.Lock()
	close(g.mu.next)
	g.mu.next = make(chan struct{})
	g.mu.Unlock()
	poke(g.changed)
}

// nextChange returns a channel that is closed at the next change.
func (g *Group) nextChange() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.mu.next
}

// watch announces changes of Raft until ctx is done or the group has failed. Raft never waits for it: an event is
// dropped if another one is still unread, and watch always reads the latest state.
func (g *Group) watch(ctx context.Context, r *raft.Raft) {
	events := make(chan raft.Observation, 1)
	o := raft.NewObserver(events, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState, raft.PeerObservation:
			return true
		}
		return false
	})
	r.RegisterObserver(o)
	defer r.DeregisterObserver(o)
	poke(g.news)
	var asked uint64
	for {
		select {
		case <-ctx.Done():
			return
		case <-g.failure.done:
			return
		case <-events:
		case <-g.news:
		}
		if term := r.CurrentTerm(); r.State() == raft.Leader && asked != term {
			asked = term
			g.catchUp(term)
		}
		g.announce()
	}
}

// catchUp waits in a goroutine until all entries before the term are applied, or the term has ended.
//
// Two of these goroutines may run: while this node is being elected, watch may still see the previous term, and it
// calls catchUp again for the new one. The later term wins, in whichever order they end.
func (g *Group) catchUp(term uint64) {
	_ = g.spawn(func(r *raft.Raft) { // After the shutdown, the result does not matter.
		if g.awaitCommit(r.Barrier(0)) != nil {
			return
		}
		for had := g.caughtUp.Load(); had < term && !g.caughtUp.CompareAndSwap(had, term); {
			had = g.caughtUp.Load()
		}
		poke(g.news)
	})
}
