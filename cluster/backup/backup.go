package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	// pollInterval is how often a node with a destination checks whether it is the writer, and whether there are new deletions.
	pollInterval = time.Second
	// retryInterval is the longest time after a failed or incomplete round before the next one.
	retryInterval = 30 * time.Second
	// proposeTimeout bounds the commit of a cursor.
	proposeTimeout = 15 * time.Second
	// openAttempts is how often a session is begun if its cursor turns out to be outdated.
	openAttempts = 3
)

// Backup is a node's part in the backup of its cluster.
type Backup struct {
	opts        Options
	metrics     *metrics
	destination atomic.Pointer[destination] // nil without barograph.backup
	wake        chan struct{}               // The settings have changed, or a round was requested.

	working chan struct{} // held during a task
	seen    struct {      // guarded by working
		destination *destination
		manifest    string
	}

	mu struct {
		sync.Mutex
		requests  []waiter
		lastError error
		stopped   bool
		// decoded is the checkpoint in encoded.
		encoded []byte
		decoded checkpoint
	}

	// The remaining fields belong to Run.
	session *session
	pruner  pruner
	clock   *clock // nil before the first session
	// writing is set once this process has written a manifest.
	writing bool
	// lastRound is when the last round began. A round is also due at retry, unless that is zero, and after a new deletion.
	lastRound, retry time.Time
	deleted          uint64
	// keep had won the vote when the last round began. A round is due after a change, so that a shorter one begins to wait.
	keep time.Duration
	// nextStep is the earliest time for more work in the background. idle is set if there is none until the next round.
	nextStep time.Time
	idle     bool
}

// destination is immutable.
type destination struct {
	Settings
	bucket bucket.Bucket
	err    error     // of opening the bucket
	since  time.Time // when this node was given a destination
	// retired ends when the node is given another bucket.
	retired context.Context
	retire  context.CancelFunc
}

// archive returns the archive of a cluster. It does not create the cluster's directory, which may have been unmounted.
func (d *destination) archive(cluster string) *archive.Archive {
	return archive.New(bucket.Existing(d.bucket), cluster)
}

