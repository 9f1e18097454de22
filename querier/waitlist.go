package querier

import (
	"context"
	"errors"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"
)

// waitlist has the queries that have run out of the node's or their user's memory, until they end: those of cheap rule groups first, then
// those of other rules, and then those of clients, whose readers take turns.
//
// Queries that waited while holding memory or a slot could block each other, so they release everything and start again. That
// alone would let them collide forever. So each one claims twice what it had reached, and starts when that much is free. A
// query that ranks behind it, on the list or not, cannot take what is claimed, and joins the list instead. The first query
// therefore gets about twice as far with each attempt.
//
// A claim is not held memory. It does not affect small queries, nor requests that cannot wait, such as those of other nodes.
type waitlist struct {
	// The limits do not apply to rules, whose number the ruler bounds.
	queueLimits
	// shareBytes is the most memory that one user can hold.
	shareBytes int64
	// smallBytes is how much a query may take regardless of claims.
	smallBytes int64
	// length lets queries skip the lock while the list is empty.
	length atomic.Int64

	mu struct {
		sync.RWMutex
		queries []*execution
	}
}

// waiter is the state of a query on the waitlist.
type waiter struct {
	reader readerKey
	bytes  int64 // that its request holds
	// round orders the queries of clients. Each reader has one query in a round.
	round int
	// gaveWay is set when it has been stopped to make room for another reader.
	gaveWay bool
}

var errGaveWay = &Error{Kind: TooMany, Err: errors.New("too many queries of this reader are waiting for memory")}

const (
	// smallShare is the inverse of the share of the memory that small queries hold if they fill all slots.
	smallShare = 8
	// memoryPollInterval is how often a waiting query looks for room. Polling keeps locks out of the release of memory, and
	// limits the rate of restarts.
	memoryPollInterval = 20 * time.Millisecond
	// pollersPerInterval is how many places further back in the list a query polls at a longer interval.
	pollersPerInterval = 32
	// claimInterval is how long a query waits for its whole claim, and how often it reviews the claim afterwards.
	claimInterval = time.Second
)

func newWaitlist(o *Options) *waitlist {
	return &waitlist{
		queueLimits: newQueueLimits(o, o.MaxQueued),
		shareBytes:  (o.MaxBytes - reserveOf(o)) / (shareRatio + 1) * shareRatio,
		smallBytes:  o.MaxBytes / smallShare / int64(o.MaxConcurrency),
	}
}

// outranks reports whether x gets memory before another query.
func (x *execution) outranks(other *execution) bool {
	if x.job.asker.Rule != other.job.asker.Rule {
		return x.job.asker.Rule
	}
	if x.consumer.isCheap() != other.consumer.isCheap() {
		return x.consumer.isCheap()
	}
	if x.waiter != nil && other.waiter != nil && x.waiter.round != other.waiter.round {
		return x.waiter.round < other.waiter.round
	}
	return x.isOlderThan(other)
}

func (x *execution) isOlderThan(other *execution) bool {
	return int64(x.job.number-other.job.number) < 0 // The numbers may wrap around.
}

// join adds a query unless it is on the list. It returns false if the list, or the user's share of it, is full.
func (w *waitlist) join(ctx context.Context, x *execution) bool {
	if x.waiter != nil {
		return true
	}
	joining := &waiter{reader: readerOf(ctx), bytes: waitingBytes(ctx, x)}
	w.mu.Lock()
	defer w.mu.Unlock()

	if !x.job.asker.Rule {
		for !w.hasRoomLocked(x.consumer, joining.bytes) {
			victim := w.victimLocked(x.consumer, joining.reader)
			if victim == nil {
				return false
			}
			victim.waiter.gaveWay = true
			victim.job.stop(errGaveWay)
		}
		joining.round = w.nextRoundLocked(x.consumer, joining.reader)
	}
	x.waiter = joining

	// The queries of one reader remain in the order of their age.
	for _, other := range slices.Backward(slices.Clone(w.mu.queries)) {
		if other.consumer == x.consumer && other.waiter.reader == joining.reader && x.isOlderThan(other) {
			place := w.placeLocked(other)
			w.mu.queries = slices.Delete(w.mu.queries, place, place+1)
			other.waiter.round, joining.round = joining.round, other.waiter.round
			w.insertLocked(other)
		}
	}
	w.insertLocked(x)
	w.length.Add(1)
	return true
}

func (w *waitlist) insertLocked(x *execution) {
	w.mu.queries = slices.Insert(w.mu.queries, w.placeLocked(x), x)
}

func (w *waitlist) placeLocked(x *execution) int {
	return sort.Search(len(w.mu.queries), func(i int) bool { return !w.mu.queries[i].outranks(x) })
}

