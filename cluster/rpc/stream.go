package rpc

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"sync"
	"time"
)

// partCost is how many bytes of the window each part uses in addition to its own, so that empty messages are not free.
const partCost = headerLen

// stream is one end of a request. It ends only once: when the status is received or sent, or when the stream fails.
type stream struct {
	link   *link
	id     uint64
	method *method
	ctx    context.Context
	cancel context.CancelCauseFunc // cancels ctx on the serving side; nil on the calling side

	readable chan struct{} // has a value if there may be something to receive
	writable chan struct{} // has a value if there may be more credit

	mu struct {
		sync.Mutex
		stop    func() bool // cancels the function that runs when ctx is done
		in      []byte      // received parts: | length × 2 + last u32 | bytes |
		head    int         // how much of them Recv has returned
		message int         // size so far of the incomplete message
		allowed int         // bytes that the other side may still send
		owed    int         // received bytes for which no credit was given back yet
		credit  int         // bytes that may be sent
		closed  bool        // CloseSend was called
		ended   bool        // the other side has finished normally
		gone    bool        // the caller
		over    bool
		status  *Error // result of the handler, on the calling side
		err     *Error // why the stream has failed
	}
}

func newStream(l *link, m *method) *stream {
	s := &stream{link: l, method: m, readable: make(chan struct{}, 1), writable: make(chan struct{}, 1)}
	s.mu.allowed = int(windows[l.class])
	s.mu.credit = l.window
	return s
}

// callUnder ends the stream on the calling side when ctx is done.
func (s *stream) callUnder() {
	stop := context.AfterFunc(s.ctx, func() { s.abort(contextError(s.ctx)) })
	s.mu.Lock()
	s.mu.stop = stop
	over := s.mu.over
	s.mu.Unlock()
	if over {
		stop()
	}
}

// serveUnder creates the handler's context. It is done when the stream or the link ends.
func (s *stream) serveUnder(left time.Duration, bounded bool) {
	ctx, cancel := context.WithCancelCause(context.Background())
	s.ctx, s.cancel = ctx, cancel
	if !bounded {
		return
	}
	limited, release := context.WithTimeout(ctx, left)
	s.ctx, s.cancel = limited, func(cause error) { cancel(cause); release() }
	s.mu.Lock()
	s.mu.stop = context.AfterFunc(limited, func() { s.fail(contextError(limited)) })
	s.mu.Unlock()
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// fail ends the stream with an error. It returns false if the stream has ended already.
func (s *stream) fail(err *Error) bool {
	s.mu.Lock()
	if s.mu.over {
		s.mu.Unlock()
		return false
	}
	s.mu.over, s.mu.err = true, err
	s.mu.in, s.mu.head = nil, 0
	stop := s.mu.stop
	s.mu.Unlock()
	s.settle(stop, err)
	return true
}

// settle releases all goroutines that wait for the stream.
func (s *stream) settle(stop func() bool, err *Error) {
	notify(s.readable)
	notify(s.writable)
	if stop != nil {
		stop()
	}
	if s.cancel != nil {
		s.cancel(err)
	} else {
		s.link.t.metrics.ended(dialling, s.method.Name, codeOf(err))
	}
}

// abort ends a stream on the calling side, and tells the other side.
func (s *stream) abort(err *Error) {
	if s.fail(err) {
		s.link.push(kindCancel, s.id, []byte{byte(err.Code)}, writeLater)
		s.link.forget(s)
	}
}

// finish ends a stream on the serving side, and reports whether to send the status.
func (s *stream) finish() bool {
	s.mu.Lock()
	s.mu.over = true
	s.link.t.buffers.put(s.mu.in)
	s.mu.in, s.mu.head = nil, 0
	gone, stop := s.mu.gone, s.mu.stop
	s.mu.Unlock()
	if stop != nil {
		stop()
	}
	s.cancel(nil)
	return !gone
}

// Close implements ClientStream.
func (s *stream) Close() { s.abort(&Error{Canceled, "the stream was closed"}) }

// CloseSend implements Stream.
func (s *stream) CloseSend() error {
	s.mu.Lock()
	if s.mu.closed || s.mu.over {
		s.mu.Unlock()
		return nil
	}
	s.mu.closed = true
	s.mu.Unlock()
	if s.cancel == nil {
		s.link.push(kindEnd, s.id, nil, writeNow)
	}
	return nil
}

// Send implements Stream.
func (s *stream) Send(msg []byte) error { return s.send(msg, writeNow) }

// send sends a message. w applies to its last part.
func (s *stream) send(msg []byte, w when) error {
	if len(msg) > s.method.MaxMessage {
		s.link.t.metrics.limits[limitMessage].Inc()
		return errorf(Invalid, "a message of %d bytes, where %s takes at most %d", len(msg), s.method.Name, s.method.MaxMessage)
	}
	for {
		part := msg[:min(len(msg), maxPart)]
		msg = msg[len(part):]
		if err := s.reserve(len(part) + partCost); err != nil {
			return err
		}
		if len(msg) == 0 {
			return s.link.send(s, kindLast, part, w)
		}
		if err := s.link.send(s, kindPart, part, writeNow); err != nil {
			return err
		}
	}
}

// reserve waits until there is credit for a whole part. There will be: a part is smaller than half a window, and that
// is given back when it was received.
func (s *stream) reserve(n int) error {
	for {
		s.mu.Lock()
		err := s.sendableLocked()
		enough := s.mu.credit >= n
		if err == nil && enough {
			s.mu.credit -= n
		}
		s.mu.Unlock()
		if err != nil || enough {
			return err
		}
		s.link.flush()
		<-s.writable
	}
}

// waitFor waits for space in the link's buffer.
func (s *stream) waitFor(room <-chan struct{}) error {
	select {
	case <-room:
	case <-s.writable:
	}
	return s.failure()
}

// failure returns the error for a message that can't be sent any more.
func (s *stream) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sendableLocked()
}

