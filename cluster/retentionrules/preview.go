package retentionrules

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// previewMethod takes a previewRequest, and returns an Effect for each of its rules, both in JSON.
	previewMethod   = "retention.preview"
	maxPreviewBytes = 4 << 20
	// previewBytes is how many bytes of labels a node reads for all rules together, and pieceBytes how many at once.
	previewBytes = 2 << 30
	pieceBytes   = 32 << 20
	// matchBytes is how many more it reads to count the series that the rules match, for which a lower bound is enough.
	matchBytes = previewBytes / 8
	// A node first reads one of 1<<firstPieceBits ranges of series at a time, and smaller ones if they are too large.
	firstPieceBits = 2
	lastPieceBits  = 16
	// maxExamples is the number of metrics that an Effect names, and maxExampleBytes the length of each.
	maxExamples     = 3
	maxExampleBytes = 200
)

// Effect is what a rule would expire at once, beyond what has expired already.
type Effect struct {
	// Series have samples before the rule's cutoff. If AtLeast is set, they were too many to count.
	Series  int64 `json:"series"`
	AtLeast bool  `json:"atLeast,omitempty"`
	// Examples are the names of some of them.
	Examples []string `json:"examples,omitempty"`
	// Matched is only set in a Preview, and only if all nodes run a release that counts it.
	Matched *Matched `json:"matched,omitempty"`
}

// Matched counts the stored series of any age for which a rule is the first that matches.
type Matched struct {
	Series  int64 `json:"series"`
	AtLeast bool  `json:"atLeast,omitempty"`
}

// previewRequest asks a node for the effects of a policy.
type previewRequest struct {
	expiry.Policy
	// CountMatched asks for Effect.Matched. Release 0.4.0 ignores it.
	CountMatched bool `json:"countMatched,omitempty"`
}

// add adds the effect on another node.
func (e *Effect) add(other Effect) {
	e.Series += other.Series
	e.AtLeast = e.AtLeast || other.AtLeast
	for _, name := range other.Examples {
		e.addExample(name)
	}

	if e.Matched == nil || other.Matched == nil {
		e.Matched = nil
		return
	}
	e.Matched.Series += other.Matched.Series
	e.Matched.AtLeast = e.Matched.AtLeast || other.Matched.AtLeast
}

func (e *Effect) addExample(name string) {
	if at, found := slices.BinarySearch(e.Examples, name); !found && at < maxExamples && len(name) <= maxExampleBytes {
		e.Examples = slices.Insert(e.Examples, at, name)
		e.Examples = e.Examples[:min(len(e.Examples), maxExamples)]
	}
}

// asOf returns the policy that rules would have now.
func asOf(rules expiry.Rules, now time.Time) expiry.Policy {
	return expiry.Policy{Rules: rules, Today: now.Truncate(expiry.Day).UnixMilli()}
}

// preview returns the effect of each rule on the whole cluster.
func (k *Keeper) preview(ctx context.Context, request previewRequest) (effects []Effect, err error) {
	own := make(chan error, 1)
	go func() {
		var err error
		effects, err = k.previewHere(ctx, request)
		own <- err
	}()
	others, err := peers.GatherJSON[[]Effect](ctx, k.opts.Peers, previewMethod, request)
	if err = errors.Join(err, <-own); err != nil {
		return nil, fmt.Errorf("preview the retention rules: %w", err)
	}
	for _, theirs := range others {
		for i, e := range theirs[:min(len(theirs), len(effects))] {
			effects[i].add(e)
		}
	}
	return effects, nil
}

