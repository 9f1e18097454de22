package move

import (
	"context"
	"time"

	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/series"
)

// lookEvery is how often the Mover checks conditions that do not signal their changes.
const lookEvery = time.Second

// retryBackoff is the delay after a failure.
var retryBackoff = backoff.Policy{Initial: time.Second, Max: 30 * time.Second}

// Mover copies shards to this node.
type Mover struct {
	opts     Options
	metrics  *metrics
	progress Progress
}

// New returns a Mover.
func New(opts Options) (*Mover, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	return &Mover{opts: opts, metrics: newMetrics(opts.Registerer)}, nil
}

// Run copies one batch after the other until ctx is done.
func (m *Mover) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		changed := m.opts.Cluster.Changed()
		if all := filling(m.opts.Cluster.Placement(), m.opts.Self); len(all) > 0 {
			f := &fill{Mover: m}
			f.begin(all)
			f.run(ctx)
			m.report(Progress{})
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil
}

func (m *Mover) report(p Progress) {
	m.metrics.filling.Set(float64(p.Shards))
	m.metrics.left.Set(float64(p.DaysLeft))
	if p != m.progress {
		m.progress = p
		m.opts.Replica.Report(p)
	}
}

// fill copies one batch.
type fill struct {
	*Mover
	state    *state
	failures int // in a row
	// settled is when copying may start; it is zero until enough nodes know the epoch.
	settled        time.Time
	bytes, samples int64
}

// begin loads the progress of the copy, or starts a new one.
func (f *fill) begin(all []replica) {
	s, err := f.load()
	if err != nil {
		f.opts.Logger.Error("Could not read the progress of a shard move; starting over", "err", err)
	}
	if s == nil || len(still(s.Replicas, all)) == 0 {
		s = f.fresh(all)
	} else {
		f.opts.Logger.Info("Resuming a shard move", "shards", len(s.Replicas), "before", s.Before)
	}
	f.state = s
}

// fresh returns the state of a batch of which nothing is copied.
func (f *fill) fresh(all []replica) *state {
	_, lost := split(f.opts.Replica.Gaps())
	return &state{Version: stateVersion, Replicas: all, Before: everything, Lost: lost}
}

// run copies until all replicas of the batch are complete, or none of them receives a copy any more.
func (f *fill) run(ctx context.Context) {
	for ctx.Err() == nil {
		changed := f.opts.Cluster.Changed()
		now := f.look()
		f.tell(now.batch)
		var err error
		switch decide(f.state, now, f.began(), f.copied()) {
		case over:
			return
		case anew:
			f.opts.Logger.Warn("Restarting a shard move: the copy may lack a write", "shards", len(now.batch), "lost", now.lost)
			f.metrics.anew.Inc()
			f.state, f.settled = f.fresh(now.batch), time.Time{}
			err = f.save(f.state)
		case waits:
			f.pause(ctx, changed, lookEvery)
			continue
		case copies:
			if f.settle(ctx, changed) {
				err = f.copy(ctx, now.batch)
			}
		case ends:
			if err = f.end(ctx, now.batch); err == nil {
				return
			}
		}
		f.after(ctx, err)
	}
}

// look returns the input for the next decision.
func (f *fill) look() sight {
	s := sight{batch: still(f.state.Replicas, filling(f.opts.Cluster.Placement(), f.opts.Self))}
	s.shut = f.began() || f.opts.Cluster.Fenced(epoch(s.batch), shardsOf(s.batch))
	s.open, s.lost = split(f.opts.Replica.Gaps())
	return s
}

// began reports whether the copy has started: since then, no acknowledged write can miss this node. That may have been
// before a restart.
func (f *fill) began() bool { return !f.settled.IsZero() || f.state.Before != everything }

func (f *fill) copied() bool {
	return f.state.Before <= f.oldestWanted()
}

