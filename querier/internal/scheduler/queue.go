package scheduler

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/storage/scope"
)

// SmallQueryTimeout is how long a request may run in a slot for small queries.
const SmallQueryTimeout = 250 * time.Millisecond

// Queue limits how many requests run. Some more wait, and all others are rejected.
type Queue struct {
	QueueLimits
	scheduler *Scheduler
	flights   flights
	queued    atomic.Int64 // changed under the lock

	mu struct {
		sync.Mutex
		free        []int               // the numbers of the free slots
		small       int                 // how many of the slots for small queries are in use
		lanes       map[*Consumer]*lane // those with running or waiting requests
		queuedBytes int64
		lastTurn    uint64 // see contender.turns
	}
}

// QueueLimits are the limits of a Queue. They never change.
type QueueLimits struct {
	Slots int
	// SmallSlots is how many of them are set aside for small queries.
	SmallSlots int
	waitLimits
}

// newQueue returns a queue whose slots are numbered from firstSlot.
func (s *Scheduler) newQueue(limits QueueLimits, firstSlot int) *Queue {
	q := &Queue{QueueLimits: limits, scheduler: s}
	q.mu.lanes = map[*Consumer]*lane{}
	for i := range limits.Slots {
		q.mu.free = append(q.mu.free, firstSlot+limits.Slots-1-i)
	}
	return q
}

