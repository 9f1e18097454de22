package querier

import (
	"context"
	"slices"
	"sort"
	"time"
)

const (
	// requestOverhead is about what any waiting request holds outside of its accounts: stacks, buffers and a small form.
	requestOverhead = 64 << 10
	// minQueuedBytes lets a queue of defaultMaxQueued ordinary requests fill, however little memory queries have.
	minQueuedBytes = 32 << 20
)

// queueLimits bounds the requests that wait in a gate, or for memory.
type queueLimits struct{ maxQueued, maxQueuedBytes int64 }

// queueUsage is how much of a queue some requests take.
type queueUsage struct{ requests, bytes int64 }

// newQueueLimits leaves at least half of the memory to the queries that run, since only these free any.
func newQueueLimits(o *Options, length int) queueLimits {
	return queueLimits{maxQueued: int64(length), maxQueuedBytes: max(o.MaxBytes/2, minQueuedBytes)}
}

// waitingBytes returns the memory that a request holds while it waits. x is its execution, or nil.
func waitingBytes(ctx context.Context, x *execution) int64 {
	bytes := requestOverhead + askerOf(ctx).HeaderBytes + AccountOf(ctx).held()
	if x != nil {
		bytes += x.held.Load()
	}
	return bytes
}

// exceeded returns the limit that keeps a request of a consumer from waiting, or "". own is what the consumer has of all.
func (q queueLimits) exceeded(c *consumer, own, all queueUsage, bytes int64) limitName {
	if c != nil && c.rules && c.user == "" && own.requests < q.maxQueued {
		return "" // Rules without an owner may wait even if the queue is full.
	}
	hasShare := c != nil && own.requests > 0
	placesLeft, bytesLeft := q.maxQueued-all.requests-1, q.maxQueuedBytes-all.bytes-bytes
	switch {
	case placesLeft < 0, hasShare && !withinShare(own.requests+1, placesLeft):
		return limitQueued
	case bytesLeft < 0, hasShare && !withinShare(own.bytes+bytes, bytesLeft):
		return limitBytes
	}
	return ""
}

// enqueueLocked lets a request wait. If its lane has no room, the reader that takes most of it gives way.
func (g *gate) enqueueLocked(ctx context.Context, t *ticket) error {
	x, _ := ctx.Value(executionKey{}).(*execution)
	t.began, t.bytes = time.Now(), waitingBytes(ctx, x)
	if x != nil { // A query that queues again keeps its rank.
		t.began = x.job.began
	}

	for {
		all := queueUsage{requests: g.queued.Load(), bytes: g.mu.queuedBytes}
		limit := g.exceeded(t.lane.consumer, t.lane.queueUsage(), all, t.bytes)
		if limit == "" {
			break
		}
		if t.kind == follower { // It may still get a slot, so this is no rejection yet.
			g.forgetLocked(t)
			return errNoPlace
		}

		err := g.rejectionLocked(t.lane, limit)
		victim := victimFor(t, limit)
		if victim == nil {
			g.forgetLocked(t)
			return err
		}
		g.dequeueLocked(victim)
		g.forgetLocked(victim)
		victim.outcome <- err
	}

	t.outcome = make(chan error, 1)
	if f := t.follows; f != nil {
		f.followers = append(f.followers, t)
		t.kind = f.followerKind()
	}
	g.insertLocked(t)
	if t.leads != nil {
		g.setWaitingLeaderLocked(t.leads, t)
	}
	return nil
}

// setWaitingLeaderLocked records the ticket with which the leader of a flight waits, or nil when it no longer does.
func (g *gate) setWaitingLeaderLocked(f *flight, leader *ticket) {
	f.waitingLeader = leader
	for _, t := range f.followers {
		g.removeLocked(t)
		t.kind = f.followerKind()
		g.insertLocked(t)
	}
}

// insertLocked adds a request to its reader's queue for its kind.
func (g *gate) insertLocked(t *ticket) {
	g.mu.lastTurn++
	for _, c := range [...]*contender{&t.lane.contender, &t.reader.contender} {
		for kind := range slotKinds {
			if !c.wants(kind) {
				c.turns[kind] = g.mu.lastTurn
			}
		}
	}

	queue := t.reader.queues[t.kind]
	place := sort.Search(len(queue), func(i int) bool { return queue[i].began.After(t.began) })
	t.reader.queues[t.kind] = slices.Insert(queue, place, t)
	g.countWaitingLocked(t, 1)
}

// victimFor returns a waiting request of the reader that takes most of a limit, or nil if that would be the reader of t.
func victimFor(t *ticket, limit limitName) (victim *ticket) {
	share := func(u queueUsage) int64 {
		if limit == limitBytes {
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
func (g *gate) rejectionLocked(l *lane, limit limitName) error {
	g.metrics.countRejection(l.consumer)
	own := l.queueUsage().requests
	switch {
	case limit == limitBytes:
		return g.metrics.limited(TooMany, limit, 2*g.maxQueuedBytes, "the requests in the queue have used up their half of the memory for queries")
	case g.queued.Load() < g.maxQueued:
		return g.metrics.limited(TooMany, limit, g.maxQueued, "%d queries of this user are waiting, which is its share of the queue", own)
	}
	return g.metrics.limited(TooMany, limit, g.maxQueued, "%d queries are running, and the queue is full", g.slots-len(g.mu.free))
}

// withdraw removes a request from the queue. It returns false if the request already has its outcome.
func (g *gate) withdraw(t *ticket) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.Contains(t.reader.queues[t.kind], t) {
		return false
	}
	g.dequeueLocked(t)
	g.forgetLocked(t)
	return true
}

func (g *gate) dequeueLocked(t *ticket) {
	g.removeLocked(t)
	if f := t.follows; f != nil {
		f.followers = slices.DeleteFunc(f.followers, func(other *ticket) bool { return other == t })
	}
	if t.leads != nil {
		g.setWaitingLeaderLocked(t.leads, nil)
	}
}

func (g *gate) removeLocked(t *ticket) {
	queue := t.reader.queues[t.kind]
	i := slices.Index(queue, t)
	t.reader.queues[t.kind] = slices.Delete(queue, i, i+1)
	g.countWaitingLocked(t, -1)
}

func (g *gate) countWaitingLocked(t *ticket, n int64) {
	g.queued.Add(n)
	g.mu.queuedBytes += n * t.bytes
	for _, c := range [...]*contender{&t.lane.contender, &t.reader.contender} {
		c.waiting[t.kind] += n
		c.queuedBytes += n * t.bytes
	}
	if c := t.lane.consumer; c != nil {
		c.queued.Add(float64(n))
	}
}
