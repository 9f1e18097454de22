package scheduler

import (
	"context"
	"errors"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// ClaimInterval is how long a query waits for its whole claim, and how often it reviews the claim afterwards.
	ClaimInterval = time.Second
	// PollInterval is how often a waiting query looks for room. Polling keeps locks out of the release of memory, and
	// limits the rate of restarts.
	PollInterval = 20 * time.Millisecond
	// pollersPerInterval is how many places further back in the list a query polls at a longer interval.
	pollersPerInterval = 32
	// smallShare is the inverse of the share of the memory that small queries hold if they fill all slots.
	smallShare = 8
)

// The errors of Memory.Take.
var (
	ErrNodeMemory = errors.New("all queries of this node together exceed their memory limit")
	ErrUserShare  = errors.New("the queries of this user together exceed its share of the node's memory limit")
)

// Memory has the bytes that all requests of the node hold together, and their limit.
type Memory struct {
	max     int64
	reserve int64 // the part of max that only cheap rule groups may take
	used    atomic.Int64
	// released is the sum of all bytes that were given back.
	released atomic.Int64
	// shortage is recorded whenever a request lacks memory, or goes on waiting for it.
	shortage lastEvent

	waitlist        *waitlist
	maxQueryBytes   int64
	evaluatingBytes func() int64
}

// Query is the state of a query that can release its memory, wait and start again. Its exported fields must be set before it is used.
type Query struct {
	Consumer *Consumer
	// Number increases with the order of arrival, and may wrap around.
	Number uint64

	held atomic.Int64
	// claim is how many bytes the queries behind it in the waitlist must leave for it.
	claim atomic.Int64
	// waiter is nil until it joins the waitlist, whose lock guards it.
	waiter *waiter
}

// Held returns the bytes that the query holds.
func (q *Query) Held() int64 { return q.held.Load() }

// HasWaited reports whether the query has joined the waitlist.
func (q *Query) HasWaited() bool { return q.waiter != nil }

func newMemory(o Options) *Memory {
	m := &Memory{max: o.MaxBytes, maxQueryBytes: o.MaxQueryBytes, evaluatingBytes: o.EvaluatingBytes}

	// The reserve is a sixteenth of the memory, as far as that leaves room for a user's largest query within its share.
	if o.RuleConcurrency != 0 {
		spare := max(0, o.MaxBytes-o.MaxQueryBytes)
		m.reserve = min(o.MaxBytes/16, max(0, spare-o.MaxQueryBytes/shareRatio-1))
	}

	m.waitlist = &waitlist{
		waitLimits: o.waitLimits(o.MaxQueued),
		shareBytes: (o.MaxBytes - m.reserve) / (shareRatio + 1) * shareRatio,
		smallBytes: o.MaxBytes / smallShare / int64(o.MaxConcurrency),
	}
	return m
}

// Used returns the bytes that all requests hold.
func (m *Memory) Used() int64 { return m.used.Load() }

// Released returns the sum of all bytes that requests have released.
func (m *Memory) Released() int64 { return m.released.Load() }

// Waiting returns the length of the waitlist.
func (m *Memory) Waiting() int64 { return m.waitlist.length.Load() }

// IsShort reports whether any request is waiting for memory, or has just been refused some.
func (m *Memory) IsShort() bool { return m.shortage.within(time.Second) }

// Take takes n bytes for a consumer, or none if it returns an error. q is nil for a request that cannot wait. Otherwise Take also
// returns how much the query holds, or would have held.
func (m *Memory) Take(c *Consumer, q *Query, n int64) (queryBytes int64, err error) {
	// Adding first and checking afterwards needs no lock.
	after := m.add(c, q, n)
	limit := m.limitFor(c)
	free := limit - after.node
	inShare := withinShare(after.consumer, free)
	if free >= 0 && inShare && (q == nil || m.waitlist.allows(q, after.query, free)) {
		return after.query, nil
	}

	m.add(c, q, -n)
	m.shortage.record()

	// Rules without an owner have a share too, but it is no user's quota.
	isUser := c != nil && c.user != ""
	exceedsShare := free >= 0 && !inShare || !c.fits(after.consumer, limit)
	if isUser && exceedsShare {
		return after.query, ErrUserShare
	}
	return after.query, ErrNodeMemory
}

// Release returns n bytes that were taken for the same consumer and query.
func (m *Memory) Release(c *Consumer, q *Query, n int64) {
	m.add(c, q, -n)
	m.released.Add(n)
}

