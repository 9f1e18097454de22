package querier

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/barograph-db/barograph/querier/cache"
)

// flights has the cacheable range queries that are in progress, so that equal ones wait for them instead of computing the same
// steps. They share no result and no error: afterwards, each follower checks the cache as if it had just arrived.
type flights struct {
	mu struct {
		sync.Mutex
		byKey map[flightKey][]*flight
	}
}

// flightKey includes the consumer, or one user's queue and limits would hold up another user.
type flightKey struct {
	cache.Key
	consumer *consumer
}

type flight struct {
	key   flightKey
	steps cache.Steps
	// members counts the leader and its followers, under the lock of flights.
	members int
	// done is closed when the leader has finished. vacant has an element if it was cancelled, and a follower must take over.
	done, vacant chan struct{}

	// The lock of the clients' gate guards the tickets in its queue.
	waitingLeader *ticket
	followers     []*ticket
}

// leadsKey is the key of the flight whose leader enters a gate.
type leadsKey struct{}

func (f *flight) followerKind() ticketKind {
	if f.waitingLeader == nil {
		return follower
	}
	return f.waitingLeader.kind
}

var errNoPlace = errors.New("the queue has no place for a follower")

// join adds a query to the flight with about the same steps, or begins one. The query must leave it.
func (fs *flights) join(key flightKey, steps cache.Steps) (_ *flight, leads bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	for _, f := range fs.mu.byKey[key] {
		// An hour's graph must not wait for a week's with the same step.
		shared := min(f.steps.Last, steps.Last) - max(f.steps.First, steps.First) + 1
		if 2*shared >= max(f.steps.Len(), steps.Len()) {
			f.members++
			return f, false
		}
	}

	if fs.mu.byKey == nil {
		fs.mu.byKey = map[flightKey][]*flight{}
	}
	f := &flight{key: key, steps: steps, members: 1, done: make(chan struct{}), vacant: make(chan struct{}, 1)}
	fs.mu.byKey[key] = append(fs.mu.byKey[key], f)
	return f, true
}

// leave removes a query from its flight. If it has finished as the leader, the followers go on.
func (fs *flights) leave(f *flight, finished bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	f.members--
	if finished {
		close(f.done)
	} else if f.members > 0 {
		return
	}

	if rest := slices.DeleteFunc(fs.mu.byKey[f.key], func(other *flight) bool { return other == f }); len(rest) > 0 {
		fs.mu.byKey[f.key] = rest
	} else {
		delete(fs.mu.byKey, f.key)
	}
}

// awaitEqual waits until an equal query has finished, if one is in progress. Otherwise others wait for this one, until endFlight.
func (a *cachedRange) awaitEqual(ctx context.Context) error {
	e, x := a.engine, a.execution
	if x.job.asker.Rule || x.attempts > 1 {
		return nil
	}

	f, leads := e.flights.join(flightKey{Key: a.key, consumer: x.consumer}, a.want)
	var err error
	if !leads {
		leads, err = e.follow(ctx, f)
	}
	if leads {
		x.flight = f
	} else {
		e.flights.leave(f, false)
	}
	return err
}

// follow waits for the leader of a flight. It takes a place in the queue, which bounds all waiting queries.
func (e *Engine) follow(ctx context.Context, f *flight) (leads bool, err error) {
	place := &ticket{kind: follower, follows: f}
	if errors.Is(e.gate.clients.arrive(ctx, place), errNoPlace) {
		return false, nil
	}
	defer e.gate.clients.withdraw(place)
	e.metrics.coalesced.Inc()

	select {
	case <-f.done:
		return false, nil
	case <-f.vacant:
		return true, nil
	case err := <-place.outcome:
		return false, err
	case <-ctx.Done():
		return false, e.explain(because(ctx, endedInQueue(ctx)))
	}
}

// endFlight ends the wait of a query's followers, if it has any. If the query was cancelled, one of them takes its place.
func (e *Engine) endFlight(x *execution, cancelled bool) {
	if x.flight == nil {
		return
	}
	if cancelled {
		x.flight.vacant <- struct{}{}
	}
	e.flights.leave(x.flight, !cancelled)
	x.flight = nil
}
