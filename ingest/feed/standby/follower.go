package standby

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/remote"
	"github.com/barograph-db/barograph/cluster/throttle"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/feed"
	"github.com/barograph-db/barograph/ingest/feed/standby/wire"
)

// Follower copies a region while this node is the one that does so.
type Follower struct {
	opts     Options
	metrics  *metrics
	settings atomic.Pointer[settings]
	changed  chan struct{} // The settings have changed.
	err      atomic.Pointer[error]
	caughtUp atomic.Pointer[time.Time] // when the last round began that left nothing to do

	// What follows belongs to Run.
	failover remote.Failover
	session  uint64
	unpack   *wire.Unpacker
	store    store
	failing  time.Time // since when the region can't be followed; zero if it can
	told     bool      // It was logged that this node follows.
	warned   map[ingest.Reason]time.Time
	compared map[int64]comparison // of older samples, by the start of their slot
	// mirrorFails is set if the last attempt to replicate groups has failed. unsupported is when the primary last rejected it
	// because of its release.
	mirrorFails bool
	unsupported time.Time
}

type settings struct {
	Settings
	throttle *throttle.Throttle
}

const (
	// leadEvery is how often a node checks whether it is to follow.
	leadEvery = time.Second
	// retryAfter is the time after a failure before the region is asked again.
	retryAfter = 5 * time.Second
	// responseTimeout is how long a response with older samples takes, at Settings.Rate.
	responseTimeout = 5 * time.Second
	// warnEvery is the time between two warnings about samples that the standby does not store for the same reason.
	warnEvery = 10 * time.Minute
)

// New returns a Follower without settings.
func New(opts Options) *Follower {
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	return &Follower{
		opts: opts, metrics: newMetrics(opts.Registerer, opts.State), changed: make(chan struct{}, 1),
		unpack: wire.NewUnpacker(), session: rand.Uint64(),
		warned: map[ingest.Reason]time.Time{}, compared: map[int64]comparison{}, store: store{to: opts.Appender, hasher: ingest.NewHasher()},
	}
}