// settle reports whether copying may start. If not, it waits for a while first.
func (f *fill) settle(ctx context.Context, changed <-chan struct{}) bool {
	if f.state.Before != everything { // It has started already.
		return true
	}
	if f.settled.IsZero() {
		f.settled = time.Now().Add(f.opts.Settle)
	}
	left := time.Until(f.settled)
	if left > 0 {
		f.pause(ctx, changed, min(left, lookEvery))
	}
	return left <= 0
}

func (f *fill) shardSet(batch []replica) *series.ShardSet {
	shards := &series.ShardSet{Bits: f.opts.Cluster.Placement().Bits}
	for _, r := range batch {
		shards.Add(r.Shard)
	}
	return shards
}

// copy copies the next request.
func (f *fill) copy(ctx context.Context, batch []replica) error {
	shards := f.shardSet(batch)
	remaining := f.state.remaining(f.oldestWanted())
	if remaining.Mint > remaining.Maxt {
		return nil
	}

	extents, err := f.opts.Replica.Extents(ctx, shards, remaining)
	if err != nil {
		return err
	}
	return f.fetch(ctx, shards, f.state.nextRequest(shards, remaining, extents))
}

// fetch copies a request, and saves the progress.
func (f *fill) fetch(ctx context.Context, shards *series.ShardSet, r request) error {
	// No series may be left if the moves of the last shards were cancelled.
	if selected := shards.Between(r.from, r.end); selected.Len() > 0 {
		reported := time.Now()
		err := f.opts.Replica.Copy(ctx, TimeRange{Shards: selected, Mint: r.Mint, Maxt: r.Maxt}, func(bytes, samples int) error {
			f.bytes, f.samples = f.bytes+int64(bytes), f.samples+int64(samples)
			f.metrics.bytes.Add(float64(bytes))
			f.metrics.samples.Add(float64(samples))

			// At a low rate, a single request takes minutes.
			if time.Since(reported) >= lookEvery {
				progress := f.progress
				progress.Bytes, progress.Samples = f.bytes, f.samples
				f.report(progress)
				reported = time.Now()
			}
			return f.opts.Throttle.Take(ctx, bytes)
		})
		if err != nil {
			return err
		}
	}

	f.state.advance(r)
	return f.save(f.state)
}

// end tells the cluster that the replicas are complete. Moves that start again meanwhile are part of the next batch.
func (f *fill) end(ctx context.Context, batch []replica) error {
	if err := f.opts.Cluster.Filled(ctx, epoch(batch), shardsOf(batch)); err != nil {
		return err
	}
	if n := complete(f.opts.Cluster.Placement(), f.opts.Self, batch); n > 0 {
		f.metrics.shards.Add(float64(n))
		f.opts.Logger.Info("Moved shards to this node", "shards", n, "bytes", f.bytes, "samples", f.samples)
	}
	return nil
}

// after waits after a failure. The pause gets longer with each failure.
func (f *fill) after(ctx context.Context, err error) {
	if err == nil {
		f.failures = 0
		return
	}
	if ctx.Err() != nil {
		return
	}
	f.metrics.failures.Inc()
	f.opts.Logger.Warn("Shard move failed; retrying", "shards", len(f.state.Replicas), "before", f.state.Before, "err", err)
	f.failures++
	backoff.Sleep(ctx, retryBackoff.Delay(f.failures))
}

// pause waits for a change, for at most d.
func (f *fill) pause(ctx context.Context, changed <-chan struct{}, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	case <-ctx.Done():
	}
}

func (f *fill) tell(batch []replica) {
	now := f.opts.Clock.Now()
	p := Progress{Shards: len(batch), Bytes: f.bytes, Samples: f.samples}
	reached := f.state.reached(f.shardSet(batch), now.UnixMilli())
	p.DaysDone, p.DaysLeft = days(reached, f.oldestWanted(), now.UnixMilli())
	f.report(p)
}

// oldestWanted returns the time from which on samples are copied, in Unix ms.
func (f *fill) oldestWanted() int64 {
	clock := f.opts.Clock
	return oldest(clock.Reached(clock.Now()), f.opts.maxAge())
}
