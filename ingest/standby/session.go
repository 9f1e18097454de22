package standby

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/throttle"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/standby/wire"
)

const (
	// sessionIdle is the time after which the primary has forgotten an unused session.
	sessionIdle = 10 * time.Minute
	// warnEvery is the time between two warnings about samples that the standby does not store for the same reason.
	warnEvery = 10 * time.Minute
)

// session is a node's end of a session: the series that it has received, and their last samples.
type session struct {
	id       uint64
	unpacker *wire.Unpacker
	store    store
	used     time.Time
	// abandoned are the earlier sessions with this ID. The nodes of the primary that served them may still have them.
	abandoned []abandonedSession
}

type abandonedSession struct {
	records uint64
	at      time.Time
}

// ambiguous reports whether a node of the primary could mistake this session for an abandoned one, and so number the series
// differently. It tells them apart only by their number of records.
func (s *session) ambiguous() bool {
	s.abandoned = slices.DeleteFunc(s.abandoned, func(a abandonedSession) bool { return time.Since(a.at) > 2*sessionIdle })
	return slices.ContainsFunc(s.abandoned, func(a abandonedSession) bool { return s.unpacker.Records() >= a.records })
}

// restartSession begins the session anew, because the node that responds does not have it.
func (w *worker) restartSession() {
	old := w.session
	w.session = w.newSession(old.id)
	w.session.abandoned = old.abandoned
	if records := old.unpacker.Records(); records > 0 {
		w.session.abandoned = append(w.session.abandoned, abandonedSession{records, time.Now()})
	}
}

func (w *worker) newSession(id uint64) *session {
	store := store{to: w.opts.Appender, hasher: ingest.NewHasher(), allowed: w.mayStore}
	return &session{id: id, unpacker: wire.NewUnpacker(), store: store, used: time.Now()}
}

// dropIdleSession frees the labels on a node that no longer gets tasks.
func (w *worker) dropIdleSession() {
	if !w.sessionLock.TryAcquire(1) {
		return
	}
	defer w.sessionLock.Release(1)
	if w.session != nil && time.Since(w.session.used) >= sessionIdle {
		w.session = nil
	}
}

// readSamples copies some time ranges, or a part of them if they exceed maxBytes. limit may be nil.
func (w *worker) readSamples(ctx context.Context, peer *Peer, ranges []feed.TimeRange, maxBytes uint64, limit *throttle.Throttle) (result, error) {
	if err := w.sessionLock.Acquire(ctx, 1); err != nil {
		return result{}, err
	}
	defer w.sessionLock.Release(1)
	if w.session == nil || w.session.ambiguous() {
		w.session = w.newSession(rand.Uint64())
	}
	w.session.used = time.Now()

	q := &wire.Request{Session: w.session.id, Records: w.session.unpacker.Records(), MaxBytes: maxBytes, TimeRanges: ranges}
	resp, err := peer.request(ctx, q, limit)
	if err != nil {
		w.session = nil // A node of the primary may have begun it anew, and responded in vain.
		return result{}, err
	}
	defer resp.Close()
	w.session.id = q.Session // A failover may have replaced it.

	r, err := w.receive(ctx, resp, ranges)
	if err != nil {
		w.session = nil // The primary may have sent more than was received.
	}
	return r, err
}

// receive stores the records of a response.
func (w *worker) receive(ctx context.Context, resp *response, ranges []feed.TimeRange) (r result, err error) {
	for {
		event, err := resp.Next()
		switch {
		case errors.Is(err, io.EOF) && len(r.Done)+len(r.Postponed) == 0:
			return r, errNoProgress
		case errors.Is(err, io.EOF):
			return r, nil
		case err != nil:
			return r, fmt.Errorf("the response of the primary was cut off: %w", err)
		case event.Anew:
			w.restartSession()
		case event.Record != nil:
			if err := w.write(ctx, event.Record); err != nil {
				return r, err
			}
		case event.Read != nil && event.Read.TimeRange < len(ranges):
			read := ranges[event.Read.TimeRange]
			read.Partitions = read.Partitions.And(event.Read.Partitions)
			if event.Read.Missing {
				r.Postponed = appendRange(r.Postponed, read)
			} else {
				r.Done = appendRange(r.Done, read)
			}
		}
	}
}

// write stores the samples of a record.
func (w *worker) write(ctx context.Context, record []byte) error {
	samples, err := w.session.unpacker.Unpack(record)
	if err != nil {
		return err
	}
	samples = withoutDeleted(samples, w.session.unpacker.Labels(), w.ownDeletions())
	rejections, err := w.session.store.write(ctx, samples, w.session.unpacker.Labels())
	if err != nil {
		return fmt.Errorf("store samples of the region: %w", err)
	}

	stored := samples.Samples()
	for _, r := range rejections {
		rejected := r.Counts.Samples + r.Counts.Histograms
		stored -= rejected
		w.metrics.rejected.WithLabelValues(r.Reason.Name()).Add(float64(rejected))

		// Those that are too old have passed the retention since they were asked for.
		if rejected > 0 && r.Reason != ingest.TooOld && time.Since(w.warned[r.Reason]) > warnEvery {
			w.warned[r.Reason] = time.Now()
			w.opts.Logger.Warn("This standby does not store some samples of its region", "reason", r.Reason, "samples", r.Counts.Samples, "first", r.First)
		}
	}
	w.metrics.samples.Add(float64(stored))
	return nil
}
