package scrape

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// queue writes scraped samples. It batches them for a moment, so that many scrapes share one record of the log and one sync.
// Several batches are written at once, but never two with samples of the same target, so each target's samples stay in
// order. Samples that can't be stored at the moment are buffered in memory and retried.
//
//	scrapes ─► open ─► closed, in order ─► Appender
//	                     ▲                    │
//	                     └────── later ◄──────┘ part of it may be taken later
type queue struct {
	appender ingest.Appender
	limit    int64 // bytes
	logger   *slog.Logger
	metrics  *metrics
	more     chan struct{} // new samples were added
	filled   chan struct{} // a batch was closed because it was full

	mu struct {
		sync.Mutex
		open          *batch   // nil if there is none
		closed, later []*batch // closed includes those that are being written
		spare         *batch   // an empty batch for the next open one; may be nil
		bytes         int64    // of closed and later
		samples       int
		lost          int // number of dropped samples that were not logged yet
	}

	// Used by run only.
	failing bool
	refused map[ingest.Reason]time.Time // time of the last log message for each reason
	full    time.Time                   // time of the last log message about a full buffer
}

// batch has the samples of some scrapes.
type batch struct {
	exposition.Batch
	targets map[uint64]struct{} // by job.Target.Hash
	// ends is set if it has stale markers of a target that is gone. Any other target may have continued those series.
	ends    bool
	bytes   int64 // set when it is closed
	writing bool
}

// follows reports whether b must wait until an earlier batch is stored.
func (b *batch) follows(earlier *batch) bool {
	if b.ends {
		return true
	}
	for target := range b.targets {
		if _, ok := earlier.targets[target]; ok {
			return true
		}
	}
	return false
}

const (
	// gatherTime is how long samples wait to be batched with those of other scrapes. Nobody needs them earlier: rules wait
	// for 8 s.
	gatherTime = 200 * time.Millisecond
	// mostSamples is the size at which a batch is closed.
	mostSamples = 50_000
	// maxWrites is the number of batches that are written at once. In a large cluster a batch spends most of its time waiting
	// for other nodes.
	maxWrites = 4
	// writeTime is the timeout for storing a batch.
	writeTime = 10 * time.Second
	// mostPause is the longest pause between retries.
	mostPause = 5 * time.Second
	// tellEvery is the minimum interval of log messages about rejected samples.
	tellEvery = 10 * time.Minute
)

var batches = sync.Pool{New: func() any { return &batch{targets: map[uint64]struct{}{}} }}

// newBatchLocked returns an empty batch.
func (q *queue) newBatchLocked() *batch {
	b := q.mu.spare
	if b == nil {
		return batches.Get().(*batch)
	}
	q.mu.spare = nil
	return b
}

// recycleLocked empties a batch for reuse. Usually only one batch is in use at a time. The queue keeps that one itself, since
// the pool would end up with one for each core. It is never freed, so it must not be much larger than a full batch.
func (q *queue) recycleLocked(b *batch) {
	b.Reset()
	clear(b.targets)
	b.ends = false

	if q.mu.spare == nil && b.Cap() <= 2*mostSamples {
		q.mu.spare = b
	} else {
		batches.Put(b)
	}
}

// add calls f to add samples of a target that belong together.
func (q *queue) add(target uint64, f func(*batch)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.open == nil {
		q.mu.open = q.newBatchLocked()
		wake(q.more)
	}
	q.mu.open.targets[target] = struct{}{}
	f(q.mu.open)
	if q.mu.open.Len() >= mostSamples {
		q.closeLocked()
		wake(q.filled)
	}
}

// closeLocked closes the current batch. If the buffer is full, the oldest batches that are not being written are dropped.
func (q *queue) closeLocked() {
	b := q.mu.open
	if b == nil {
		return
	}
	q.mu.open, b.bytes = nil, int64(b.Bytes())
	q.appendLocked(&q.mu.closed, b)
	for _, list := range []*[]*batch{&q.mu.later, &q.mu.closed} {
		for i := 0; i < len(*list) && q.mu.bytes > q.limit; {
			oldest := (*list)[i]
			if oldest.writing {
				i++
				continue
			}
			q.metrics.lost.WithLabelValues(lostFull).Add(float64(oldest.Len()))
			q.mu.lost += oldest.Len()
			q.removeLocked(list, i)
		}
	}
	q.tellLocked()
}

func (q *queue) appendLocked(list *[]*batch, b *batch) {
	*list = append(*list, b)
	q.mu.bytes += b.bytes
	q.mu.samples += b.Len()
}

func (q *queue) removeLocked(list *[]*batch, i int) {
	q.mu.bytes -= (*list)[i].bytes
	q.mu.samples -= (*list)[i].Len()
	*list = slices.Delete(*list, i, i+1)
}

