package gaps

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// UpdateInterval is how often Update must be called at least.
	UpdateInterval = 200 * time.Millisecond
	// SaveInterval is how often Save must be called at least. After a crash, a gap begins up to that much earlier.
	SaveInterval = time.Minute
)

// Tracker keeps track of the gaps of this node.
type Tracker struct {
	opts    Options
	lastRun int64
	changes atomic.Uint64
	mu      struct {
		sync.Mutex
		state
		silence
		// writers is placement.Writers of this node, as of the placement in silence.
		writers map[placement.NodeID][]series.Shard
	}
}

// New returns a Tracker that knows what the previous process has saved.
func New(opts Options) (*Tracker, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	t := &Tracker{opts: opts}
	now := opts.Clock.Now()
	s, err := t.load(now)
	if err != nil {
		opts.Logger.Error("Could not read which samples this node may lack; it counts as incomplete until all other nodes have answered", "err", err)
	}
	t.lastRun = min(s.at, now.UnixMilli())
	t.mu.state = newState(s)
	t.mu.unsaved = true
	return t, nil
}

// Update reads the latest heartbeats, and reports whether Gaps, Unconfirmed or Silent have changed.
func (t *Tracker) Update() (changed bool) {
	p := t.opts.Placement()
	if p == nil {
		return false
	}
	now := time.Now()
	o := observation{
		now: now, correction: t.opts.Clock.Since(now.Round(0)),
		self: t.opts.Self, heartbeats: t.opts.Heartbeats(), maxAhead: t.opts.MaxAhead,
		fenced: func() bool { return t.opts.Fenced(p.Fence, held(p, t.opts.Self)) },
	}
	t.mu.Lock()
	if t.mu.placement == nil || p.Epoch >= t.mu.placement.Epoch && p != t.mu.placement {
		t.mu.placement, t.mu.writers, t.mu.heard = p, p.Writers(o.self), p.Peers(o.self)
	}
	p = t.mu.placement // A later caller may have taken the lock first.
	o.placement, o.writers = p, t.mu.writers
	if changed = t.mu.update(o); changed {
		t.changes.Add(1)
	}
	changed = t.mu.listen(o) || changed
	lost := slices.Clone(t.mu.lost)
	t.mu.Unlock()
	return t.handOver(lost) || changed
}

// held returns the shards of which a node has a replica.
func held(p *placement.Placement, id placement.NodeID) (shards []series.Shard) {
	for s := range p.Shards {
		if p.Holds(series.Shard(s), id) {
			shards = append(shards, series.Shard(s))
		}
	}
	return shards
}

// handOver passes lost spans to repair, and reports whether there were any.
func (t *Tracker) handOver(lost []series.Span) bool {
	if len(lost) == 0 {
		return false
	}
	for _, s := range lost {
		if err := t.opts.Lost(s); err != nil {
			t.opts.Logger.Error("Could not save a gap to disk; retrying", "err", err)
			return false
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.lost = slices.DeleteFunc(t.mu.lost, func(s series.Span) bool { return slices.Contains(lost, s) })
	t.mu.unsaved = true
	return true
}

// Changes returns how often the gaps have changed.
func (t *Tracker) Changes() uint64 { return t.changes.Load() }

// Gaps returns the gaps of this node. What Options.Lost has taken over is not among them.
func (t *Tracker) Gaps() []placement.Gap {
	t.mu.Lock()
	defer t.mu.Unlock()
	var all []placement.Gap
	for _, s := range t.mu.gaps() {
		all = append(all, placement.Gap{Node: t.opts.Self, Span: s})
	}
	if t.mu.shards != nil { // The open gap is the last one.
		all[len(all)-1].Shards = t.shardSetLocked(t.mu.shards)
	}
	return all
}

// shardSetLocked converts a list of shards. In both forms, nil means all.
func (t *Tracker) shardSetLocked(shards []series.Shard) *series.ShardSet {
	if shards == nil {
		return nil
	}
	set := &series.ShardSet{Bits: t.mu.placement.Bits}
	for _, s := range shards {
		set.Add(s)
	}
	return set
}

// LastRun returns when the previous process was last known to run, in Unix ms; math.MinInt64 if that is not known.
func (t *Tracker) LastRun() int64 { return t.lastRun }
