package querier

import (
	"cmp"
	"context"
	"math"

	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/base/panics"
)

// maxRuleSlots limits each gate for rules, and thus the file of active queries.
const maxRuleSlots = 1024

// gates admits one kind of requests. Rules have gates of their own, because each rule of a group would otherwise wait for a
// heavy query to end. For the same reason, cheap groups don't share theirs with expensive ones.
type gates struct{ clients, rules, cheapRules *gate }

// newGates returns gates in which so many requests of clients may wait.
func newGates(o *Options, m *metrics, maxQueued int) *gates {
	rules := gateOptions{
		// A gate keeps its last slot for a consumer that has no other.
		slots:       min(cmp.Or(max(0, o.RuleConcurrency), o.MaxConcurrency)+1, maxRuleSlots),
		queueLimits: newQueueLimits(o, o.shortQueue),
	}
	return &gates{
		clients:    newGate(gateOptions{slots: o.MaxConcurrency, queueLimits: newQueueLimits(o, maxQueued)}, m),
		rules:      newGate(rules, m),
		cheapRules: newGate(rules, m),
	}
}

// withSmallSlots replaces one of the clients' slots in new gates with n for small queries. Two regular slots must remain, since the
// last one is kept for another user.
func (gs *gates) withSmallSlots(n int) *gates {
	if opts := gs.clients.gateOptions; opts.slots > 2 {
		opts.slots, opts.smallSlots = opts.slots-1+n, n
		gs.clients = newGate(opts, gs.clients.metrics)
	}
	return gs
}

// enter waits for a slot, whose number is unique among all three gates. The caller must call leave once. For interrupt, which may
// be nil, see gate.enter.
func (gs *gates) enter(ctx context.Context, interrupt func()) (slot int, leave func(), err error) {
	g, first := gs.clients, 0
	switch {
	case leaf.IsForCheapRule(ctx):
		g, first = gs.cheapRules, gs.clients.slots+gs.rules.slots
	case leaf.IsForRule(ctx):
		g, first = gs.rules, gs.clients.slots
	}

	own, err := g.enter(ctx, interrupt)
	if err != nil {
		return 0, nil, err
	}
	return first + own, func() { g.leave(own) }, nil
}

func (gs *gates) slots() int { return gs.clients.slots + gs.rules.slots + gs.cheapRules.slots }

func (gs *gates) running() int {
	return gs.clients.running() + gs.rules.running() + gs.cheapRules.running()
}

func (gs *gates) queued() int64 {
	return gs.clients.queued.Load() + gs.rules.queued.Load() + gs.cheapRules.queued.Load()
}

// Turn waits until a request that is not a query may run, for instance for label names or series. The returned context
// has the time limit of a query. The caller must call done.
func (e *Engine) Turn(ctx context.Context) (_ context.Context, done func(), err error) {
	if err := e.checkLookup(ctx); err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(panics.LogTo(ctx, e.opts.Logger, "path", askerOf(ctx).Path), e.opts.Timeout)
	_, leave, err := e.lookups.enter(ctx, nil)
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
	g := newGate(gateOptions{slots: slots, maxQueued: math.MaxInt32, maxQueuedBytes: unlimited}, e.metrics)
	return func(ctx context.Context) (func(), error) {
		slot, err := g.enter(ctx, nil)
		if err != nil {
			return nil, err
		}
		return func() { g.leave(slot) }, nil
	}
}
