package push

import (
	"context"
	"math"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/scope"
)

const (
	// roundInterval is how long what is due waits at most, to be written together with others.
	roundInterval = 200 * time.Millisecond
	// maxRoundSamples is about how many samples are written together.
	maxRoundSamples = 5000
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
		if !g.agenda.pending(math.MaxInt64) {
			select {
			case <-ctx.Done():
				return nil
			case <-g.agenda.woken:
			}
		}
		if !backoff.Sleep(ctx, roundInterval) {
			return nil
		}
		// The time is read first: whatever another node accepts after the confirmation has a later timestamp.
		if now := g.now(); g.agenda.pending(now) && g.confirm(ctx) {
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

// round has held groups whose samples are written together.
type round struct {
	now     int64
	scopes  map[string]*scopeRound // by Scope.Key
	samples int
}

// scopeRound has the groups of a round that have the same scope, and so share a batch.
type scopeRound struct {
	scope  *scope.Scope
	batch  *exposition.Batch
	groups map[*entry]group.Due
}

func (r *round) of(s *scope.Scope) *scopeRound {
	part := r.scopes[s.Key()]
	if part == nil {
		part = &scopeRound{scope: s, batch: getBatch(), groups: map[*entry]group.Due{}}
		r.scopes[s.Key()] = part
	}
	return part
}

// repeat does what is due now.
func (g *Gateway) repeat(ctx context.Context, now int64) {
	r := &round{now: now, scopes: map[string]*scopeRound{}}
	for ctx.Err() == nil && !g.paused() {
		e := g.agenda.take(now)
		if e == nil {
			break
		}
		mine, agreed := g.mine(e.Hash)
		if !agreed || !e.turn.try() {
			g.agenda.wake(e, now+group.RetryAfter)
			continue
		}
		if !mine {
			g.drop(e)
		}

		if e.State() == group.Gone || !mine {
			g.putBack(e, now+group.RetryAfter)
		} else if retryAt := g.prepare(ctx, e, now); retryAt != 0 {
			g.putBack(e, retryAt)
		} else {
			g.add(r, e)
		}
		if r.samples >= maxRoundSamples || len(r.scopes) >= maxRoundScopes {
			g.write(ctx, r)
		}
	}
	g.write(ctx, r)
}

// putBack releases a group that Run has taken from the agenda.
func (g *Gateway) putBack(e *entry, at int64) {
	if e.Empty() {
		g.drop(e)
	}
	if e.State() != group.Gone {
		g.agenda.wake(e, at)
	}
	e.turn.end()
}

// prepare makes a held group ready for a round. It returns 0, or the time at which to try again.
func (g *Gateway) prepare(ctx context.Context, e *entry, now int64) (retryAt int64) {
	if err := g.storeUnconfirmed(ctx, e); err != nil {
		g.metrics.failures.Inc()
		return now + group.RetryAfter
	}

	if g.needsLoad(e) { // A push may make that needless.
		at := g.timing(e.Key, now)
		switch {
		case now < e.graceUntil && e.graceUntil-now <= maxGrace || !e.HasDue(at, g.view.Load()):
			return e.Next(at)
		case !e.queue.empty() && e.State() == group.Listed && now-e.created < maxGrace:
			return now + group.RetryAfter
		}
	}
	if err := g.refresh(ctx, e); err != nil {
		g.retryLogger().Warn("Could not read the series of a pushed group; retrying", "group", e.Key, "err", err)
		return now + group.RetryAfter
	}
	if g.clustered() {
		if err := g.settleContests(ctx, e); err != nil { // The last decision stands.
			g.retryLogger().Warn("Could not find out which of two groups has the newer push of a series", "group", e.Key, "err", err)
		}
	}
	return 0
}

// storeUnconfirmed stores the pushes of a held group again that have missed their quorum.
func (g *Gateway) storeUnconfirmed(ctx context.Context, e *entry) error {
	for batch := e.Unconfirmed(); batch != nil; batch = e.Unconfirmed() {
		_, err := batch.Append(onBehalfOf(ctx, e.Scope()), g.opts.Appender)
		if err != nil && ingest.AsError(err).Reason.Passes() {
			return err
		}
		e.Confirm(g.now())
	}
	return nil
}

// add adds what is due of a group to a round, which holds it from then on.
func (g *Gateway) add(r *round, e *entry) {
	part := r.of(e.Scope())
	before := part.batch.Len()
	due := e.AddDue(part.batch, g.timing(e.Key, r.now))
	if due.Expired {
		g.metrics.expired.Inc()
	}
	part.groups[e] = due
	r.samples += part.batch.Len() - before
}

// write stores a round, and gives its groups back.
func (g *Gateway) write(ctx context.Context, r *round) {
	var writes sync.WaitGroup
	for _, part := range r.scopes {
		writes.Go(func() { g.writeScope(ctx, part, r.now) })
	}
	writes.Wait()
	clear(r.scopes)
	r.samples = 0
}

func (g *Gateway) writeScope(ctx context.Context, r *scopeRound, now int64) {
	defer putBatch(r.batch)
	if !r.batch.Empty() {
		g.metrics.repeats.Add(float64(r.batch.Len()))
		if _, err := r.batch.Append(onBehalfOf(ctx, r.scope), g.opts.Appender); err != nil {
			g.metrics.failures.Inc()
			if ctx.Err() == nil {
				g.retryLogger().Warn("Could not repeat pushed series; retrying", "groups", len(r.groups), "err", err)
			}
			for e := range r.groups {
				g.putBack(e, now+group.RetryAfter)
			}
			return
		}
	}

	// Lists that are saved at the same time share a sync or a proposal.
	var saves errgroup.Group
	saves.SetLimit(concurrentPuts)
	for e, due := range r.groups {
		finish := func() error {
			err := g.saveList(ctx, e)
			e.Shrink(now)
			g.putBack(e, e.Next(g.timing(e.Key, now)))
			return err
		}
		e.Finish(due)
		if e.Unsaved() {
			saves.Go(finish)
		} else {
			_ = finish() // There is nothing to save.
		}
	}
	if err := saves.Wait(); err != nil && ctx.Err() == nil {
		g.retryLogger().Warn("Could not save the list of series of a pushed group; retrying", "err", err)
	}
}