// Enter waits for a slot. The caller must leave it.
func (q *Queue) Enter(ctx context.Context, r Request) (*Ticket, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	t := &Ticket{kind: large, leads: r.Leads}
	if q.SmallSlots > 0 && r.Interrupt != nil {
		t.kind, t.interrupt = untried, r.Interrupt
	}
	if err := q.arrive(ctx, t, r); err != nil {
		return nil, err
	}
	if t.outcome == nil {
		return t, nil
	}

	select {
	case err := <-t.outcome:
		if err != nil {
			return nil, err
		}
		return t, nil
	case <-ctx.Done():
		// The request may have got a slot in the meantime.
		if !q.withdraw(t) && <-t.outcome == nil {
			t.Leave()
		}
		return nil, endedInQueue(ctx)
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
func (q *Queue) arrive(ctx context.Context, t *Ticket, r Request) error {
	c, limit := q.scheduler.ConsumerOf(ctx), 0
	if c != nil && !c.rules {
		limit = scope.UserOf(ctx).Limits.ConcurrentQueries
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	l := q.mu.lanes[c]
	if l == nil {
		l = &lane{consumer: c, limit: limit, readers: map[Reader]*reader{}}
		q.mu.lanes[c] = l
	}

	// A reload may have raised the user's limit. The requests that are waiting benefit first.
	if l.limit != limit {
		l.limit = limit
		q.dispatchLocked()
	}
	t.queue, t.lane, t.reader = q, l, l.reader(r.Reader)
	t.reader.requests++

	// If a slot is available, no waiting request can use it, so this one overtakes nobody.
	switch {
	case t.kind != follower && q.mayStartLocked(l, regularSlot):
		q.startLocked(t, regularSlot)
	case t.kind == untried && q.mayStartLocked(l, smallSlot):
		q.startLocked(t, smallSlot)
	default:
		return q.enqueueLocked(t, r)
	}
	return nil
}

// Leave frees the slot. It must be called once.
func (t *Ticket) Leave() {
	q := t.queue
	q.mu.Lock()
	defer q.mu.Unlock()

	q.mu.free = append(q.mu.free, t.slot)
	if t.timer != nil {
		q.leaveSmallSlotLocked(t)
	} else {
		t.countRunning(-1)
	}
	if c := t.lane.consumer; c != nil {
		c.running.Dec()
	}

	q.forgetLocked(t)
	q.dispatchLocked()
}

// Queued returns how many requests are waiting.
func (q *Queue) Queued() int64 { return q.queued.Load() }

// IsIdle reports whether the queue has neither requests nor flights.
func (q *Queue) IsIdle() bool {
	q.mu.Lock()
	lanes := len(q.mu.lanes)
	q.mu.Unlock()

	q.flights.mu.Lock()
	defer q.flights.mu.Unlock()
	return lanes == 0 && len(q.flights.mu.byKey) == 0
}

func (q *Queue) running() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.Slots - len(q.mu.free)
}

// dispatchLocked gives slots to waiting requests until none of them may run.
func (q *Queue) dispatchLocked() {
	for _, kind := range [...]slotKind{regularSlot, smallSlot} {
		for t := q.nextLocked(kind); t != nil; t = q.nextLocked(kind) {
			// A follower spends its turn on its leader.
			if t.follows != nil {
				q.sendToBackLocked(t, kind)
				t = t.follows.waitingLeader
			}

			q.dequeueLocked(t)
			q.startLocked(t, kind)
			t.outcome <- nil
		}
	}
}

// nextLocked returns the request that gets a slot of some kind now, or nil.
func (q *Queue) nextLocked(kind slotKind) *Ticket {
	if q.queued.Load() == 0 {
		return nil
	}

	var next *lane
	for _, l := range q.mu.lanes {
		isEligible := l.wants(kind) && q.mayStartLocked(l, kind)
		if isEligible && (next == nil || l.precedes(&next.contender, kind)) {
			next = l
		}
	}
	if next == nil {
		return nil
	}
	return next.next(kind)
}

func (q *Queue) mayStartLocked(l *lane, kind slotKind) bool {
	switch {
	case l.limit > 0 && l.running+l.small >= l.limit:
		return false
	case kind == smallSlot:
		return q.mu.small < q.SmallSlots
	}
	return q.hasRegularSlotLocked(l)
}

func (q *Queue) hasRegularSlotLocked(l *lane) bool {
	// Both kinds of slots share their numbers, so those that small queries may still take are not free.
	free := len(q.mu.free) - (q.SmallSlots - q.mu.small)
	mayTakeLast := l.running == 0 || l.consumer == nil
	return free > 1 || free == 1 && mayTakeLast
}

func (q *Queue) startLocked(t *Ticket, kind slotKind) {
	last := len(q.mu.free) - 1
	t.slot, q.mu.free = q.mu.free[last], q.mu.free[:last]

	if kind == smallSlot {
		q.mu.small++
		t.lane.small++
		t.timer = time.AfterFunc(SmallQueryTimeout, func() { q.expire(t) })
	} else {
		t.countRunning(1)
	}
	if c := t.lane.consumer; c != nil {
		c.running.Inc()
	}
	q.sendToBackLocked(t, kind)
}

// sendToBackLocked puts the lane and the reader of a request behind those that wait for a kind of slot.
func (q *Queue) sendToBackLocked(t *Ticket, kind slotKind) {
	q.mu.lastTurn++
	t.lane.turns[kind], t.reader.turns[kind] = q.mu.lastTurn, q.mu.lastTurn
}

// expire ends a request's time in a slot for small queries. It goes on if a regular slot has become available.
func (q *Queue) expire(t *Ticket) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case t.timer == nil: // It has just left.
	case q.hasRegularSlotLocked(t.lane):
		q.leaveSmallSlotLocked(t)
		t.countRunning(1)
		q.dispatchLocked()
	default:
		q.scheduler.opts.Requeued.Inc()
		q.sendToBackLocked(t, smallSlot)
		t.interrupt()
	}
}

func (q *Queue) leaveSmallSlotLocked(t *Ticket) {
	t.timer.Stop()
	t.timer = nil
	t.lane.small--
	q.mu.small--
}

// enqueueLocked lets a request wait, or returns the reason for its rejection.
func (q *Queue) enqueueLocked(t *Ticket, r Request) error {
	t.began, t.bytes = r.Began, requestOverhead+r.Bytes
	if t.began.IsZero() {
		t.began = time.Now()
	}

	// While the lane has no room, the reader that takes most of it loses its newest request.
	for {
		all := queueUsage{requests: q.queued.Load(), bytes: q.mu.queuedBytes}
		limit := q.exceeded(t.lane.consumer, t.lane.queueUsage(), all, t.bytes)
		if limit == "" {
			break
		}
		if t.kind == follower { // It may still get a slot, so this is no rejection yet.
			q.forgetLocked(t)
			return errNoPlace
		}

		err := q.rejectionLocked(t.lane, limit)
		victim := victimFor(t, limit)
		if victim == nil {
			q.forgetLocked(t)
			return err
		}
		q.dequeueLocked(victim)
		q.forgetLocked(victim)
		victim.outcome <- err
	}

	// Followers compete for the kind of slot that their leader waits for.
	t.outcome = make(chan error, 1)
	if f := t.follows; f != nil {
		f.followers = append(f.followers, t)
		t.kind = f.followerKind()
	}
	q.insertLocked(t)
	if t.leads != nil {
		q.setWaitingLeaderLocked(t.leads, t)
	}
	return nil
}

