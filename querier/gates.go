package querier

import (
	"cmp"
	"context"

	"github.com/barograph-db/barograph/querier/leaf"
)

// maxRuleSlots limits each gate for rules, and thus the file of active queries.
const maxRuleSlots = 1024

// gates admits one kind of requests. Rules have gates of their own, because each rule of a group would otherwise wait for a
// heavy query to end. For the same reason, cheap groups don't share theirs with expensive ones.
type gates struct{ clients, rules, cheapRules *gate }

func newGates(o *Options, m *metrics) *gates {
	// A gate keeps its last slot for a consumer that has no other.
	ruleSlots := min(cmp.Or(max(0, o.RuleConcurrency), o.MaxConcurrency)+1, maxRuleSlots)
	return &gates{
		clients:    newGate(o.MaxConcurrency, o.MaxQueued, m),
		rules:      newGate(ruleSlots, o.MaxQueued, m),
		cheapRules: newGate(ruleSlots, o.MaxQueued, m),
	}
}

// enter waits for a slot, whose number is unique among all three gates. The caller must call leave once.
func (gs *gates) enter(ctx context.Context) (slot int, leave func(), err error) {
	g, first := gs.clients, 0
	switch {
	case leaf.IsForCheapRule(ctx):
		g, first = gs.cheapRules, gs.clients.slots+gs.rules.slots
	case leaf.IsForRule(ctx):
		g, first = gs.rules, gs.clients.slots
	}

	own, err := g.enter(ctx)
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
