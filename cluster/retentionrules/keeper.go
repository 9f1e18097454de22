package retentionrules

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// gossipKey has the ID of a node's rules.
	gossipKey = "retention"
	// checkInterval is the time between two looks at the other nodes, and tickInterval that between two records of the time.
	checkInterval = 10 * time.Second
	tickInterval  = 5 * time.Minute
	// stepTimeout limits a step of the leader, which may include a preview.
	stepTimeout = time.Minute
)

// Store is this node's storage.
type Store interface {
	Expire(context.Context, expiry.History) error
	Select(context.Context, series.Selector) (chunk.SeriesSet, error)
}

// Options of a Keeper. All but Announce are required.
type Options struct {
	Peers peers.Peers
	// State must be registered as StateName.
	State *State
	Store Store
	// Announce adds an entry for the times before a cutoff to the list of deletions. A node must carry it out by handing
	// State.History to its Store. It is nil on a standalone node.
	Announce func(ctx context.Context, cutoff int64) error
	// General returns how long series without a rule are kept in any form.
	General func() time.Duration
	// ParseSelector parses a selector of a request, within the limits of queries.
	ParseSelector func(context.Context, string) ([]*labels.Matcher, error)
	Now           func() time.Time // the cluster's time
	Logger        *slog.Logger
}

// Keeper is a node's part in retention by selector.
type Keeper struct {
	opts     Options
	origin   string
	rules    atomic.Pointer[configured]
	requests chan struct{} // has an element while this node serves a preview
	previews chan struct{} // has an element while this node reads for a preview

	// The remaining fields belong to Run.
	published string
	// committed is since when this node has led with the record of that serial; zero if it does not lead.
	committed time.Time
	serial    uint64
	previewed time.Time // the last attempt that has failed
}

// configured are the rules of this node's configuration.
type configured struct {
	expiry.Rules
	id string
}

// New returns a Keeper. It must be called before the node joins its cluster.
func New(opts Options) *Keeper {
	k := &Keeper{opts: opts, origin: rand.Text(), requests: make(chan struct{}, 1), previews: make(chan struct{}, 1)}
	k.Set(nil)
	opts.Peers.Handle(rpc.Method{Name: previewMethod, MaxMessage: maxPreviewBytes}, peers.ServeJSON(k.previewHere))
	return k
}

// Set sets the rules of this node's configuration. It must be called before Run.
func (k *Keeper) Set(rules expiry.Rules) {
	k.rules.Store(&configured{rules, rules.ID()})
	k.opts.State.poke()
}

// Run keeps the policies up to date until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	for {
		if err := k.step(ctx); err != nil && ctx.Err() == nil {
			k.opts.Logger.Warn("Could not update the retention rules; retrying", "err", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-k.opts.State.changed:
		}
	}
}

func (k *Keeper) step(ctx context.Context) (err error) {
	own, r := k.rules.Load(), k.opts.State.record()
	if own.id != k.published {
		if err = k.opts.Peers.Publish(gossipKey, []byte(own.id)); err == nil {
			k.published = own.id
		}
	}
	if r.Announced == r.History.Current().Number {
		err = errors.Join(err, k.opts.Store.Expire(ctx, r.History))
	}
	if len(own.Rules) == 0 && r.Serial == 0 || !peers.IsLeader(k.opts.Peers) {
		k.committed = time.Time{}
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	return errors.Join(err, k.lead(ctx, r))
}

// lead commits the next record, if there is a change.
func (k *Keeper) lead(ctx context.Context, r record) (err error) {
	if k.committed.IsZero() || k.serial != r.Serial {
		k.committed, k.serial = time.Now(), r.Serial
	}
	next := r
	switch number := r.History.Current().Number; {
	case r.Announced != number:
		next.Announced = number
		if k.opts.Announce != nil {
			err = k.opts.Announce(ctx, r.History.Latest())
		}
	case r.Pending != nil && r.Pending.Effects == nil && time.Since(k.previewed) > tickInterval:
		p := *r.Pending
		if p.Effects, err = k.preview(ctx, previewRequest{Policy: asOf(p.Rules, k.opts.Now())}); err != nil {
			k.previewed = time.Now()
		}
		next.Pending = &p
	default:
		s := k.situation()
		if elapsed := time.Since(k.committed); elapsed >= tickInterval {
			s.elapsed = elapsed
		}
		next = r.next(s)
	}
	if err != nil || reflect.DeepEqual(next, r) {
		return err
	}
	return k.commit(ctx, r, next)
}

func (k *Keeper) commit(ctx context.Context, old, next record) error {
	next.Version, next.Serial = version, old.Serial+1
	refusal, err := k.opts.Peers.Propose(ctx, StateName, durable.Encode(next))
	if err == nil && len(refusal) > 0 {
		err = errors.New(string(refusal))
	}
	if rules := next.History.Current().Rules; err == nil && !rules.Equal(old.History.Current().Rules) {
		k.opts.Logger.Info("New retention rules are in force", "id", rules.ID(), "rules", len(rules))
	}
	return err
}

func (k *Keeper) situation() situation {
	return situation{survey: k.survey(), now: k.opts.Now().UnixMilli(), general: k.opts.General(), origin: k.origin}
}

func (k *Keeper) survey() survey {
	p, own := k.opts.Peers, k.rules.Load()
	s, ids := survey{rules: own.Rules}, map[placement.NodeID]string{}
	for _, e := range p.Published(gossipKey) {
		ids[e.Node] = string(e.Value)
	}
	if now := p.Placement(); now != nil {
		for _, n := range now.Nodes {
			switch id := ids[n.ID]; {
			case id == own.id || n.ID == p.Self() || n.State == placement.Lost:
			case !p.Alive(n.ID):
				s.absent = append(s.absent, n.Name)
			case id == "":
				s.silent = append(s.silent, n.Name)
			default:
				s.differing = append(s.differing, n.Name)
			}
		}
	}
	return s
}