func (q *queue) tellLocked() {
	q.metrics.waitingBytes.Set(float64(q.mu.bytes))
	q.metrics.waitingSamples.Set(float64(q.mu.samples))
}

// run writes until ctx ends.
func (q *queue) run(ctx context.Context) {
	again := time.NewTicker(mostPause)
	defer again.Stop()
	delays, attempt := backoff.Policy{Initial: gatherTime, Max: mostPause}, 1
	for {
		select {
		case <-ctx.Done():
			return
		case <-again.C:
			q.retry()
			continue
		case <-q.more:
		}
		if !backoff.Sleep(ctx, delays.Delay(attempt)) {
			return
		}
		if q.flush() {
			attempt = 1
		} else {
			attempt++
			wake(q.more)
		}
	}
}

// retry schedules batches again that were partly rejected.
func (q *queue) retry() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.mu.later) > 0 {
		q.mu.closed = append(q.mu.later, q.mu.closed...)
		q.mu.later = nil
		wake(q.more)
	}
}

// flush writes all batches. It returns false if that is not possible at the moment.
func (q *queue) flush() bool {
	q.mu.Lock()
	q.closeLocked()
	lost := q.mu.lost
	if time.Since(q.full) < tellEvery {
		lost = 0
	}
	q.mu.lost -= lost
	q.mu.Unlock()
	if lost > 0 {
		q.full = time.Now()
		q.logger.Warn("Dropped scraped samples: the buffer of samples to be stored is full", "samples", lost, "bytes", q.limit)
	}
	results := make(chan written, maxWrites)
	ok, writes := true, 0
	for {
		for ; ok && writes < maxWrites; writes++ {
			b := q.next()
			if b == nil {
				break
			}
			go func() { results <- q.write(b) }()
		}
		if writes == 0 {
			return ok
		}
		select {
		case <-q.filled:
		case w := <-results:
			writes--
			stored, again := q.check(w)
			q.finish(w.batch, stored, again)
			ok = ok && stored
		}
	}
}

// next returns the oldest batch that is not being written, and marks it. It returns nil if there is none, or if that batch
// must wait for an earlier one.
func (q *queue) next() *batch {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.IndexFunc(q.mu.closed, func(b *batch) bool { return !b.writing })
	if i < 0 || slices.ContainsFunc(q.mu.closed[:i], q.mu.closed[i].follows) {
		return nil
	}
	q.mu.closed[i].writing = true
	return q.mu.closed[i]
}

// finish ends the write of a batch. If it was not stored, it keeps its place.
func (q *queue) finish(b *batch, stored, again bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if b.writing = false; !stored {
		return
	}
	q.removeLocked(&q.mu.closed, slices.Index(q.mu.closed, b))
	if again {
		q.appendLocked(&q.mu.later, b)
	} else {
		q.recycleLocked(b)
	}
	q.tellLocked()
}

// written is the result of an attempt to store a batch.
type written struct {
	batch  *batch
	result ingest.Result
	err    error
}

func (q *queue) write(b *batch) written {
	ctx, cancel := context.WithTimeout(context.Background(), writeTime) // A write in progress is completed even when the node stops.
	defer cancel()
	r, err := b.Append(ctx, q.appender)
	return written{b, r, err}
}

// check logs and counts what went wrong with a write. again is set if part of the batch may be accepted later.
func (q *queue) check(w written) (stored, again bool) {
	b, r, err := w.batch, w.result, w.err
	if err != nil {
		if ingest.AsError(err).Reason.Passes() {
			if !q.failing {
				q.failing = true
				q.logger.Warn("Could not store scraped samples; buffering them in memory and retrying", "err", err)
			}
			return false, false
		}
		q.logger.Error("Scraped samples were rejected; dropping them", "samples", b.Len(), "err", err)
		q.metrics.lost.WithLabelValues(lostRefused).Add(float64(b.Len()))
		return true, false
	}
	if q.failing {
		q.failing = false
		q.logger.Info("Storing scraped samples works again")
	}
	for _, refused := range r.Rejections {
		again = again || refused.Reason.Passes()
		if time.Since(q.refused[refused.Reason]) >= tellEvery {
			q.refused[refused.Reason] = time.Now()
			q.logger.Warn("Some scraped samples were rejected; dropping them", "err", refused.String())
		}
	}
	return true, again
}

// end writes the remaining batches. Samples that can't be stored are lost.
func (q *queue) end() {
	if q.flush() {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.logger.Warn("Dropped scraped samples that could not be stored before shutdown", "samples", q.mu.samples)
	q.metrics.lost.WithLabelValues(lostStopped).Add(float64(q.mu.samples))
}
