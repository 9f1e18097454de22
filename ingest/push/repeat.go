package push

import (
	"container/heap"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/storage/backoff"
	"github.com/barograph-db/barograph/storage/scope"
)

// due has the times at which groups are looked at: when they are stored again if nobody pushes them, when some of their series end, and
// when all of it does. A push changes none of these times, so that it need not come here: who is looked at too early is looked at again.
type due struct {
	mu    sync.Mutex
	queue queue
	at    map[*group]int64 // the earliest time of each
	woken chan struct{}
}

type entry struct {
	at    int64
	group *group
}

// queue is a heap by time.
type queue []entry

func (q queue) Len() int           { return len(q) }
func (q queue) Less(i, j int) bool { return q[i].at < q[j].at }
func (q queue) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *queue) Push(x any)        { *q = append(*q, x.(entry)) }
func (q *queue) Pop() any {
	old := *q
	last := old[len(old)-1]
	old[len(old)-1] = entry{}
	*q = old[:len(old)-1]
	return last
}

// wake has a group looked at by the time at.
func (g *Gateway) wake(one *group, at int64) {
	d := &g.due
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.at == nil {
		d.at = map[*group]int64{}
	}
	if known, ok := d.at[one]; ok && known <= at {
		return
	}
	d.at[one] = at
	heap.Push(&d.queue, entry{at, one})
	select {
	case d.woken <- struct{}{}:
	default:
	}
}

// take returns the next group that is due.
func (d *due) take(now int64) *group {
	d.mu.Lock()
	defer d.mu.Unlock()
	for len(d.queue) > 0 && d.queue[0].at <= now {
		e := heap.Pop(&d.queue).(entry)
		if at, ok := d.at[e.group]; ok && at == e.at {
			delete(d.at, e.group)
			return e.group
		}
	}
	return nil
}

// pending reports whether a group may be due.
func (d *due) pending(now int64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.queue) > 0 && d.queue[0].at <= now
}

func (d *due) empty() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.queue) == 0
}

const (
	// keepReading is how many milliseconds after a push the next one that is like it needs no check: most jobs push less often than targets are
	// scraped.
	keepReading = int64(15 * time.Minute / time.Millisecond)
	// look is how long what is due waits at most, to be written together with others.
	look = 200 * time.Millisecond
	// maxBatch is about how many samples are written together.
	maxBatch = 5000
	// maxRoundScopes is the number of scopes whose batches are written concurrently.
	maxRoundScopes = 64
)

// Run stores groups again that nobody pushes, and ends what is to end, until ctx ends. Nothing ends with it: a restart goes on.
func (g *Gateway) Run(ctx context.Context) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	if g.opts.Paused != nil {
		watching.Go(func() { g.watchPauses(ctx) })
	}
	if g.opts.Mine != nil {
		watching.Go(func() { g.watch(ctx) })
	}
	for {
		if g.due.empty() {
			select {
			case <-ctx.Done():
				return nil
			case <-g.due.woken:
			}
		}
		if !backoff.Sleep(ctx, look) {
			return nil
		}
		// The time is read first: whatever another node accepts after the confirmation has a later timestamp.
		if now := g.now(); g.due.pending(now) && g.confirm(ctx) {
			g.repeat(ctx, now)
		}
	}
}

// confirm reports whether this node may repeat its groups.
func (g *Gateway) confirm(ctx context.Context) bool {
	if g.opts.Confirm == nil {
		return true
	}
	ok, reload := g.opts.Confirm(ctx)
	if reload {
		g.epoch.Add(1)
	}
	if !ok {
		g.metrics.unconfirmed.Inc()
	}
	return ok
}

// watch looks for groups that have become this node's.
func (g *Gateway) watch(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if _, agreed := g.mine(0); !agreed {
			g.epoch.Add(1)
			continue
		}
		g.adopt()
	}
}

// round are groups that are written together. They are held.
type round struct {
	scopes  map[string]*scopeRound // by Scope.Key
	samples int
}

// scopeRound has the groups of a round that have the same scope, and so share a batch.
type scopeRound struct {
	scope  *scope.Scope
	batch  *exposition.Batch
	groups []repeated
}

func (r *round) of(s *scope.Scope) *scopeRound {
	part := r.scopes[s.Key()]
	if part == nil {
		part = &scopeRound{scope: s, batch: batches.Get().(*exposition.Batch)}
		r.scopes[s.Key()] = part
	}
	return part
}

// repeated is a group of a round, and what its samples are.
type repeated struct {
	*group
	t    int64 // timestamp of its repeat; 0: it is not stored again
	ends int64 // its markers are up to that time
}

