package querier

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/barograph-db/barograph/storage/scope"
)

// gate limits how many queries run. Some more wait, and all others are rejected.
//
// Each consumer has a lane, in which its queries wait in the order of their arrival. A free slot goes to the lane with the
// fewest running queries, and lanes with equally many take turns. The last free slot only goes to a consumer that has no
// other, so that a user who floods the node delays nobody else.
//
// Clients without a user share one lane, which may take all slots and the whole queue. Rules without an owner are not
// limited to a share of the queue: they may wait even if the queue is full, up to its length.
type gate struct {
	slots     int
	maxQueued int64
	metrics   *metrics
	queued    atomic.Int64 // changed under the lock

	mu struct {
		sync.Mutex
		free    []int
		holders []*lane             // by slot
		lanes   map[*consumer]*lane // those with running or waiting queries
		turns   []*lane             // those with waiting queries, the next one first
	}
}

// lane has the queries of one consumer in a gate. It is guarded by the gate's lock.
type lane struct {
	consumer *consumer // nil for clients without a user
	limit    int       // of running queries; 0 means no limit
	running  int
	waiting  []chan int // Each receives its slot.
}

func newGate(slots, maxQueued int, m *metrics) *gate {
	g := &gate{slots: slots, maxQueued: int64(maxQueued), metrics: m}
	g.mu.holders, g.mu.lanes = make([]*lane, slots), map[*consumer]*lane{}
	for i := range slots {
		g.mu.free = append(g.mu.free, slots-1-i)
	}
	return g
}

// enter waits for a slot. The caller must leave it.
func (g *gate) enter(ctx context.Context) (slot int, err error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	c, limit := g.metrics.consumers.of(ctx), 0
	if c != nil && !c.rules {
		limit = scope.UserOf(ctx).Limits.ConcurrentQueries
	}
	l, slot, granted, err := g.arrive(c, limit)
	if granted == nil {
		return slot, err
	}
	select {
	case slot = <-granted:
		return slot, nil
	case <-ctx.Done():
		if !g.withdraw(l, granted) {
			g.leave(<-granted)
		}
		return 0, ctx.Err()
	}
}

// arrive returns a slot, or a channel that will receive one, or an error if the request may not wait.
func (g *gate) arrive(c *consumer, limit int) (l *lane, slot int, granted chan int, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if l = g.mu.lanes[c]; l == nil {
		l = &lane{consumer: c}
		g.mu.lanes[c] = l
	}
	if l.limit != limit { // A reload has changed it.
		l.limit = limit
		g.dispatchLocked()
	}
	if g.mayRunLocked(l) { // Then no query of the lane is waiting.
		return l, g.startLocked(l), nil, nil
	}
	switch own, left := int64(len(l.waiting)), g.maxQueued-g.queued.Load(); {
	case c != nil && c.user == "" && c.rules && own < g.maxQueued:
	case left <= 0:
		err = g.metrics.limited(TooMany, limitQueued, g.maxQueued, "%d queries are running, and the queue is full", g.slots-len(g.mu.free))
	case c != nil && own > 0 && !withinShare(own+1, left-1):
		err = g.metrics.limited(TooMany, limitQueued, g.maxQueued, "%d queries of this user are waiting, which is its share of the queue", own)
	}
	if err != nil {
		c.reject()
		g.forgetLocked(l)
		return nil, 0, nil, err
	}
	granted = make(chan int, 1)
	if l.waiting = append(l.waiting, granted); len(l.waiting) == 1 {
		g.mu.turns = append(g.mu.turns, l)
	}
	g.countWaiting(l, 1)
	return l, 0, granted, nil
}

// withdraw removes a request from the queue. It returns false if the request has been given a slot.
func (g *gate) withdraw(l *lane, granted chan int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	i := slices.Index(l.waiting, granted)
	if i < 0 {
		return false
	}
	if l.waiting = slices.Delete(l.waiting, i, i+1); len(l.waiting) == 0 {
		g.mu.turns = slices.DeleteFunc(g.mu.turns, func(other *lane) bool { return other == l })
	}
	g.countWaiting(l, -1)
	g.forgetLocked(l)
	return true
}

func (g *gate) leave(slot int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	l := g.mu.holders[slot]
	g.mu.holders[slot], g.mu.free = nil, append(g.mu.free, slot)
	l.running--
	if l.consumer != nil {
		l.consumer.running.Dec()
	}
	g.forgetLocked(l)
	g.dispatchLocked()
}

func (g *gate) mayRunLocked(l *lane) bool {
	switch free := len(g.mu.free); {
	case free == 0, l.limit > 0 && l.running >= l.limit:
		return false
	default:
		return free > 1 || l.running == 0 || l.consumer == nil
	}
}

func (g *gate) startLocked(l *lane) (slot int) {
	last := len(g.mu.free) - 1
	slot, g.mu.free = g.mu.free[last], g.mu.free[:last]
	g.mu.holders[slot] = l
	l.running++
	if l.consumer != nil {
		l.consumer.running.Inc()
	}
	return slot
}

// dispatchLocked gives slots to waiting requests until none of them may run.
func (g *gate) dispatchLocked() {
	for {
		next := -1
		for i, l := range g.mu.turns {
			if g.mayRunLocked(l) && (next < 0 || l.running < g.mu.turns[next].running) {
				next = i
			}
		}
		if next < 0 {
			return
		}
		l := g.mu.turns[next]
		l.waiting[0] <- g.startLocked(l)
		g.mu.turns = slices.Delete(g.mu.turns, next, next+1)
		if l.waiting = l.waiting[1:]; len(l.waiting) > 0 {
			g.mu.turns = append(g.mu.turns, l)
		}
		g.countWaiting(l, -1)
	}
}

func (g *gate) countWaiting(l *lane, n int64) {
	g.queued.Add(n)
	if l.consumer != nil {
		l.consumer.queued.Add(float64(n))
	}
}

// forgetLocked drops the lane of a consumer if it has no queries.
func (g *gate) forgetLocked(l *lane) {
	if l.consumer != nil && l.running == 0 && len(l.waiting) == 0 {
		delete(g.mu.lanes, l.consumer)
	}
}

func (g *gate) running() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.slots - len(g.mu.free)
}

// Turn waits until a request that is not a query may run, for instance for label names or series. The returned context
// has the time limit of a query. The caller must call done.
func (e *Engine) Turn(ctx context.Context) (_ context.Context, done func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, e.opts.Timeout)
	_, leave, err := e.lookups.enter(ctx)
	if err != nil {
		cancel()
		return nil, nil, e.explain(err)
	}
	return ctx, func() {
		cancel()
		leave()
	}, nil
}

// Queue waits until a request may run, or its context ends. The caller must call done.
type Queue func(ctx context.Context) (done func(), err error)

// NewQueue returns a queue for another kind of requests, which users share in the same way as that of queries. Any number
// of requests may wait in it.
func (e *Engine) NewQueue(slots int) Queue {
	g := newGate(slots, math.MaxInt32, e.metrics)
	return func(ctx context.Context) (func(), error) {
		slot, err := g.enter(ctx)
		if err != nil {
			return nil, err
		}
		return func() { g.leave(slot) }, nil
	}
}