func (w *waitlist) hasRoomLocked(c *consumer, bytes int64) bool {
	var own, all queueUsage
	for _, x := range w.mu.queries {
		if x.waiter.gaveWay {
			continue
		}
		all.requests++
		all.bytes += x.waiter.bytes
		if x.consumer == c {
			own.requests++
			own.bytes += x.waiter.bytes
		}
	}
	return w.exceeded(c, own, all, bytes) == ""
}

// victimLocked returns the last query of the consumer's reader with the most, or nil if that would be the one that joins.
func (w *waitlist) victimLocked(c *consumer, joining readerKey) (victim *execution) {
	counts, most := map[readerKey]int{}, 0
	for _, x := range w.mu.queries {
		if x.consumer != c || x.waiter.gaveWay {
			continue
		}
		counts[x.waiter.reader]++
		if n := counts[x.waiter.reader]; n > most {
			victim, most = x, n
		}
	}
	if most <= counts[joining]+1 {
		return nil
	}
	return victim
}

// nextRoundLocked returns the first round after the current one in which a reader has no query. Since nobody joins the current
// round, it ends, and no query starves.
func (w *waitlist) nextRoundLocked(c *consumer, reader readerKey) int {
	taken := 0 // Rules are in round 0.
	for _, x := range w.mu.queries {
		if taken == 0 || x.consumer == c && x.waiter.reader == reader {
			taken = x.waiter.round
		}
	}
	return taken + 1
}

// leave removes a query if it is on the list.
func (w *waitlist) leave(x *execution) {
	if x.waiter == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.queries = slices.DeleteFunc(w.mu.queries, func(other *execution) bool { return other == x })
	w.length.Add(-1)
}

// allows reports whether the claims ahead of a query can still be met if it holds so many bytes, and so many remain free.
func (w *waitlist) allows(x *execution, held, free int64) bool {
	if held <= w.smallBytes || w.length.Load() == 0 {
		return true
	}
	w.mu.RLock()
	defer w.mu.RUnlock()

	// A user may wait for far more than it can ever hold. Towards others, its claims count only up to its share.
	claimed := map[*consumer]int64{}
	for _, other := range w.mu.queries {
		isAhead := other.outranks(x)
		if free < 0 || !isAhead && x.waiter != nil {
			break
		}
		open, c := other.claim.Load()-other.held.Load(), other.consumer
		switch {
		case open <= 0, !isAhead:
		case c == nil || c.rules || c == x.consumer:
			free -= c.roomFor(open)
		default:
			open = min(open, max(0, w.shareBytes-c.bytes.Load()-claimed[c]))
			claimed[c] += open
			free -= open
		}
	}
	return free >= 0
}

// pollInterval returns how often a query on the list looks for room. Thousands may wait, of which only the first can find any.
func (w *waitlist) pollInterval(x *execution) time.Duration {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return memoryPollInterval * time.Duration(1+w.placeLocked(x)/pollersPerInterval)
}

// awaitMemory waits until a query that needs at least so many bytes can start again. It returns false if the query can never
// fit, if too many are waiting, or when ctx ends.
func (e *Engine) awaitMemory(ctx context.Context, x *execution, need int64) bool {
	p := e.memory
	limit := p.limitFor(x.consumer)
	alone := need
	if request := AccountOf(ctx); request != nil {
		alone += request.used.Load()
	}
	if !x.consumer.fits(alone, limit) || !p.waitlist.join(ctx, x) {
		return false
	}
	x.job.turn.Store(false)

	claim := 2 * need
	if need <= e.opts.MaxQueryBytes { // A query that uses the cache has several accounts, and may need more.
		claim = min(claim, e.opts.MaxQueryBytes)
	}
	x.claim.Store(claim)

	poll, review := time.NewTicker(memoryPollInterval), time.NewTicker(claimInterval)
	defer poll.Stop()
	defer review.Stop()
	for want := claim; ; {
		select {
		case <-ctx.Done():
			return false

		case <-poll.C:
			free := limit - p.used.Load()
			if x.consumer.roomFor(want) <= free && p.waitlist.allows(x, want, free-want) {
				x.claim.Store(claim)
				return true
			}
			p.shortage.record()
			poll.Reset(p.waitlist.pollInterval(x))

		case <-review.C:
			// The claim is a guess, and that much may never be free.
			want = need

			// If the memory is held by responses to slow clients, for example, holding up other queries gains nothing.
			if x.consumer.fits(need, limit-p.used.Load()+e.running.heldBytes()) {
				x.claim.Store(claim)
			} else {
				x.claim.Store(0)
			}
		}
	}
}
