package leaf

import (
	"context"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// Planned is what a node should know of the plan that a request belongs to.
type Planned struct {
	// Epoch is the placement's, or 0 without a plan. A node rejects the request if it has no complete replica, or can't
	// get a placement as new: see Failure.Stale.
	Epoch uint64
	// Gaps says that the plan knows that the node lacks samples. A node that lacks some without this rejects the
	// request: see Failure.Lacks.
	Gaps bool
	// Sources are where the node reads the series for a partial result. Without any, it reads its own storage.
	Sources []Source
}

// Source is some shards and times of one replica.
type Source struct {
	Node       placement.NodeID
	Shards     *series.ShardSet
	Mint, Maxt int64 // inclusive, in milliseconds
	// Gaps is as in Planned.
	Gaps bool
}

// MaxSources is the most sources of a request.
const MaxSources = 64

type plannedKey struct{}

// At returns a context for requests of a plan.
func At(ctx context.Context, p Planned) context.Context {
	return context.WithValue(ctx, plannedKey{}, p)
}

type ruleKey struct{}

// ForRule returns a context for requests that a rule makes. Nodes queue them apart from those of clients.
func ForRule(ctx context.Context) context.Context { return context.WithValue(ctx, ruleKey{}, true) }

// IsForRule reports whether a context comes from ForRule.
func IsForRule(ctx context.Context) bool { return ctx.Value(ruleKey{}) != nil }

type cheapRuleKey struct{}

// ForCheapRule is ForRule for a group whose last evaluation was cheap. Nodes keep slots and memory for those.
func ForCheapRule(ctx context.Context) context.Context {
	return context.WithValue(ForRule(ctx), cheapRuleKey{}, true)
}

// IsForCheapRule reports whether a context comes from ForCheapRule.
func IsForCheapRule(ctx context.Context) bool { return ctx.Value(cheapRuleKey{}) != nil }

// PlannedOf returns what the context says of the plan.
func PlannedOf(ctx context.Context) Planned {
	p, _ := ctx.Value(plannedKey{}).(Planned)
	return p
}