// totals has the bytes that the node, a consumer and a query hold.
type totals struct{ node, consumer, query int64 }

func (m *Memory) add(c *Consumer, q *Query, n int64) totals {
	t := totals{node: m.used.Add(n)}
	if c != nil {
		t.consumer = c.bytes.Add(n)
	}
	if q != nil {
		t.query = q.held.Add(n)
	}
	return t
}

// limitFor returns how full the requests of a consumer can make the memory.
func (m *Memory) limitFor(c *Consumer) int64 {
	if c.isCheap() {
		return m.max
	}
	return m.max - m.reserve
}

// Fits reports whether a consumer could hold n bytes if no other held any.
func (m *Memory) Fits(c *Consumer, n int64) bool { return c.fits(n, m.limitFor(c)) }

// JoinWaitlist adds a query to the waitlist, unless it is on it. It returns false if the list, or the user's share of it, is full.
// r.Interrupt is required, and is called if the query has to give way to another reader.
func (m *Memory) JoinWaitlist(q *Query, r Request) bool {
	return q.waiter != nil || m.waitlist.join(q, r)
}

// LeaveWaitlist removes a query that has ended, if it is on the waitlist.
func (m *Memory) LeaveWaitlist(q *Query) {
	if q.waiter == nil {
		return
	}

	w := m.waitlist
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.queries = slices.DeleteFunc(w.mu.queries, func(other *Query) bool { return other == q })
	w.length.Add(-1)
}

// Await waits until a query on the waitlist, which needs at least so many bytes, can start again. It returns false when ctx ends.
// The query keeps its claim while it runs.
func (m *Memory) Await(ctx context.Context, q *Query, need int64) bool {
	limit := m.limitFor(q.Consumer)

	// A query that uses the cache has several accounts, and may need more than the limit of one.
	claim := 2 * need
	if need <= m.maxQueryBytes {
		claim = min(claim, m.maxQueryBytes)
	}
	q.claim.Store(claim)

	poll, review := time.NewTicker(PollInterval), time.NewTicker(ClaimInterval)
	defer poll.Stop()
	defer review.Stop()
	for want := claim; ; {
		select {
		case <-ctx.Done():
			return false

		case <-poll.C:
			free := limit - m.used.Load()
			if q.Consumer.roomFor(want) <= free && m.waitlist.allows(q, want, free-want) {
				q.claim.Store(claim)
				return true
			}
			m.shortage.record()
			poll.Reset(m.waitlist.pollInterval(q))

		case <-review.C:
			// The claim is a guess, and that much may never be free.
			want = need

			// If the memory is held by responses to slow clients, for example, holding up other queries gains nothing.
			if q.Consumer.fits(need, limit-m.used.Load()+m.evaluatingBytes()) {
				q.claim.Store(claim)
			} else {
				q.claim.Store(0)
			}
		}
	}
}

// waitlist has the queries that have run out of the node's or their user's memory, until they end.
type waitlist struct {
	// The limits do not apply to rules, whose number the ruler bounds.
	waitLimits
	// shareBytes is the most memory that one user can hold.
	shareBytes int64
	// smallBytes is how much a query may take regardless of claims.
	smallBytes int64
	// length lets queries skip the lock while the list is empty.
	length atomic.Int64

	mu struct {
		sync.RWMutex
		queries []*Query // by rank
	}
}

// waiter is the state of a query on the waitlist.
type waiter struct {
	reader    Reader
	bytes     int64 // that its request holds
	interrupt func()
	// round orders the queries of clients. Each reader has one query in a round.
	round int
	// gaveWay is set when it has been stopped to make room for another reader.
	gaveWay bool
}

// outranks reports whether q gets memory before another query.
func (q *Query) outranks(other *Query) bool {
	switch {
	case q.Consumer.isRules() != other.Consumer.isRules():
		return q.Consumer.isRules()
	case q.Consumer.isCheap() != other.Consumer.isCheap():
		return q.Consumer.isCheap()
	case q.waiter != nil && other.waiter != nil && q.waiter.round != other.waiter.round:
		return q.waiter.round < other.waiter.round
	}
	return q.isOlderThan(other)
}

func (q *Query) isOlderThan(other *Query) bool { return int64(q.Number-other.Number) < 0 }