// previewHere returns the effect of each rule on this node's share of the series.
func (k *Keeper) previewHere(ctx context.Context, request previewRequest) ([]Effect, error) {
	select {
	case k.previews <- struct{}{}:
		defer func() { <-k.previews }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}

	own, complete := k.share()
	effects := make([]Effect, len(request.Rules))
	for i := range effects {
		expiring := counter{store: k.opts.Store, policy: request.Policy, rule: i, own: own, budget: previewBytes / int64(len(effects))}
		if err := expiring.countAll(ctx); err != nil {
			return nil, err
		}
		effects[i] = expiring.effect
		effects[i].AtLeast = expiring.effect.AtLeast || !complete
		if !request.CountMatched {
			continue
		}

		matching := counter{store: k.opts.Store, policy: request.Policy, rule: i, own: own, budget: matchBytes / int64(len(effects)), anyAge: true}
		if err := matching.countAll(ctx); err != nil {
			return nil, err
		}

		// Both counts may be incomplete, and the series that expire are among those that match.
		effects[i].Matched = &Matched{Series: max(matching.effect.Series, expiring.effect.Series), AtLeast: matching.effect.AtLeast || !complete}
	}
	return effects, nil
}

// share returns the shards whose first live replica is on this node, and whether all shards have a live replica.
func (k *Keeper) share() (own *series.ShardSet, complete bool) {
	p := k.opts.Peers.Placement()
	if p == nil {
		return &series.ShardSet{}, false
	}
	own, complete = &series.ShardSet{Bits: p.Bits}, true
	for shard := range p.Shards {
		whole, _ := p.Replicas(series.Shard(shard))
		first := slices.IndexFunc(whole, func(r placement.Replica) bool { return k.opts.Peers.Alive(r.Node) })
		if complete = complete && first >= 0; first >= 0 && whole[first].Node == k.opts.Peers.Self() {
			own.Add(series.Shard(shard))
		}
	}
	return own, complete
}

// counter finds the effect of one rule.
type counter struct {
	store  Store
	policy expiry.Policy
	rule   int
	own    *series.ShardSet
	budget int64 // bytes that it may still read
	anyAge bool  // count series even if they have no samples before the cutoff
	effect Effect
}

// countAll counts the series of all ranges.
func (c *counter) countAll(ctx context.Context) error {
	if c.policy.Rules.Shadowed(c.rule) {
		return nil
	}
	for piece := range series.Shard(1 << firstPieceBits) {
		if err := c.count(ctx, piece, firstPieceBits); err != nil {
			return err
		}
	}
	return nil
}

var errPieceTooLarge = errors.New("too many series to read at once")

// count adds the series in one of 1<<bits ranges. It halves a range that is too large.
func (c *counter) count(ctx context.Context, piece series.Shard, bits uint8) error {
	shards := &series.ShardSet{Bits: bits}
	shards.Add(piece)
	if shards = shards.Intersect(c.own); shards.Len() == 0 {
		return nil
	}
	if c.budget <= 0 && c.effect.Series > 0 || c.budget <= -previewBytes {
		c.effect.AtLeast = true
		return nil
	}

	maxt := c.policy.CutoffOf(c.rule) - 1
	if c.anyAge {
		maxt = math.MaxInt64
	}
	var read atomic.Int64
	set, err := c.store.Select(ctx, series.Selector{
		Mint: math.MinInt64, Maxt: maxt, Matchers: c.policy.Rules[c.rule].Matchers, Shards: shards, SkipChunks: true,
		Take: func(bytes int64) error {
			if read.Add(bytes) > pieceBytes && bits < lastPieceBits {
				return errPieceTooLarge
			}
			return ctx.Err()
		},
	})
	if c.budget -= read.Load(); errors.Is(err, errPieceTooLarge) {
		return errors.Join(c.count(ctx, 2*piece, bits+1), c.count(ctx, 2*piece+1, bits+1))
	} else if err != nil {
		return err
	}
	for set.Next() {
		if ls := set.At().Labels; c.policy.Rules.First(ls) == c.rule {
			c.effect.Series++
			c.effect.addExample(string(ls.Get(model.MetricNameLabel)))
		}
	}
	return errors.Join(set.Err(), set.Close())
}
