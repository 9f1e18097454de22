package push

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/admission"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
)

// request is a push or a deletion.
type request struct {
	ctx     context.Context
	arrived int64
	// received is the same moment by the monotonic clock.
	received time.Time
	push     *group.Push // nil for a deletion
	// freeBody gives back the body of the push, once that has been read.
	freeBody func()
	// series is an estimate of the series in the push.
	series int

	// urgent is closed when a push need not wait at the gate any longer. It is nil if it never has to.
	urgent chan struct{}
	// done is closed once the remaining fields are set.
	done   chan struct{}
	result ingest.Result
	err    error
}

func (r *request) finished() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// queue has the requests of a group in the order of their arrival. The first ones are ready, and the others wait at the gate.
type queue struct {
	mu       sync.Mutex
	requests []*request
	ready    int
	closed   bool
}

// add appends a request, unless the group is gone.
func (q *queue) add(r *request) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.closed {
		q.requests = append(q.requests, r)
	}
	return !q.closed
}

// markReady makes a request ready, and with it all earlier ones, which it may neither overtake nor wait for at the gate.
func (q *queue) markReady(r *request) {
	q.mu.Lock()
	defer q.mu.Unlock()
	newlyReady := slices.Index(q.requests[q.ready:], r) + 1
	for _, earlier := range q.requests[q.ready:][:newlyReady] {
		if earlier.urgent != nil {
			close(earlier.urgent)
		}
	}
	q.ready += newlyReady
}

// next removes the first request, if it is ready and wanted.
func (q *queue) next(wanted func(*request) bool) *request {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ready == 0 || !wanted(q.requests[0]) {
		return nil
	}
	r := q.requests[0]
	q.removeLocked(0)
	return r
}

// withdraw removes a request that has not been taken, and reports whether it has. With onlyWaiting, it leaves one that is ready.
func (q *queue) withdraw(r *request, onlyWaiting bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(q.requests, r)
	if i < 0 || onlyWaiting && i < q.ready {
		return false
	}
	q.removeLocked(i)
	return true
}

func (q *queue) removeLocked(i int) {
	q.requests = slices.Delete(q.requests, i, i+1)
	if i < q.ready {
		q.ready--
	}
}

func (q *queue) empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.requests) == 0
}

// close refuses further requests, unless some are waiting. It reports whether it does.
func (q *queue) close() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = len(q.requests) == 0
	return q.closed
}

// submit queues a request, and returns once it has its result.
func (g *Gateway) submit(key grouping.Group, r *request) {
	e := g.enqueue(key, r)
	if e == nil {
		r.err = g.refuseGroups()
		return
	}

	if r.urgent != nil {
		leave, err := g.admit(r)
		if err == nil {
			defer leave() // Only then does the gate see how long storing takes.
		} else if e.queue.withdraw(r, true) {
			r.err = err
			if e.turn.try() { // Otherwise its holder, or Run, drops a group that is empty.
				g.release(e)
			}
			return
		}
	}
	e.queue.markReady(r)
	g.await(e, r)
}

// enqueue adds a request to the queue of its group. It returns nil if there is no room for a new group.
func (g *Gateway) enqueue(key grouping.Group, r *request) *entry {
	r.done = make(chan struct{})
	maxGroups := g.settings.Load().MaxGroups
	if r.push == nil {
		maxGroups = math.MaxInt
	}
	for {
		e := g.findOrAdd(key, maxGroups)
		if e == nil {
			return nil
		}
		if r.push != nil && g.opts.Gate != nil && !e.Knows(r.push) {
			r.urgent = make(chan struct{})
		}
		if e.queue.add(r) {
			return e
		}
	}
}

const (
	// samplesPerParsedSeries is about how many samples of known series can be written for the cost of parsing one series.
	samplesPerParsedSeries = 4
	// bytesPerSeries is the assumed size of a series in a body without a pattern.
	bytesPerSeries = 100
)

// admit lets a push that must be parsed wait at the gate. After a start or a change of owners, all pushes are such. If thousands
// ran at once, gossip and replication would starve, and all of them would fail.
func (g *Gateway) admit(r *request) (leave func(), err error) {
	g.waiting.Add(1)
	defer g.waiting.Add(-1)
	return g.opts.Gate.EnterPush(r.ctx, admission.Push{Samples: samplesPerParsedSeries * r.series, Urgent: r.urgent})
}

// await waits until another goroutine has served a ready request, or it gets the turn to do so itself.
func (g *Gateway) await(e *entry, r *request) {
	if !e.turn.try() {
		// Clients time out and push again, and the server need not notice that they have left.
		ctx, cancel := context.WithTimeout(r.ctx, writeTime)
		defer cancel()
		select {
		case e.turn <- struct{}{}:
		case <-r.done:
			return
		case <-ctx.Done():
			if e.queue.withdraw(r, false) {
				r.err = errWaited(e.Key, ctx.Err())
			} else {
				<-r.done
			}
			return
		}
	}

	defer g.release(e)
	for !r.finished() {
		if first := e.queue.next(func(*request) bool { return true }); first.push != nil {
			g.servePushes(e, first)
		} else {
			first.err = g.delete(e, first)
			close(first.done)
		}
	}
}