// allows reports whether the claims ahead of a query can still be met if it holds so many bytes, and so many remain free.
func (w *waitlist) allows(q *Query, held, free int64) bool {
	if held <= w.smallBytes || w.length.Load() == 0 {
		return true
	}
	w.mu.RLock()
	defer w.mu.RUnlock()

	claimed := map[*Consumer]int64{}
	for _, other := range w.mu.queries {
		// A query that is not on the list has no round, so those that outrank it may be anywhere.
		isAhead := other.outranks(q)
		if free < 0 || !isAhead && q.waiter != nil {
			break
		}

		open, c := other.claim.Load()-other.held.Load(), other.Consumer
		switch {
		case open <= 0, !isAhead:
		case c == nil || c.rules || c == q.Consumer:
			free -= c.roomFor(open)
		default:
			// A user may wait for far more than it can ever hold. Towards others, its claims count only up to its share.
			open = min(open, max(0, w.shareBytes-c.bytes.Load()-claimed[c]))
			claimed[c] += open
			free -= open
		}
	}
	return free >= 0
}

// join adds a query that is not on the list. It returns false if there is no room for it.
func (w *waitlist) join(q *Query, r Request) bool {
	joining := &waiter{reader: r.Reader, bytes: requestOverhead + r.Bytes, interrupt: r.Interrupt}
	w.mu.Lock()
	defer w.mu.Unlock()

	// While a client has no room, the reader with the most queries loses its last one. That stays on the list until it has ended.
	if !q.Consumer.isRules() {
		for !w.hasRoomLocked(q.Consumer, joining.bytes) {
			victim := w.victimLocked(q.Consumer, joining.reader)
			if victim == nil {
				return false
			}
			victim.waiter.gaveWay = true
			victim.waiter.interrupt()
		}
		joining.round = w.nextRoundLocked(q.Consumer, joining.reader)
	}
	q.waiter = joining

	// The queries of one reader remain in the order of their age, so it swaps rounds with each newer one.
	for _, other := range slices.Backward(slices.Clone(w.mu.queries)) {
		if other.Consumer == q.Consumer && other.waiter.reader == joining.reader && q.isOlderThan(other) {
			place := w.placeLocked(other)
			w.mu.queries = slices.Delete(w.mu.queries, place, place+1)
			other.waiter.round, joining.round = joining.round, other.waiter.round
			w.insertLocked(other)
		}
	}

	w.insertLocked(q)
	w.length.Add(1)
	return true
}

func (w *waitlist) insertLocked(q *Query) {
	w.mu.queries = slices.Insert(w.mu.queries, w.placeLocked(q), q)
}

func (w *waitlist) placeLocked(q *Query) int {
	return sort.Search(len(w.mu.queries), func(i int) bool { return !w.mu.queries[i].outranks(q) })
}

func (w *waitlist) hasRoomLocked(c *Consumer, bytes int64) bool {
	var own, all queueUsage
	for _, q := range w.mu.queries {
		if q.waiter.gaveWay {
			continue
		}
		all.requests++
		all.bytes += q.waiter.bytes
		if q.Consumer == c {
			own.requests++
			own.bytes += q.waiter.bytes
		}
	}
	return w.exceeded(c, own, all, bytes) == ""
}

// victimLocked returns the last query of the consumer's reader with the most, or nil if that would be the one that joins.
func (w *waitlist) victimLocked(c *Consumer, joining Reader) (victim *Query) {
	counts, most := map[Reader]int{}, 0
	for _, q := range w.mu.queries {
		if q.Consumer != c || q.waiter.gaveWay {
			continue
		}
		counts[q.waiter.reader]++
		if n := counts[q.waiter.reader]; n > most {
			victim, most = q, n
		}
	}
	if most <= counts[joining]+1 {
		return nil
	}
	return victim
}

// nextRoundLocked returns the first round after the current one in which a reader has no query. Since nobody joins the current
// round, it ends, and no query starves.
func (w *waitlist) nextRoundLocked(c *Consumer, reader Reader) int {
	taken := 0 // Rules are in round 0.
	for _, q := range w.mu.queries {
		if taken == 0 || q.Consumer == c && q.waiter.reader == reader {
			taken = q.waiter.round
		}
	}
	return taken + 1
}

// pollInterval returns how often a query on the list looks for room. Thousands may wait, of which only the first can find any.
func (w *waitlist) pollInterval(q *Query) time.Duration {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return PollInterval * time.Duration(1+w.placeLocked(q)/pollersPerInterval)
}