// Set changes the settings.
func (f *Follower) Set(s Settings) {
	f.settings.Store(&settings{s, throttle.New(s.Rate)})
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

// lag is how far a standby is behind its region, in seconds.
func lag(m Cursor, now time.Time) float64 {
	if m.At == 0 {
		return math.NaN()
	}
	return max(now.Sub(time.UnixMilli(m.Until())).Seconds(), 0)
}

// CaughtUp reports whether a round that began on this node after since has read the whole backlog and mirrored the catalog.
func (f *Follower) CaughtUp(since time.Time) bool {
	began := f.caughtUp.Load()
	return began != nil && began.After(since)
}

// Err returns the error of the last round on this node, or of its attempt to mirror the catalog.
func (f *Follower) Err() error {
	if err := f.err.Load(); err != nil {
		return *err
	}
	return nil
}

// currentTarget returns whom this node is to follow now.
func (f *Follower) currentTarget(s *settings) (Target, error) {
	switch {
	case s == nil || !f.opts.Leads() || f.opts.State.Cursor().Promoted != 0:
		return Target{}, ErrPaused
	case f.opts.Target == nil:
		return Target{URLs: s.URLs}, nil
	}
	return f.opts.Target()
}

// Run follows the region until ctx ends.
func (f *Follower) Run(ctx context.Context) error {
	var due time.Time
	for {
		wait := leadEvery
		s := f.settings.Load()
		if target, err := f.currentTarget(s); !errors.Is(err, ErrPaused) {
			if begin := time.Now(); target.Hurry || !begin.Before(due) {
				r := &reading{Follower: f, settings: s, target: target, cursor: f.opts.State.Cursor()}
				if err == nil {
					err = r.round(ctx, begin)
				}
				if ctx.Err() != nil {
					return nil
				}
				due = begin.Add(s.Every)
				if errors.Is(err, feed.ErrOutdated) {
					due = time.Now().Add(leadEvery / 10)
					continue
				}
				if err != nil {
					due = time.Now().Add(min(retryAfter, s.Every))
				}
				f.report(err)
				err = errors.Join(err, r.mirrorErr)
				f.err.Store(&err)
				if err == nil && len(r.cursor.Backlog) == 0 {
					f.caughtUp.Store(&begin)
				}
			}
			wait = min(wait, time.Until(due))
		} else if f.told {
			f.told = false
			f.begin() // It frees the labels.
		}
		select {
		case <-time.After(wait):
		case <-f.changed:
			due = time.Time{}
		case <-ctx.Done():
			return nil
		}
	}
}

// report counts a round, and logs when the region can't be followed any more, or again.
func (f *Follower) report(err error) {
	switch {
	case err == nil && !f.failing.IsZero():
		f.opts.Logger.Info("The region is followed again", "after", time.Since(f.failing).Round(time.Second))
		f.failing = time.Time{}
	case err == nil && !f.told:
		f.opts.Logger.Info("This node replicates the region to this standby", "region", f.opts.Region)
	case err != nil && f.failing.IsZero():
		f.opts.Logger.Warn("Could not follow the region; retrying", "region", f.opts.Region, "err", err)
		f.failing = time.Now()
	}
	result := "ok"
	if err != nil {
		result = "error"
	} else {
		f.told = true
	}
	f.metrics.rounds.WithLabelValues(result).Inc()
}

// round asks for changes, and copies what is owed until the next round is due.
func (r *reading) round(ctx context.Context, begin time.Time) error {
	f, s := r.Follower, r.settings
	r.peer = &Peer{opts: &f.opts, settings: s.Settings, takeover: r.target.Takeover, failover: &f.failover, throttle: s.throttle, received: f.received}
	r.peer.settings.URLs = r.target.URLs
	if takes := f.opts.TakesDeltas; takes != nil && takes() {
		r.cursor = r.cursor.withDeltas()
	}
	changes, deletions, err := r.peer.Changes(ctx, r.cursor.Stamp)
	if err == nil {
		err = f.delete(ctx, deletions)
	}
	if err != nil {
		return err
	}
	r.cursor = r.cursor.Learn(changes, begin, f.opts.Retention())
	r.todo = r.cursor
	err = r.newest(ctx)
	// Also after an error: the cursor has the backlog.
	if agreed := r.agree(ctx); err != nil || agreed != nil {
		return errors.Join(err, agreed)
	}
	r.mirrorGroups(ctx)
	some, err := r.older(ctx, begin.Add(s.Every))
	if some {
		err = errors.Join(err, r.agree(ctx))
	}
	return err
}

// delete carries out deletions of the region.
func (f *Follower) delete(ctx context.Context, gone []*feed.Deletion) error {
	for _, d := range gone {
		if err := f.opts.Delete(ctx, d); err != nil {
			return fmt.Errorf("delete what was deleted in the region: %w", err)
		}
	}
	return nil
}

func (f *Follower) received(n int) { f.metrics.received.Add(float64(n)) }

// reading is the copying of one round.
type reading struct {
	*Follower
	*settings
	target    Target
	peer      *Peer
	mirrorErr error
	cursor    Cursor
	// todo is the cursor without what the region can't read at the moment.
	todo Cursor
}

// newest copies the samples of the last minutes.
func (r *reading) newest(ctx context.Context) error {
	for {
		stretches := r.todo.Newest()
		if len(stretches) == 0 {
			return nil
		}
		if err := r.read(ctx, stretches, math.MaxInt64, nil); err != nil {
			return err
		}
	}
}

// older copies older samples until some time, and reports whether there were some.
func (r *reading) older(ctx context.Context, until time.Time) (some bool, err error) {
	for time.Now().Before(until) {
		s, ok := r.todo.Older()
		stored := s.Maxt < r.cursor.Stored
		if !ok || stored && r.opts.Complete() != nil {
			return some, nil // Else what is read would have to be read again.
		}
		if s.Partitions, err = r.compare(ctx, s); err != nil {
			return some, err
		}
		if some = true; s.Partitions.Empty() {
			continue
		}
		if stored {
			err = r.readStored(ctx, s)
		} else {
			err = r.read(ctx, []feed.TimeRange{s}, r.peer.responseBytes(), r.throttle)
		}
		if err != nil {
			return some, err
		}
		if c, ok := r.compared[slotStart(s.Mint, slot)]; ok {
			c.differ = c.differ.And(r.todo.partsIn(s.Span))
			r.compared[slotStart(s.Mint, slot)] = c
		}
	}
	return some, nil
}

// read copies some time ranges, or a part of them if they are larger than a response may be.
func (r *reading) read(ctx context.Context, stretches []feed.TimeRange, most uint64, limit *throttle.Throttle) (err error) {
	defer func() {
		if err != nil { // The region may have sent more than was received.
			r.begin()
		}
	}()
	a, err := r.peer.request(ctx, &wire.Request{
		Session: r.session, Records: r.unpack.Records(), MaxBytes: most, TimeRanges: stretches,
	}, limit)
	if err != nil {
		return err
	}
	defer a.Close()
	for progress := false; ; {
		event, err := a.Next()
		switch {
		case errors.Is(err, io.EOF) && !progress:
			return errors.New("the region has sent nothing of what it was asked for")
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("the answer of the region was cut off: %w", err)
		case event.Anew:
			r.unpack = wire.NewUnpacker()
			r.store.begin()
		case event.Record != nil:
			if err := r.write(ctx, event.Record); err != nil {
				return err
			}
		case event.Read != nil && event.Read.TimeRange < len(stretches):
			done := feed.TimeRange{Span: stretches[event.Read.TimeRange].Span, Partitions: event.Read.Partitions}
			r.todo.Cursor, progress = r.todo.Done(done), true
			if !event.Read.Missing {
				r.cursor.Cursor = r.cursor.Done(done)
			}
		}
	}
}

// begin begins a new session.
func (f *Follower) begin() {
	f.session, f.unpack = rand.Uint64(), wire.NewUnpacker()
	f.store.begin()
}

// write stores the samples of a record.
func (f *Follower) write(ctx context.Context, record []byte) error {
	samples, err := f.unpack.Unpack(record)
	if err != nil {
		return err
	}
	rejected, err := f.store.write(ctx, samples, f.unpack.Labels())
	if err != nil {
		return fmt.Errorf("store samples of the region: %w", err)
	}
	n := samples.Samples()
	for _, r := range rejected {
		n -= r.Counts.Samples + r.Counts.Histograms
		f.metrics.rejected.WithLabelValues(r.Reason.Name()).Add(float64(r.Counts.Samples + r.Counts.Histograms))
		// Those that are too old have passed the retention since they were asked for.
		if last := f.warned[r.Reason]; r.Counts.Samples+r.Counts.Histograms > 0 && r.Reason != ingest.TooOld && time.Since(last) > warnEvery {
			f.warned[r.Reason] = time.Now()
			f.opts.Logger.Warn("This standby does not store some samples of its region", "reason", r.Reason, "samples", r.Counts.Samples, "first", r.First)
		}
	}
	f.metrics.samples.Add(float64(n))
	return nil
}

// agree has the nodes of the standby agree on the cursor.
func (r *reading) agree(ctx context.Context) error {
	r.cursor.Number++
	return r.opts.State.Commit(ctx, r.opts.Propose, r.cursor)
}
