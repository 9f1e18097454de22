package querier

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/storage/scope"
)

// smallQueryTimeout is how long a query may run in the slot for small queries.
const smallQueryTimeout = 250 * time.Millisecond

// gate limits how many queries run. Some more wait, and all others are rejected.
//
// Each consumer has a lane, and each reader a queue in its consumer's lane (lane.go). A free slot goes to the lane with the
// fewest running queries, and there to the reader with the fewest. Those with equally many take turns. The last free slot only
// goes to a consumer that has no other, so that a user who floods the node delays nobody else. Clients without a user share one
// lane, to which that does not apply.
//
// Slots become free only when queries end, which can take minutes. So a gate may set some aside for small queries. Nobody knows in
// advance which those are: any query may try, and is interrupted after smallQueryTimeout.
type gate struct {
	gateOptions
	metrics *metrics
	queued  atomic.Int64 // changed under the lock

	mu struct {
		sync.Mutex
		free        []int
		holders     []*ticket           // by slot
		small       int                 // how many of the slots for small queries are in use
		lanes       map[*consumer]*lane // those with running or waiting queries
		queuedBytes int64
		lastTurn    uint64 // see contender.turns
	}
}

type gateOptions struct {
	slots int
	// smallSlots is how many of them are set aside for small queries.
	smallSlots int
	queueLimits
}

func newGate(opts gateOptions, m *metrics) *gate {
	g := &gate{gateOptions: opts, metrics: m}
	g.mu.holders, g.mu.lanes = make([]*ticket, opts.slots), map[*consumer]*lane{}
	for i := range opts.slots {
		g.mu.free = append(g.mu.free, opts.slots-1-i)
	}
	return g
}

// enter waits for a slot. The caller must leave it.
//
// A request that can start again passes interrupt, and may then get the slot for small queries. interrupt is called if it stays
// there too long, but never after leave has returned. It must not block.
func (g *gate) enter(ctx context.Context, interrupt func()) (slot int, err error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	t := &ticket{kind: large}
	t.leads, _ = ctx.Value(leadsKey{}).(*flight)
	if g.smallSlots > 0 && interrupt != nil {
		t.kind, t.interrupt = untried, interrupt
	}
	if err := g.arrive(ctx, t); err != nil {
		return 0, err
	}
	if t.outcome == nil {
		return t.slot, nil
	}

	select {
	case err := <-t.outcome:
		return t.slot, err
	case <-ctx.Done():
		if !g.withdraw(t) && <-t.outcome == nil {
			g.leave(t.slot)
		}
		return 0, endedInQueue(ctx)
	}
}

// endedInQueue returns the error of a waiting request whose context has ended.
func endedInQueue(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("query timed out in query queue, while the node was busy with other queries: %w", ctx.Err())
	}
	return ctx.Err()
}

// arrive gives a ticket a slot, or else a place in the queue. It returns an error if there is neither.
func (g *gate) arrive(ctx context.Context, t *ticket) error {
	c, limit := g.metrics.consumers.of(ctx), 0
	if c != nil && !c.rules {
		limit = scope.UserOf(ctx).Limits.ConcurrentQueries
	}
	key := readerOf(ctx)

	g.mu.Lock()
	defer g.mu.Unlock()
	l := g.mu.lanes[c]
	if l == nil {
		l = &lane{consumer: c, limit: limit, readers: map[readerKey]*reader{}}
		g.mu.lanes[c] = l
	}
	if l.limit != limit { // A reload has changed it.
		l.limit = limit
		g.dispatchLocked()
	}
	t.lane, t.reader = l, l.reader(key)
	t.reader.requests++

	// If a slot is available, no waiting request can use it.
	switch {
	case t.kind != follower && g.mayStartLocked(l, regularSlot):
		g.startLocked(t, regularSlot)
	case t.kind == untried && g.mayStartLocked(l, smallSlot):
		g.startLocked(t, smallSlot)
	default:
		return g.enqueueLocked(ctx, t)
	}
	return nil
}