func (s *stream) sendableLocked() error {
	switch {
	case s.mu.err != nil:
		return s.mu.err
	case s.mu.over:
		return io.EOF
	case s.mu.closed:
		return &Error{Invalid, "sent after the end"}
	}
	return nil
}

// credited adds credit from the other side.
func (s *stream) credited(n int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.credit += n; s.mu.credit > s.link.window {
		return errors.New("more credit than was used")
	}
	notify(s.writable)
	return nil
}

// arrived stores a received part.
func (s *stream) arrived(last bool, body []byte) error {
	s.mu.Lock()
	if s.mu.over {
		s.mu.Unlock()
		return nil
	}
	s.mu.allowed -= len(body) + partCost
	if s.mu.allowed < 0 || s.mu.ended {
		s.mu.Unlock()
		return errors.New("a message without credit, or after the end")
	}
	if s.mu.message += len(body); s.mu.message > s.method.MaxMessage {
		s.mu.Unlock()
		s.tooLarge()
		return nil
	}
	word := uint32(len(body)) * 2
	if last {
		word++
		s.mu.message = 0
	}
	if need := len(s.mu.in) + 4 + len(body); need > cap(s.mu.in) && s.mu.head > len(s.mu.in)/2 {
		s.mu.in = s.mu.in[:copy(s.mu.in, s.mu.in[s.mu.head:])]
		s.mu.head = 0
	}
	if s.cancel != nil {
		s.mu.in = s.link.t.buffers.grow(s.mu.in, 4+len(body))
	}
	s.mu.in = append(binary.LittleEndian.AppendUint32(s.mu.in, word), body...)
	s.mu.Unlock()
	notify(s.readable)
	return nil
}

func (s *stream) tooLarge() {
	s.link.t.metrics.limits[limitMessage].Inc()
	err := errorf(Invalid, "a message of more than %d bytes, which is what %s takes", s.method.MaxMessage, s.method.Name)
	if s.cancel != nil {
		s.fail(err)
	} else {
		s.abort(err)
	}
}