// victimFor returns a waiting request of the reader that takes most of a limit, or nil if that would be the reader of t.
func victimFor(t *Ticket, limit Limit) (victim *Ticket) {
	share := func(u queueUsage) int64 {
		if limit == LimitBytes {
			return u.bytes
		}
		return u.requests
	}

	largest := share(t.reader.queueUsage()) + share(queueUsage{requests: 1, bytes: t.bytes})
	for _, r := range t.lane.readers {
		if taken := share(r.queueUsage()); taken > largest {
			largest, victim = taken, r.newest()
		}
	}
	return victim
}

// rejectionLocked counts that a request of a lane is rejected, and returns its error.
func (q *Queue) rejectionLocked(l *lane, limit Limit) error {
	q.scheduler.CountRejection(l.consumer)

	reject, own := q.scheduler.opts.Reject, l.queueUsage().requests
	switch {
	case limit == LimitBytes:
		return reject(limit, 2*q.maxQueuedBytes, "the requests in the queue have used up their half of the memory for queries")
	case q.queued.Load() < q.MaxQueued:
		return reject(limit, q.MaxQueued, fmt.Sprintf("%d queries of this user are waiting, which is its share of the queue", own))
	}
	return reject(limit, q.MaxQueued, fmt.Sprintf("%d queries are running, and the queue is full", q.Slots-len(q.mu.free)))
}

// withdraw removes a request from the queue. It returns false if the request already has its outcome.
func (q *Queue) withdraw(t *Ticket) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !slices.Contains(t.reader.queues[t.kind], t) {
		return false
	}
	q.dequeueLocked(t)
	q.forgetLocked(t)
	return true
}

// dequeueLocked ends the wait of a request, also in its flight.
func (q *Queue) dequeueLocked(t *Ticket) {
	q.removeLocked(t)
	if f := t.follows; f != nil {
		f.followers = slices.DeleteFunc(f.followers, func(other *Ticket) bool { return other == t })
	}
	if t.leads != nil {
		q.setWaitingLeaderLocked(t.leads, nil)
	}
}

// insertLocked adds a request to its reader's queue for its kind.
func (q *Queue) insertLocked(t *Ticket) {
	// A lane or reader that begins to wait does so behind the others, however long ago its last turn was.
	q.mu.lastTurn++
	for _, c := range [...]*contender{&t.lane.contender, &t.reader.contender} {
		for kind := range slotKinds {
			if !c.wants(kind) {
				c.turns[kind] = q.mu.lastTurn
			}
		}
	}

	queue := t.reader.queues[t.kind]
	place := sort.Search(len(queue), func(i int) bool { return queue[i].began.After(t.began) })
	t.reader.queues[t.kind] = slices.Insert(queue, place, t)
	q.countWaitingLocked(t, 1)
}

// removeLocked undoes insertLocked.
func (q *Queue) removeLocked(t *Ticket) {
	queue := t.reader.queues[t.kind]
	i := slices.Index(queue, t)
	t.reader.queues[t.kind] = slices.Delete(queue, i, i+1)
	q.countWaitingLocked(t, -1)
}

func (q *Queue) countWaitingLocked(t *Ticket, n int64) {
	q.queued.Add(n)
	q.mu.queuedBytes += n * t.bytes
	for _, c := range [...]*contender{&t.lane.contender, &t.reader.contender} {
		c.waiting[t.kind] += n
		c.queuedBytes += n * t.bytes
	}
	if c := t.lane.consumer; c != nil {
		c.queued.Add(float64(n))
	}
}

// forgetLocked is called when a request neither runs nor waits any more. Readers and lanes exist only while they have requests.
func (q *Queue) forgetLocked(t *Ticket) {
	t.reader.requests--
	if t.reader.requests == 0 {
		delete(t.lane.readers, t.reader.key)
	}
	if len(t.lane.readers) == 0 {
		delete(q.mu.lanes, t.lane.consumer)
	}
}
