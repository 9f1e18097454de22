package standby

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/storage/base/backoff"
)

// leadEvery is how often a node checks whether it leads, and whom it is to follow.
const leadEvery = time.Second

// Follower is a node's part in replicating a primary. On every node it carries out tasks, and on the leader it also plans them.
type Follower struct {
	opts    Options
	metrics *metrics
	worker  *worker

	settings atomic.Pointer[Settings]
	changed  chan struct{} // The settings have changed.

	err      atomic.Pointer[error]
	caughtUp atomic.Pointer[time.Time] // when the last round began that left nothing to do
}

// New returns a Follower without settings.
func New(opts Options) *Follower {
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	f := &Follower{opts: opts, metrics: newMetrics(opts.Registerer, opts.State), changed: make(chan struct{}, 1)}
	f.worker = newWorker(f)
	return f
}

// Set changes the settings.
func (f *Follower) Set(s Settings) {
	f.settings.Store(&s)
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

// CaughtUp reports whether a round that began on this node after since has read the whole backlog and mirrored the catalog.
func (f *Follower) CaughtUp(since time.Time) bool {
	began := f.caughtUp.Load()
	return began != nil && began.After(since)
}

// Err returns the error of the last round, or of its attempt to mirror the catalog. It is nil unless this node leads.
func (f *Follower) Err() error {
	if err := f.err.Load(); err != nil {
		return *err
	}
	return nil
}

// Run follows the primary until ctx ends.
func (f *Follower) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { f.worker.run(ctx) })
	if c := f.opts.cluster; c != nil {
		c.worker.Store(f.worker)
	}

	for ctx.Err() == nil {
		if !f.paused() {
			f.lead(ctx)
		}
		select {
		case <-time.After(leadEvery):
		case <-f.changed:
		case <-ctx.Done():
		}
	}
	return nil
}

// lead directs the replication until it is paused, which cancels the tasks on all nodes.
func (f *Follower) lead(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for backoff.Sleep(ctx, leadEvery) {
			if f.paused() {
				cancel()
			}
		}
	})

	newLeader(f).run(ctx)
	cancel()
	watching.Wait()
	f.err.Store(nil)
}

// currentTarget returns whom the standby is to follow, or ErrPaused if this node must not direct that now.
func (f *Follower) currentTarget() (Target, error) {
	s := f.settings.Load()
	switch {
	case s == nil || !f.opts.Leads() || f.opts.State.Cursor().Promoted != 0:
		return Target{}, ErrPaused
	case f.opts.Target == nil:
		return Target{URLs: s.URLs}, nil
	}
	return f.opts.Target()
}

func (f *Follower) paused() bool {
	_, err := f.currentTarget()
	return errors.Is(err, ErrPaused)
}

// newPeer returns a Peer whose traffic is counted.
func (f *Follower) newPeer(s Settings, takeover bool) *Peer {
	p := NewPeer(f.opts, s, takeover)
	p.received = func(bytes int) { f.metrics.received.Add(float64(bytes)) }
	return p
}

// lag is how far a standby is behind its region, in seconds.
func lag(m Cursor, now time.Time) float64 {
	if m.At == 0 {
		return math.NaN()
	}
	return max(now.Sub(time.UnixMilli(m.Until())).Seconds(), 0)
}