func (g *gate) leave(slot int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	t := g.mu.holders[slot]
	g.mu.holders[slot], g.mu.free = nil, append(g.mu.free, slot)
	if t.timer != nil {
		g.leaveSmallSlotLocked(t)
	} else {
		t.countRunning(-1)
	}
	if c := t.lane.consumer; c != nil {
		c.running.Dec()
	}

	g.forgetLocked(t)
	g.dispatchLocked()
}

func (g *gate) leaveSmallSlotLocked(t *ticket) {
	t.timer.Stop()
	t.timer = nil
	t.lane.small--
	g.mu.small--
}

func (g *gate) mayStartLocked(l *lane, kind slotKind) bool {
	switch {
	case l.limit > 0 && l.running+l.small >= l.limit:
		return false
	case kind == smallSlot:
		return g.mu.small < g.smallSlots
	}
	return g.hasRegularSlotLocked(l)
}

func (g *gate) hasRegularSlotLocked(l *lane) bool {
	free := len(g.mu.free) - (g.smallSlots - g.mu.small)
	mayTakeLast := l.running == 0 || l.consumer == nil
	return free > 1 || free == 1 && mayTakeLast
}

func (g *gate) startLocked(t *ticket, kind slotKind) {
	last := len(g.mu.free) - 1
	t.slot, g.mu.free = g.mu.free[last], g.mu.free[:last]
	g.mu.holders[t.slot] = t
	if kind == smallSlot {
		g.mu.small++
		t.lane.small++
		t.timer = time.AfterFunc(smallQueryTimeout, func() { g.expire(t) })
	} else {
		t.countRunning(1)
	}
	if c := t.lane.consumer; c != nil {
		c.running.Inc()
	}
	g.sendToBackLocked(t, kind)
}

// sendToBackLocked puts the lane and the reader of a request behind those that wait for a kind of slot.
func (g *gate) sendToBackLocked(t *ticket, kind slotKind) {
	g.mu.lastTurn++
	t.lane.turns[kind], t.reader.turns[kind] = g.mu.lastTurn, g.mu.lastTurn
}

// expire ends a request's time in the slot for small queries. It goes on if a regular slot has become available.
func (g *gate) expire(t *ticket) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case t.timer == nil: // It has just left.
	case g.hasRegularSlotLocked(t.lane):
		g.leaveSmallSlotLocked(t)
		t.countRunning(1)
		g.dispatchLocked()
	default:
		g.metrics.requeued.Inc()
		g.sendToBackLocked(t, smallSlot)
		t.interrupt()
	}
}

// dispatchLocked gives slots to waiting requests until none of them may run.
func (g *gate) dispatchLocked() {
	for _, kind := range [...]slotKind{regularSlot, smallSlot} {
		for t := g.nextLocked(kind); t != nil; t = g.nextLocked(kind) {
			if t.follows != nil {
				g.sendToBackLocked(t, kind)
				t = t.follows.waitingLeader
			}
			g.dequeueLocked(t)
			g.startLocked(t, kind)
			t.outcome <- nil
		}
	}
}

// nextLocked returns the request that gets a slot of some kind now, or nil.
func (g *gate) nextLocked(kind slotKind) *ticket {
	if g.queued.Load() == 0 {
		return nil
	}
	var next *lane
	for _, l := range g.mu.lanes {
		if l.wants(kind) && g.mayStartLocked(l, kind) && (next == nil || l.precedes(&next.contender, kind)) {
			next = l
		}
	}
	if next == nil {
		return nil
	}
	return next.next(kind)
}

// forgetLocked is called when a request neither runs nor waits any more. Readers and lanes exist only while they have requests.
func (g *gate) forgetLocked(t *ticket) {
	t.reader.requests--
	if t.reader.requests == 0 {
		delete(t.lane.readers, t.reader.key)
	}
	if len(t.lane.readers) == 0 {
		delete(g.mu.lanes, t.lane.consumer)
	}
}

func (g *gate) running() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.slots - len(g.mu.free)
}
