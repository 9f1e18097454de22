package stream

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/storage/frame"
)

// maxTries is how often a frame is sent: the peer may reject it repeatedly, or the frame itself may break the streams.
const maxTries = 4

// slowAfter is how long a frame may be unanswered before its peer counts as slow, unless this node is slow too.
const slowAfter = time.Second

// state decides about new frames.
type state uint8

const (
	down    state = iota // rejected
	opening              // accepted: there was no stream yet or it has just broken, and the first attempt is in progress
	up                   // accepted and sent
	ended                // rejected permanently
)

// queue has the frames pending at a peer. An item is in items until it is completed, and in waiting unless a stream has it.
type queue struct {
	maxFrames, maxBytes int
	timeout             time.Duration
	metrics             *peerMetrics
	wake                chan struct{} // Receives when items wait.

	mu struct {
		sync.Mutex
		state   state
		seq     uint64 // last number assigned
		oldest  uint64 // There are no items before this number.
		bytes   int
		items   map[uint64]*item
		waiting []*item // sorted by number, except for items to be repeated, which come first
	}
}

func newQueue(o *Options, m *peerMetrics) *queue {
	q := &queue{
		maxFrames: o.MaxFrames, maxBytes: o.MaxBytes, timeout: o.Timeout,
		metrics: m, wake: make(chan struct{}, 1),
	}
	q.mu.items = make(map[uint64]*item)
	q.mu.state = opening
	return q
}

// isOpening reports whether frames are accepted although there is no stream.
func (q *queue) isOpening() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.state == opening
}

// idle reports whether nothing is pending.
func (q *queue) idle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.mu.items) == 0
}

// admit returns an error if a frame with that many parts would be rejected now.
func (q *queue) admit(parts, bytes int) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.admitLocked(parts, bytes)
}

func (q *queue) admitLocked(parts, bytes int) (err error) {
	switch {
	case q.mu.state == ended:
		return ErrClosed
	case q.mu.state == down:
		err = ErrDown
	case len(q.mu.items) == 0: // A single frame always has room.
		return nil
	case len(q.mu.items)+parts > q.maxFrames || q.mu.bytes+bytes > q.maxBytes:
		err = ErrFull
	}
	if err != nil {
		q.metrics.frames[result(err)].Inc()
	}
	return err
}

func (q *queue) isDown() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.state == down
}

// age returns for how long the oldest frame has been pending.
func (q *queue) age() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	for ; q.mu.oldest <= q.mu.seq; q.mu.oldest++ {
		if it := q.mu.items[q.mu.oldest]; it != nil {
			return q.timeout - time.Until(it.due)
		}
	}
	return 0
}

// put adds the parts of a frame.
func (q *queue) put(parts []*item, bytes int) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if err := q.admitLocked(len(parts), bytes); err != nil {
		return err
	}
	due := time.Now().Add(q.timeout)
	for _, it := range parts {
		q.mu.seq++
		it.seq, it.due = q.mu.seq, due
		q.mu.items[it.seq] = it
	}
	q.mu.waiting = append(q.mu.waiting, parts...)
	q.mu.bytes += bytes
	q.gaugeLocked()
	q.signal()
	return nil
}

func (q *queue) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

func (q *queue) gaugeLocked() {
	q.metrics.pending.Set(float64(len(q.mu.items)))
	q.metrics.pendingSize.Set(float64(q.mu.bytes))
}

// setState changes the state. When a stream is being opened, pending items wait for it.
func (q *queue) setState(s state) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.state = s
	if s == up {
		return
	}
	q.mu.waiting = nil
	for _, it := range q.mu.items {
		it.stream = nil
		q.mu.waiting = append(q.mu.waiting, it)
	}
	slices.SortFunc(q.mu.waiting, func(a, b *item) int { return cmp.Compare(a.seq, b.seq) })
	q.signal()
}

// take gives the next item to a stream's writer, until release; nil if there is none.
func (q *queue) take(o *outgoing) *item {
	var failed *call
	q.mu.Lock()
	defer func() {
		q.mu.Unlock()
		if failed != nil {
			failed.finish()
		}
	}()
	for len(q.mu.waiting) > 0 {
		it := q.mu.waiting[0]
		q.mu.waiting[0] = nil
		q.mu.waiting = q.mu.waiting[1:]
		if it.gone {
			continue
		}
		if it.tries++; it.tries > maxTries {
			if failed = q.settleLocked(it, ErrTries); failed != nil {
				q.signal()
				return nil
			}
			continue
		}
		if it.tries > 1 {
			q.metrics.again.Inc()
		}
		it.stream, it.busy = o, true
		return it
	}
	return nil
}

