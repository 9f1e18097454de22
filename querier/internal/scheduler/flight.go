package scheduler

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/barograph-db/barograph/querier/cache"
)

// Flight is a cacheable range query in progress, with the equal ones that wait for it instead of computing the same steps. They share
// no result and no error: afterwards, each follower checks the cache as if it had just arrived.
type Flight struct {
	flights *flights
	key     flightKey
	steps   cache.Steps
	// members counts the leader and its followers, under the lock of flights.
	members int
	// done is closed when the leader has finished. vacant has an element if it was cancelled, and a follower must take over.
	done, vacant chan struct{}

	// The remaining fields are guarded by the lock of the Queue.
	waitingLeader *Ticket
	followers     []*Ticket
}

// flightKey includes the consumer, or one user's queue and limits would hold up another user.
type flightKey struct {
	cache.Key
	consumer *Consumer
}

// flights has the flights of a Queue.
type flights struct {
	mu struct {
		sync.Mutex
		byKey map[flightKey][]*Flight
	}
}

var errNoPlace = errors.New("the queue has no place for a follower")

// Coalesce waits until an equal query has finished, if one is in progress, and returns nil. Otherwise it returns a flight that the
// caller leads: it must name the flight when it enters this queue, and end it.
func (q *Queue) Coalesce(ctx context.Context, r Request, key cache.Key, steps cache.Steps) (*Flight, error) {
	f, leads := q.flights.join(flightKey{Key: key, consumer: q.scheduler.ConsumerOf(ctx)}, steps)
	if leads {
		return f, nil
	}

	takesOver, err := q.follow(ctx, f, r)
	if takesOver {
		return f, nil
	}
	f.leave(false)
	return nil, err
}

// follow waits for the leader of a flight.
func (q *Queue) follow(ctx context.Context, f *Flight, r Request) (takesOver bool, err error) {
	// A follower takes a place in the queue, which thus bounds all waiting queries. Without one, it goes on by itself.
	place := &Ticket{kind: follower, follows: f}
	if errors.Is(q.arrive(ctx, place, r), errNoPlace) {
		return false, nil
	}
	defer q.withdraw(place)
	q.scheduler.opts.Coalesced.Inc()

	select {
	case <-f.done:
		return false, nil
	case <-f.vacant:
		return true, nil
	case err := <-place.outcome:
		return false, err
	case <-ctx.Done():
		return false, endedInQueue(ctx)
	}
}

// End ends the wait of the followers. If the leader was cancelled, one of them takes its place instead.
func (f *Flight) End(cancelled bool) {
	if cancelled {
		f.vacant <- struct{}{}
	}
	f.leave(!cancelled)
}

// join adds a query to the flight with about the same steps, or begins one. The query must leave it.
func (fs *flights) join(key flightKey, steps cache.Steps) (_ *Flight, leads bool) {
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
		fs.mu.byKey = map[flightKey][]*Flight{}
	}
	f := &Flight{flights: fs, key: key, steps: steps, members: 1, done: make(chan struct{}), vacant: make(chan struct{}, 1)}
	fs.mu.byKey[key] = append(fs.mu.byKey[key], f)
	return f, true
}

// leave removes a query from its flight. If it has finished as the leader, the followers go on.
func (f *Flight) leave(finished bool) {
	fs := f.flights
	fs.mu.Lock()
	defer fs.mu.Unlock()
	f.members--
	if finished {
		close(f.done)
	} else if f.members > 0 {
		return
	}

	if rest := slices.DeleteFunc(fs.mu.byKey[f.key], func(other *Flight) bool { return other == f }); len(rest) > 0 {
		fs.mu.byKey[f.key] = rest
	} else {
		delete(fs.mu.byKey, f.key)
	}
}

// setWaitingLeaderLocked records the ticket with which the leader of a flight waits, or nil when it no longer does.
func (q *Queue) setWaitingLeaderLocked(f *Flight, leader *Ticket) {
	f.waitingLeader = leader
	for _, t := range f.followers {
		q.removeLocked(t)
		t.kind = f.followerKind()
		q.insertLocked(t)
	}
}

func (f *Flight) followerKind() ticketKind {
	if f.waitingLeader == nil {
		return follower
	}
	return f.waitingLeader.kind
}
