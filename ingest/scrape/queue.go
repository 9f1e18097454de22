package scrape

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/storage/backoff"
)

// queue writes scraped samples. It batches them for a moment, so that many scrapes share one record of the log and one sync.
// Samples that can't be stored at the moment are buffered in memory and retried in order.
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

	mu struct {
		sync.Mutex
		open          *exposition.Batch // nil if there is none
		closed, later []closed
		bytes         int64 // of open and closed
		samples       int
		lost          int // number of dropped samples that were not logged yet
	}

	// Used by run only.
	failing bool
	refused map[ingest.Reason]time.Time // time of the last log message for each reason
	full    time.Time                   // time of the last log message about a full buffer
}

// closed is a complete batch.
type closed struct {
	*exposition.Batch
	bytes int64
}

const (
	// gatherTime is how long samples wait to be batched with those of other scrapes. Nobody needs them earlier: rules wait
	// for 8 s.
	gatherTime = 200 * time.Millisecond
	// mostSamples is the size at which a batch is closed.
	mostSamples = 50_000
	// writeTime is the timeout for storing a batch.
	writeTime = 10 * time.Second
	// mostPause is the longest pause between retries.
	mostPause = 5 * time.Second
	// tellEvery is the minimum interval of log messages about rejected samples.
	tellEvery = 10 * time.Minute
)

var batches = sync.Pool{New: func() any { return new(exposition.Batch) }}

// add calls f to add samples that belong together.
func (q *queue) add(f func(*exposition.Batch)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.open == nil {
		q.mu.open = batches.Get().(*exposition.Batch)
		wake(q.more)
	}
	f(q.mu.open)
	if q.mu.open.Len() >= mostSamples {
		q.closeLocked()
	}
}

// closeLocked closes the current batch. If the buffer is full the oldest batches are dropped.
func (q *queue) closeLocked() {
	if q.mu.open == nil {
		return
	}
	c := closed{q.mu.open, int64(q.mu.open.Bytes())}
	q.mu.open = nil
	q.mu.closed = append(q.mu.closed, c)
	q.mu.bytes += c.bytes
	q.mu.samples += c.Len()
	for q.mu.bytes > q.limit {
		oldest := &q.mu.later
		if len(*oldest) == 0 {
			oldest = &q.mu.closed
		}
		n := (*oldest)[0].Len()
		q.metrics.lost.WithLabelValues(lostFull).Add(float64(n))
		q.mu.lost += n
		q.removeLocked(oldest)
	}
	q.tellLocked()
}

// removeLocked removes the first batch from a list.
func (q *queue) removeLocked(list *[]closed) (first closed) {
	first = (*list)[0]
	(*list)[0] = closed{}
	*list = (*list)[1:]
	q.mu.bytes -= first.bytes
	q.mu.samples -= first.Len()
	return first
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

// flush writes all batches in order. It returns false if that is not possible at the moment.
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
	for {
		q.mu.Lock()
		if len(q.mu.closed) == 0 {
			q.mu.Unlock()
			return true
		}
		b := q.mu.closed[0]
		q.mu.Unlock()

		stored, again := q.write(b.Batch)
		if !stored {
			return false
		}
		q.mu.Lock()
		if len(q.mu.closed) > 0 && q.mu.closed[0].Batch == b.Batch { // Otherwise it was dropped because the buffer was full.
			q.removeLocked(&q.mu.closed)
			if again {
				q.mu.later = append(q.mu.later, b)
				q.mu.bytes += b.bytes
				q.mu.samples += b.Len()
			}
			q.tellLocked()
		}
		q.mu.Unlock()
		if !again {
			b.Reset()
			batches.Put(b.Batch)
		}
	}
}

// write tries to store b. again is set if part of it may be accepted later.
func (q *queue) write(b *exposition.Batch) (stored, again bool) {
	ctx, cancel := context.WithTimeout(context.Background(), writeTime) // A write in progress is completed even when the node stops.
	defer cancel()
	r, err := b.Append(ctx, q.appender)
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