// release returns an item after the writer has used it.
func (q *queue) release(it *item) {
	q.mu.Lock()
	defer q.mu.Unlock()
	it.busy = false
}

// drop rejects the samples of an item whose labels are unknown. It is called by the writer that has the item, and returns
// true if nothing is left to send.
func (q *queue) drop(it *item, lost []uint32) bool {
	var kept []uint32
	f, next := &it.frame, lost
	for place := range uint32(elements(f)) {
		if len(next) > 0 && next[0] == place {
			next = next[1:]
		} else {
			kept = append(kept, place)
		}
	}
	q.mu.Lock()
	for _, place := range lost {
		it.reject(place, frame.UnknownRef)
	}
	it.narrow(kept)
	var c *call
	empty := elements(f)+len(f.Metadata) == 0
	if empty {
		c = q.settleLocked(it, nil)
	}
	q.mu.Unlock()
	if c != nil {
		c.finish()
	}
	return empty
}

// settleLocked completes an item. It returns the call if that is finished; then the caller must call finish without holding
// the lock.
func (q *queue) settleLocked(it *item, err error) *call {
	if it.gone {
		return nil
	}
	it.gone = true
	delete(q.mu.items, it.seq)
	q.mu.bytes -= it.size
	q.gaugeLocked()
	c := it.call
	if err != nil && c.err == nil { // The whole frame fails, once.
		c.err = err
	}
	if c.left--; c.left > 0 {
		return nil
	}
	q.metrics.frames[result(c.err)].Inc()
	return c
}

// settle is settleLocked for an item that the calling writer may have.
func (q *queue) settle(it *item, err error) {
	q.mu.Lock()
	c := q.settleLocked(it, err)
	q.mu.Unlock()
	if c != nil {
		c.finish()
	}
}

// fail completes all items selected by chosen with an error.
func (q *queue) fail(err error, chosen func(*item) bool) {
	var calls []*call
	q.mu.Lock()
	for _, it := range q.mu.items {
		if chosen(it) {
			if c := q.settleLocked(it, err); c != nil {
				calls = append(calls, c)
			}
		}
	}
	q.mu.Unlock()
	for _, c := range calls {
		c.finish()
	}
}

// expire fails items that were pending for too long.
func (q *queue) expire(now time.Time) {
	q.fail(ErrTimeout, func(it *item) bool { return now.After(it.due) })
}

// stop rejects new frames and fails pending ones.
func (q *queue) stop(s state, err error) {
	q.setState(s)
	q.fail(err, func(*item) bool { return true })
}

// acked records answers received over a stream. Answers to items that are not pending any more are ignored; an answer to a
// frame that was not sent on the stream is an error.
func (q *queue) acked(o *outgoing, acks []ack) error {
	var calls []*call
	var recycle []*item
	q.mu.Lock()
	var err error
	for i := range acks {
		var c *call
		it := q.mu.items[acks[i].seq]
		if it == nil {
			continue
		}
		if c, err = q.ackLocked(o, it, &acks[i]); err != nil {
			break
		}
		if c != nil {
			calls = append(calls, c)
		}
		if it.gone {
			recycle = append(recycle, it)
		}
	}
	q.mu.Unlock()
	for _, it := range recycle {
		it.recycle()
	}
	for _, c := range calls {
		c.finish()
	}
	return err
}

func (q *queue) ackLocked(o *outgoing, it *item, a *ack) (*call, error) {
	if it.stream != o || it.busy {
		return nil, protocolf("answer to frame %d, which was not sent", a.seq)
	}
	if a.code != 0 {
		return q.settleLocked(it, &RefusedError{Code: a.code, Text: a.text}), nil
	}
	if n := len(a.rejected); n > 0 && a.rejected[n-1].Index >= elements(&it.frame) {
		return nil, protocolf("answer about sample %d of %d", a.rejected[n-1].Index, elements(&it.frame))
	}
	if it.answer(a.rejected) {
		return q.settleLocked(it, nil), nil
	}
	it.stream = nil
	q.mu.waiting = slices.Insert(q.mu.waiting, 0, it)
	q.signal()
	return nil, nil
}

// result returns the label value of an outcome in metrics.
func result(err error) string {
	switch {
	case err == nil:
		return resultTaken
	case errors.Is(err, ErrFull):
		return resultFull
	case errors.Is(err, ErrDown):
		return resultDown
	case errors.Is(err, ErrSlow):
		return resultSlow
	case errors.Is(err, ErrTimeout):
		return resultTimeout
	case errors.Is(err, ErrTooLarge):
		return resultLarge
	case errors.Is(err, ErrTries):
		return resultTries
	case errors.Is(err, ErrClosed):
		return resultClosed
	}
	return resultRefused
}
