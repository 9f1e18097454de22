package repair

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	// lookEvery is how often the Repairer checks for new work when it is idle.
	lookEvery = 10 * time.Second
	// roundPause multiplied by the duration of a step is the pause after it.
	roundPause = 9
	// maxPause is the longest of these pauses.
	maxPause = time.Minute
)

// Repairer repairs the replicas of a node.
type Repairer struct {
	opts    Options
	metrics *metrics
	turn    chan struct{} // held while digests are computed
	changed chan struct{}
	started time.Time
	// gapsUnknown is set if New could not read the file.
	gapsUnknown bool
	// verdicts holds its only value unless a check is running.
	verdicts chan verdicts

	// Only used by Run.
	round round
	tried map[task]attempt

	// saving is held while the state is changed and saved. It is locked before mu.
	saving sync.Mutex
	mu     struct {
		sync.Mutex
		state   *state
		tellers int
		hand    hand
		// blocked has the tasks that have copied all that living replicas have, and wait for a dead one.
		blocked map[task]bool
	}
}

// New returns a Repairer.
func New(opts Options) (*Repairer, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	r := &Repairer{
		opts: opts, turn: make(chan struct{}, 1), changed: make(chan struct{}, 1),
		round: newRound(), tried: map[task]attempt{}, started: time.Now(), verdicts: make(chan verdicts, 1),
	}
	r.verdicts <- verdicts{}
	s, err := r.load()
	if err != nil {
		opts.Logger.Error("Could not read the state of repair; comparing all data again", "file", r.path(), "err", err)
		s, r.gapsUnknown = &state{Version: stateVersion}, true
	}
	r.mu.state, r.mu.blocked = s, map[task]bool{}
	r.metrics = newMetrics(opts.Registerer, r.passed, r.countGaps)

	// The next start may expect the file. A lost one stays so until the caller has recorded a gap, since a crash may come first.
	if !r.gapsUnknown {
		if err := r.update(func(*state) {}); err != nil {
			opts.Logger.Warn("Could not save the state of repair; the next comparison tries again", "err", err)
		}
	}
	return r, nil
}

// GapsUnknown reports whether the file was lost or corrupt. The caller must then assume the worst, and record that with Lacks.
func (r *Repairer) GapsUnknown() bool { return r.gapsUnknown }

// Gaps returns the gaps that this node has found itself.
func (r *Repairer) Gaps() []Gap {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.mu.state.Gaps)
}

// Recovering reports whether this node has lost samples, and has yet to copy them from the replicas that are alive. It is false
// while shards are copied to the node, because repair waits for those copies, which may in turn wait for a dead node.
func (r *Repairer) Recovering() bool {
	if p := r.opts.Cluster.Placement(); p == nil || fills(p, r.opts.Self) {
		return false
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.mu.state.Gaps, func(g Gap) bool { return g.Forgot && !r.mu.blocked[taskOf(g)] })
}

// Wake receives a value when Gaps change. It is for one reader; several changes may become one value.
func (r *Repairer) Wake() <-chan struct{} { return r.changed }

// Lacks records a gap of this node. When it returns, the gap is saved, and remains until it is repaired.
func (r *Repairer) Lacks(g Gap) error {
	r.opts.Logger.Warn("This node lacks samples; repair copies them from other replicas",
		"from", time.UnixMilli(g.From).UTC(), "to", time.UnixMilli(g.To).UTC(), "had_them", g.Forgot, "parts", g.Parts)
	return r.update(func(s *state) { s.Gaps = withGap(s.Gaps, g) })
}

// update changes the state, and saves it. If it can't be saved, the state in memory has changed all the same.
func (r *Repairer) update(change func(*state)) error {
	r.saving.Lock()
	defer r.saving.Unlock()
	next := r.change(change)
	text := durable.EncodeChecked(checkedVersion, next)
	if err := durable.Replace(r.opts.FS, r.path(), text); err != nil {
		return fmt.Errorf("save the repair state: %w", err)
	}
	return nil
}

func (r *Repairer) change(change func(*state)) *state {
	r.mu.Lock()
	defer r.mu.Unlock()
	before, next := r.mu.state, *r.mu.state
	change(&next) // change copies the slices that it changes.
	r.mu.state = &next
	if !slices.EqualFunc(next.Gaps, before.Gaps, equalGaps) {
		select {
		case r.changed <- struct{}{}:
		default:
		}
	}
	return &next
}

// Run repairs until ctx is done.
func (r *Repairer) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		changed := r.opts.Cluster.Changed()
		var pause time.Duration
		p := r.opts.Cluster.Placement()
		switch {
		case p == nil:
			pause = math.MaxInt64
		case r.repairGaps(ctx, p):
		default:
			pause = r.step(ctx, p)
		}
		if pause > 0 {
			r.wait(ctx, changed, pause)
		}
	}
	return nil
}

// wait waits for pause, or until a gap is found. Without a placement it waits for one.
func (r *Repairer) wait(ctx context.Context, changed <-chan struct{}, pause time.Duration) {
	end := time.Now().Add(min(pause, maxPause))
	for {
		d := min(time.Until(end), lookEvery)
		if d <= 0 {
			return
		}
		timer := time.NewTimer(d)
		select {
		case <-timer.C:
		case <-changed:
			timer.Stop()
			changed = r.opts.Cluster.Changed()
		case <-ctx.Done():
			timer.Stop()
			return
		}
		if p := r.opts.Cluster.Placement(); p != nil && (pause == math.MaxInt64 || len(r.due(p)) > 0) {
			return
		}
	}
}

func (r *Repairer) calendar(now time.Time) calendar {
	r.mu.Lock()
	defer r.mu.Unlock()
	return calendar{now: now.UnixMilli(), keptFrom: r.opts.Store.KeptFrom(now), folding: r.opts.Store.Folding(now), compared: r.mu.state.Compared}
}

// LastPass returns the longest time since any data was last compared. It returns false while some has never been compared.
func (r *Repairer) LastPass() (time.Duration, bool) {
	c := r.calendar(r.opts.Clock.Now())
	return c.pass()
}

// passed returns the value of the metric for the oldest comparison.
func (r *Repairer) passed() float64 {
	if d, ok := r.LastPass(); ok {
		return d.Seconds()
	}
	return math.Inf(1)
}

func (r *Repairer) countGaps() float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return float64(len(r.mu.state.Gaps) + r.mu.tellers)
}

// failed logs an error. The work is retried later.
func (r *Repairer) failed(ctx context.Context, what string, err error) {
	if ctx.Err() != nil {
		return
	}
	r.metrics.failures.Inc()
	r.opts.Logger.Warn("Repair failed; retrying", "what", what, "err", err)
}