// endArrived records that the caller sends no more messages.
func (s *stream) endArrived() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.ended {
		return errors.New("a second end")
	}
	s.mu.ended = true
	notify(s.readable)
	return nil
}

// statusArrived ends a stream on the calling side. Messages that have arrived can still be received.
func (s *stream) statusArrived(status *Error) {
	s.mu.Lock()
	if s.mu.over {
		s.mu.Unlock()
		return
	}
	s.mu.over, s.mu.ended, s.mu.status = true, true, status
	stop := s.mu.stop
	s.mu.Unlock()
	s.link.forget(s) // First, because the caller may open the next stream as soon as Recv has returned.
	s.settle(stop, status)
}

// canceled ends a stream on the serving side because the caller has cancelled it.
func (s *stream) canceled(why *Error) {
	s.mu.Lock()
	s.mu.gone = true
	s.mu.Unlock()
	if why == nil || why.Text == "" {
		why = errorf(max(Canceled, codeOf(why)), "the caller canceled the request")
	}
	s.fail(why)
}

// Recv implements Stream.
func (s *stream) Recv(dst []byte) ([]byte, error) { return s.recv(dst[:0], nil) }

// recv appends the next message to dst. With a pool, it takes larger buffers from there.
func (s *stream) recv(dst []byte, pool *buffers) ([]byte, error) {
	begun := false
	for {
		s.mu.Lock()
		for s.mu.head < len(s.mu.in) {
			var last bool
			if dst, last = s.partLocked(dst, pool); !last {
				begun = true
				continue
			}
			s.giveBack()
			return dst, nil
		}
		s.mu.in, s.mu.head = s.mu.in[:0], 0
		err := s.receivedLocked(begun)
		s.giveBack()
		if err != nil {
			return nil, err
		}
		s.link.flush()
		<-s.readable
	}
}

// partLocked appends the next part to dst.
func (s *stream) partLocked(dst []byte, pool *buffers) (_ []byte, last bool) {
	word := binary.LittleEndian.Uint32(s.mu.in[s.mu.head:])
	begin := s.mu.head + 4
	s.mu.head = begin + int(word/2)
	s.mu.owed += int(word/2) + partCost
	part := s.mu.in[begin:s.mu.head]
	if pool != nil {
		dst = pool.grow(dst, len(part))
	}
	if cap(dst) == 0 && begin == 4 && s.mu.head == len(s.mu.in) && len(part) > cap(s.mu.in)/2 {
		// The part fills the buffer, as in most small unary calls. Hand the buffer over instead of copying it.
		s.mu.in, s.mu.head = nil, 0
		return part, word%2 == 1
	}
	return append(dst, part...), word%2 == 1
}

// receivedLocked returns the error for Recv if there are no more messages, and nil if there may be.
func (s *stream) receivedLocked(begun bool) error {
	switch {
	case s.mu.err != nil:
		return s.mu.err
	case s.mu.status != nil:
		return s.mu.status
	case s.mu.ended && begun:
		return &Error{Internal, "the other end has ended within a message"}
	case s.mu.ended:
		return io.EOF
	case s.mu.over:
		return &Error{Canceled, "the handler has ended"}
	case s.cancel != nil && s.link.ending.Load():
		return errorf(Unavailable, "%s is shutting down", s.link.t.opts.Identity)
	}
	return nil
}

// giveBack unlocks the stream, and gives credit back if half a window was received.
func (s *stream) giveBack() {
	n := 0
	if s.mu.owed >= int(windows[s.link.class])/2 && !s.mu.ended && !s.mu.over {
		n = s.mu.owed
		s.mu.allowed += n
		s.mu.owed = 0
	}
	s.mu.Unlock()
	if n > 0 {
		s.link.credit(s, n)
	}
}