// bind returns a context that also ends when the bucket is replaced, perhaps because it hangs.
func (d *destination) bind(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(d.retired, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// New returns a Backup without settings, and registers its methods for other nodes.
func New(opts Options) *Backup {
	opts.EnsureDefaults()
	b := &Backup{opts: opts, wake: make(chan struct{}, 1), working: make(chan struct{}, 1)}
	b.metrics = newMetrics(opts.Registerer, b.status)
	b.pruner = pruner{logger: opts.Logger, metrics: b.metrics}
	opts.Peers.Handle(rpc.Method{Name: taskMethod, MaxMessage: maxMessageBytes}, peers.ServeJSON(b.work))
	opts.Peers.Handle(rpc.Method{Name: requestMethod}, peers.ServeJSON(b.serveRequest))
	return b
}

// Set changes the settings; nil turns backups off. It must not be called concurrently with itself.
func (b *Backup) Set(s *Settings) {
	old := b.destination.Load()
	var d *destination
	if s != nil {
		d = &destination{Settings: *s, since: b.opts.Now()}
		if old != nil {
			d.since = old.since
		}
		if old != nil && old.Bucket == s.Bucket {
			d.bucket, d.err, d.retired, d.retire = old.bucket, old.err, old.retired, old.retire
		} else {
			d.bucket, d.err = bucket.Open(s.Bucket)
			d.retired, d.retire = context.WithCancel(context.Background())
		}
	}
	b.destination.Store(d)
	b.publish(s)
	if old != nil && (d == nil || d.retired != old.retired) {
		if old.retire(); old.err == nil {
			old.bucket.Close()
		}
	}
	b.signal()
}

func (b *Backup) signal() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// LastError returns why the last round failed or was incomplete. It is empty unless this node ran that round.
func (b *Backup) LastError() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.lastError == nil {
		return ""
	}
	return b.mu.lastError.Error()
}

func (b *Backup) now() int64 { return b.opts.Now().UnixMilli() }

func (b *Backup) lastDeletion() uint64 { return b.opts.Changes.Deletions.Last() }

// Run writes backups whenever this node is the writer, until ctx ends.
func (b *Backup) Run(ctx context.Context) error {
	var current *destination // nil unless this node is the writer
	for ctx.Err() == nil {
		d := b.destination.Load()
		e := b.election()
		var wait <-chan time.Time
		if d == nil || !b.isWriter(e) {
			current = nil
			b.resign(errNotWriter)
			if d != nil {
				wait = time.After(pollInterval)
			}
		} else {
			if current == nil || current.retired != d.retired {
				b.takeOver(d, e, current != nil)
			}
			current = d
			wait = time.After(b.lead(ctx, d, e))
		}
		select {
		case <-wait:
		case <-b.wake:
		case <-ctx.Done():
		}
	}
	b.mu.Lock()
	b.mu.stopped = true
	b.mu.Unlock()
	b.resign(errStopping)
	if d := b.destination.Load(); d != nil && d.err == nil {
		d.bucket.Close()
	}
	return nil
}

// resign ends the session, and fails the requests for a round.
func (b *Backup) resign(why error) {
	b.endSession()
	answer(b.takeRequests(), reply{err: why})
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.lastError = nil
}

func (b *Backup) endSession() {
	b.pruner.stop()
	b.session = nil
}

// takeOver continues the schedule of the previous writer. A round is due at once if work is left, or the destination is new.
func (b *Backup) takeOver(d *destination, e election, moved bool) {
	b.endSession()
	c := b.opts.State.Cursor()
	b.keep = cmp.Or(e.recorded.wanted(), e.keep)
	b.lastRound = time.Now().Add(-min(max(b.opts.Now().Sub(time.UnixMilli(c.At)), 0), d.Interval))
	if b.retry, b.deleted = (time.Time{}), b.lastDeletion(); moved || len(uncopied(c.Cursor)) > 0 {
		b.retry = time.Now()
	}
}

// lead does what is due, and returns how long to wait before the next call.
func (b *Backup) lead(ctx context.Context, d *destination, e election) time.Duration {
	due := b.lastRound.Add(d.Interval)
	if !b.retry.IsZero() && b.retry.Before(due) {
		due = b.retry
	}
	hasNews := b.lastDeletion() != b.deleted || e.keep != b.keep
	if requests := b.takeRequests(); len(requests) > 0 || !time.Now().Before(due) || hasNews {
		b.keep = e.keep
		answer(requests, b.runRound(ctx, d, combined(requests)))
		return 0
	}
	if b.session == nil || b.idle {
		return min(time.Until(due), pollInterval)
	}
	if !time.Now().Before(b.nextStep) {
		ctx, cancel := d.bind(ctx)
		defer cancel()
		pause, worked, err := b.session.step(ctx)
		if err != nil && ctx.Err() == nil {
			b.opts.Logger.Warn("Could not consolidate the backup; retrying after the next round", "err", err)
		}
		if b.opts.Slowdown != nil {
			pause *= time.Duration(b.opts.Slowdown())
		}
		b.nextStep, b.idle = time.Now().Add(pause), err != nil || !worked
		if s := b.session; worked && (s.loss() == nil) != (s.checkpoint.Loss == nil) && b.retry.IsZero() {
			b.retry = time.Now() // Other nodes learn from the next checkpoint that a loss has begun or ended.
		}
	}
	return min(time.Until(due), time.Until(b.nextStep), pollInterval)
}

// runRound runs a round, and schedules the next one. request is nil unless an operator waits for it.
func (b *Backup) runRound(ctx context.Context, d *destination, request *Request) reply {
	b.lastRound, b.retry, b.deleted, b.idle = time.Now(), time.Time{}, b.lastDeletion(), false
	err := b.tryRound(ctx, d, request)
	switch {
	case ctx.Err() != nil:
		return reply{err: errStopping}
	case d.retired.Err() != nil:
		return reply{err: errMoved}
	}
	s := b.session
	if s != nil {
		b.pruner.start(ctx, s)
	}
	result := "incomplete"
	switch written := errors.Is(err, errIncomplete); {
	case written && errors.Is(err, errVanished): // Everything else has been copied, and only an operator can help.
	case written:
		b.retry = time.Now().Add(retryInterval)
	case err != nil:
		b.retry, result = time.Now().Add(retryInterval), "error"
	case s.last.Complete:
		result = "complete"
	default:
		b.retry = time.Now()
	}
	if err == nil && s.last.Forked {
		err = fmt.Errorf("%w; this one writes the branch %s. Stop the others, and run barograph backup now --resolve-fork on the one to keep",
			archive.ErrForked, s.branch)
	}
	if b.report(d, result, err); err != nil {
		return reply{err: err}
	}
	return reply{summary: s.summary()}
}

// tryRound runs a round, in a new session if necessary.
func (b *Backup) tryRound(ctx context.Context, d *destination, request *Request) (err error) {
	ctx, cancel := d.bind(ctx)
	defer cancel()
	for range openAttempts {
		if b.session == nil {
			var s *session
			if s, err = b.open(ctx, d, request != nil && request.StartOver); err == nil {
				if b.session = s; b.clock == nil {
					b.clock = newClock(b.now(), cmp.Or(s.checkpoint.Reached, s.last.Time))
				}
			}
		}
		if b.session != nil {
			err = b.session.round(ctx, d.Interval, request)
		}
		if !errors.Is(err, errDeposed) && (!archive.IsLost(err) || errors.Is(err, errIncomplete)) {
			break
		}
		if b.endSession(); ctx.Err() != nil || !b.isWriter(b.election()) {
			break
		}

		// Unlike the Raft leader, another writer may have yet to apply the latest cursor.
		if errors.Is(err, feed.ErrOutdated) && !peers.IsLeader(b.opts.Peers) && !backoff.Sleep(ctx, pollInterval) {
			break
		}
	}
	return err
}

// report counts a round, and logs when backups begin to fail or succeed.
func (b *Backup) report(d *destination, result string, err error) {
	b.metrics.rounds.WithLabelValues(result).Inc()
	b.mu.Lock()
	before := b.mu.lastError
	b.mu.lastError = err
	b.mu.Unlock()
	switch {
	case err != nil && before == nil:
		b.opts.Logger.Warn("Could not complete a backup; retrying", "url", d.Bucket.String(), "err", err)
	case err == nil && result == "complete" && (before != nil || !b.session.announced):
		b.session.announced = true
		b.opts.Logger.Info("The backup is up to date", "url", d.Bucket.String(), "cluster_id", b.session.archive.Cluster())
	}
}