// repeat does what is due now.
func (g *Gateway) repeat(ctx context.Context, now int64) {
	r := round{scopes: map[string]*scopeRound{}}
	for ctx.Err() == nil && !g.paused() {
		one := g.due.take(now)
		if one == nil {
			break
		}
		mine, agreed := g.mine(one.hash)
		if !agreed {
			g.wake(one, now+retryAfter)
			continue
		}
		if !mine {
			g.forget(ctx, one)
			continue
		}
		if !one.turn.try() { // It is being pushed.
			g.wake(one, now+retryAfter)
			continue
		}
		if one.gone {
			one.turn.end()
			continue
		}
		g.add(ctx, &r, one, now)
		if r.samples >= maxBatch || len(r.scopes) >= maxRoundScopes {
			g.write(ctx, &r, now)
		}
	}
	g.write(ctx, &r, now)
}

// add adds what is due of a group to a round, which holds it from then on.
func (g *Gateway) add(ctx context.Context, r *round, one *group, now int64) {
	every := g.every()
	if err := g.storeUnconfirmed(ctx, one); err != nil {
		g.metrics.failures.Inc()
		g.wake(one, now+retryAfter)
		one.turn.end()
		return
	}
	if err := g.ready(ctx, one); err != nil {
		g.retryLogger().Warn("Could not read the series of a pushed group; retrying", "group", one.key, "err", err)
		g.wake(one, now+retryAfter)
		one.turn.end()
		return
	}
	what, part := repeated{group: one, ends: now}, r.of(one.scope)
	before := part.batch.Len()
	if one.epoch != g.epoch.Load() { // Its values may be outdated, and it could not be reloaded yet.
		g.wake(one, now+retryAfter)
		if one.storedView != nil { // Its old series must not end before the new ones are stored.
			one.turn.end()
			return
		}
	} else if ttl := g.settings.Load().ttl(one.key.Job()); ttl > 0 && now-max(one.pushed, one.failed) >= ttl {
		one.end(one.time(now, int64(every)))
		g.overlaps.update(one)
		what.ends = max(now, one.newest)
		g.metrics.expired.Inc()
	} else if one.storedView != nil { // Series with new labels take the place of others.
		what.t = one.time(now, int64(every))
		one.again(part.batch, what.t)
	} else {
		for t := range one.due(now, every) {
			one.again(part.batch, t)
			what.t = t
		}
		if now-one.pushed > keepReading {
			one.reading = nil
		}
	}
	one.ending(part.batch, what.ends, &g.overlaps)
	part.groups = append(part.groups, what)
	r.samples += part.batch.Len() - before
}

// write stores a round, and gives its groups back.
func (g *Gateway) write(ctx context.Context, r *round, now int64) {
	var writes sync.WaitGroup
	for _, part := range r.scopes {
		writes.Go(func() { g.writeScope(ctx, part, now) })
	}
	writes.Wait()
	clear(r.scopes)
	r.samples = 0
}

func (g *Gateway) writeScope(ctx context.Context, r *scopeRound, now int64) {
	defer put(r.batch)
	every := g.every()
	var err error
	if !r.batch.Empty() {
		if _, err = r.batch.Append(onBehalfOf(ctx, r.scope), g.opts.Appender); err != nil {
			g.metrics.failures.Inc()
			if ctx.Err() == nil {
				g.retryLogger().Warn("Could not repeat pushed series; retrying", "groups", len(r.groups), "err", err)
			}
		}
		g.metrics.repeats.Add(float64(r.batch.Len()))
	}
	for _, one := range r.groups {
		if err != nil {
			g.wake(one.group, now+retryAfter)
			one.turn.end()
			continue
		}
		if one.t != 0 {
			one.repeated(one.t)
		}
		one.ended(one.ends)
		if err := g.keep(ctx, one.group); err != nil && ctx.Err() == nil {
			g.retryLogger().Warn("Could not save the list of series of a pushed group; retrying", "err", err)
		}
		if !one.empty() {
			g.wake(one.group, one.next(now, every))
		}
		if one.reading == nil && !one.unlisted {
			one.pack()
		}
		g.release(one.group)
	}
}

// forget lets go of a group that is another node's now. Its list stays.
func (g *Gateway) forget(ctx context.Context, one *group) {
	if one.turn.take(ctx) != nil {
		return // The node stops.
	}
	defer one.turn.end()
	g.drop(one)
}

// retryLogger returns the logger for a failure that is retried. It lets one message a minute through, since on a full disk every
// group fails every second.
func (g *Gateway) retryLogger() *slog.Logger {
	last := g.warned.Load()
	if last != nil && time.Since(*last) < time.Minute || !g.warned.CompareAndSwap(last, new(time.Now())) {
		return slog.New(slog.DiscardHandler)
	}
	return g.opts.Logger
}
