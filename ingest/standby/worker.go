package standby

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/remote"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	// maxTasks is how many tasks a node runs at a time; more have to wait. A leader gives it at most two.
	maxTasks = 4
	// copyPieces is how many pieces (feed.Store.Pieces) of older samples a task copies at most. Polls need the same session,
	// so they wait for that.
	copyPieces = 2
	// failbackInterval is how often a node returns to its own URL. Otherwise a rolling restart of the primary would leave all
	// nodes at the same one.
	failbackInterval = 10 * time.Minute
)

var errNotFollowing = errors.New("this node is not following a primary")

// worker carries out tasks. Its methods may be called concurrently.
type worker struct {
	*Follower
	tasks *semaphore.Weighted
	// lifetime ends when the node stops.
	lifetime context.Context
	stop     context.CancelFunc

	// sessionLock guards session and warned. It is held during requests.
	sessionLock *semaphore.Weighted
	session     *session // nil if there is none
	warned      map[ingest.Reason]time.Time

	mu struct {
		sync.Mutex
		urls  []string
		since time.Time
		// Requests without a session move on from a busy node, and must not take the session with them.
		withSession, withoutSession *remote.Failover
	}
}

func newWorker(f *Follower) *worker {
	w := &worker{
		Follower: f, tasks: semaphore.NewWeighted(maxTasks), sessionLock: semaphore.NewWeighted(1),
		warned: map[ingest.Reason]time.Time{},
	}
	w.lifetime, w.stop = context.WithCancel(context.Background())
	return w
}

// run frees an idle session until ctx ends. It then cancels all tasks, and waits for them.
func (w *worker) run(ctx context.Context) {
	for backoff.Sleep(ctx, sessionIdle) {
		w.dropIdleSession()
	}
	w.stop()
	_ = w.tasks.Acquire(context.WithoutCancel(ctx), maxTasks) // It fails only if its context ends.
}

// do carries out a task. The result is valid even with an error.
func (w *worker) do(ctx context.Context, t task) (result, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(w.lifetime, cancel)()

	weight := int64(1)
	if t.Kind == drainTask {
		weight = maxTasks
	}
	if err := w.tasks.Acquire(ctx, weight); err != nil {
		return result{}, err
	}
	defer w.tasks.Release(weight)

	switch {
	case t.Kind == drainTask:
		return result{}, nil
	case w.settings.Load() == nil:
		return result{}, errNotFollowing
	case len(t.Ranges) == 0 || t.Rate < 0:
		return result{}, errors.New("the task has no time range, or a negative rate")
	}

	peer := w.peerFor(t)
	r, err := w.dispatch(ctx, peer, t)
	r.Bytes = peer.throttled.Load()
	return r, err
}

func (w *worker) dispatch(ctx context.Context, peer *Peer, t task) (result, error) {
	switch t.Kind {
	case pollTask:
		return w.readSamples(ctx, peer, t.Ranges, math.MaxInt64, nil)
	case compareTask, findEmptyTask:
		return w.compare(ctx, peer, t)
	case copyTask:
		of := w.firstPieces(t.Ranges[0], copyPieces)
		maxBytes := peer.bytesIn(min(responseTimeout, peer.settings.Every/4))
		return w.readSamples(ctx, peer, []feed.TimeRange{of}, maxBytes, peer.throttle)
	case importTask:
		return w.importStored(ctx, peer, t)
	}
	return result{}, fmt.Errorf("unknown kind of task %q", t.Kind)
}

// firstPieces reduces a time range to the partitions of its first n pieces.
func (w *worker) firstPieces(of feed.TimeRange, n int) feed.TimeRange {
	for piece := range w.opts.Store.Pieces(of) {
		return feed.TimeRange{Span: of.Span, Partitions: of.Partitions.First(n * piece.Partitions.Len())}
	}
	return of
}

// peerFor returns a Peer for a task, which begins with the URL that has responded last.
func (w *worker) peerFor(t task) *Peer {
	settings := *w.settings.Load()
	settings.URLs, settings.Rate = t.URLs, t.Rate
	peer := w.newPeer(settings, t.Takeover)

	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Equal(w.mu.urls, t.URLs) || time.Since(w.mu.since) >= failbackInterval {
		w.mu.urls, w.mu.since = t.URLs, time.Now()
		w.mu.withSession, w.mu.withoutSession = &remote.Failover{}, &remote.Failover{}
	}
	peer.failover = w.mu.withoutSession
	if t.Kind == pollTask || t.Kind == copyTask {
		peer.failover = w.mu.withSession
	}
	return peer
}

// mayStore returns an error if this node must not store samples of the primary any more. Nodes other than the leader learn of
// a pause when it cancels their tasks.
func (w *worker) mayStore(ctx context.Context) error {
	if w.opts.State.Cursor().Promoted != 0 || w.opts.Leads() && w.paused() {
		return ErrPaused
	}
	return ctx.Err()
}
