package rpc

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/bits"
	"sync"
	"sync/atomic"
	"time"
)

// side says whether this node has dialled or accepted a connection.
type side int

const (
	dialling side = iota
	accepting
)

var sideNames = [2]string{"dial", "accept"}

// loss is the reason why a connection was lost.
type loss int

const (
	notLost loss = iota
	lostSilent
	lostStalled
	lostBroken
	lostProtocol
	numLosses
)

var lossNames = [numLosses]string{"", "silent", "stalled", "broken", "protocol"}

// link is this node's end of a connection with streams.
type link struct {
	t      *Transport
	conn   *conn
	side   side
	class  Class
	peer   Identity
	window int // initial credit of a stream, set by the peer

	done   chan struct{}  // closed when the link has ended
	dead   atomic.Bool    // the same as done, without a channel
	ending atomic.Bool    // this node is shutting down, and only answers requests that have arrived
	wg     sync.WaitGroup // the writer, the keeper and the handlers

	mu struct {
		sync.Mutex
		streams map[uint64]*stream
		last    uint64 // number of the latest stream
		retired bool   // accepts no new streams, and ends after the last one
		err     *Error // why the link has ended
	}
	out outbound
}

var errRetired = &Error{Unavailable, "the connection has ended"}

func (t *Transport) newLink(c *conn, s side, class Class, peer Identity, window uint32) *link {
	l := &link{t: t, conn: c, side: s, class: class, peer: peer, window: int(window), done: make(chan struct{})}
	l.mu.streams = map[uint64]*stream{}
	l.out.init()
	return l
}

// run serves the link, and returns when it and all its goroutines have ended.
func (l *link) run() {
	gauge := l.t.metrics.links[l.side][l.class]
	gauge.Inc()
	defer gauge.Dec()
	l.wg.Go(l.writer)
	l.wg.Go(l.keep)
	l.broke(l.read())
	l.wg.Wait()
}

// broke ends the link after its connection has ended. That is only an error if the link was in use.
func (l *link) broke(err error) {
	switch {
	case l.out.overflown():
		l.fail(lostStalled, errorf(Unavailable, "%s: more than %d bytes are queued for it", l.peer, outMost))
	case l.ending.Load() || l.atRest():
		if l.side == dialling && !l.ending.Load() { // The peer may have closed it because it hears nothing from this node.
			l.t.noteFailed(l.peer.Node)
		}
		l.fail(notLost, errRetired)
	default:
		l.fail(lostBroken, errorf(Unavailable, "%s: connection lost: %v", l.peer, err))
	}
}

// fail ends the link and all its streams. Only the first call has an effect.
func (l *link) fail(why loss, err *Error) {
	l.mu.Lock()
	if l.mu.err != nil {
		l.mu.Unlock()
		return
	}
	l.mu.err = err
	streams := l.mu.streams
	l.mu.streams = nil
	l.mu.Unlock()
	if why != notLost {
		l.t.metrics.lost[why].Inc()
		l.t.noteFailed(l.peer.Node)
		l.t.opts.Logger.Warn("Lost the connection to a node", "peer", l.peer.String(), "class", l.class.String(), "streams", len(streams), "err", err.Text)
	}
	l.dead.Store(true)
	close(l.done)
	_ = l.conn.Close()
	for _, s := range streams {
		s.fail(err)
	}
}

// violated ends the link because the peer has violated the protocol.
func (l *link) violated(err error) error {
	l.fail(lostProtocol, errorf(Unavailable, "%s violates the protocol: %v", l.peer, err))
	return err
}

// retire accepts no more new streams. The link ends with its last stream, or at once if there is none.
func (l *link) retire() {
	l.mu.Lock()
	l.mu.retired = true
	over := len(l.mu.streams) == 0
	l.mu.Unlock()
	if over {
		l.fail(notLost, errRetired)
	}
}

// spent reports whether the link accepts no new streams.
func (l *link) spent() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.retired || l.mu.err != nil
}

func (l *link) atRest() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.mu.streams) == 0
}

// end tells the other node to open no more streams, and ends idle ones.
func (l *link) end() {
	l.ending.Store(true)
	l.mu.Lock()
	for _, s := range l.mu.streams {
		notify(s.readable)
	}
	l.mu.Unlock()
	l.push(kindBye, 0, nil, writeLater)
}

// open opens a stream. The open frame is sent together with the first message.
func (l *link) open(ctx context.Context, m *method) (*stream, error) {
	deadline, bounded := ctx.Deadline()
	if ctx.Err() != nil {
		return nil, contextError(ctx)
	}
	s := newStream(l, m)
	s.ctx = ctx
	l.mu.Lock()
	var err *Error
	switch {
	case l.mu.err != nil || l.mu.retired:
		err = errRetired
	case len(l.mu.streams) >= l.t.opts.MaxStreams:
		l.t.metrics.limits[limitStreams].Inc()
		err = errorf(Exhausted, "%d streams are open to %s", len(l.mu.streams), l.peer)
	}
	if err != nil {
		l.mu.Unlock()
		return nil, err
	}
	l.mu.last++
	s.id = l.mu.last
	l.mu.streams[s.id] = s
	// The lock ensures that open frames are sent in the order of their numbers. push only appends to the buffer here.
	l.push(kindOpen, s.id, appendOpen(nil, time.Until(deadline), bounded, m.Name), writeWithNext)
	l.mu.Unlock()
	s.callUnder()
	return s, nil
}

// forget removes a stream from the link.
func (l *link) forget(s *stream) {
	l.mu.Lock()
	delete(l.mu.streams, s.id)
	over := l.mu.retired && len(l.mu.streams) == 0
	l.mu.Unlock()
	if over {
		l.fail(notLost, errRetired)
	}
}

// find returns the stream with this number, or nil if it has ended. A number that was never used violates the protocol.
func (l *link) find(id uint64) (*stream, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if id == 0 || id > l.mu.last {
		return nil, fmt.Errorf("stream %d, where the last is %d", id, l.mu.last)
	}
	return l.mu.streams[id], nil
}

// read reads frames until the connection ends. It never waits for anything else.
func (l *link) read() error {
	from := bufio.NewReaderSize(l.conn, 32<<10)
	var head [headerLen]byte
	var body []byte
	for {
		if _, err := io.ReadFull(from, head[:]); err != nil {
			return err
		}
		h, err := decodeHeader(&head)
		if err != nil {
			return l.violated(err)
		}
		if uint32(cap(body)) < h.length {
			body = make([]byte, max(512, 1<<bits.Len32(h.length)))
		}
		body = body[:h.length]
		if _, err := io.ReadFull(from, body); err != nil {
			return fmt.Errorf("within a frame: %w", io.ErrUnexpectedEOF)
		}
		if checksum(head[:sumAt], body) != h.sum {
			return l.violated(errDamaged)
		}
		if err := l.take(h, body); err != nil {
			return l.violated(err)
		}
	}
}

// take processes a frame.
func (l *link) take(h header, body []byte) error {
	switch h.kind {
	case kindPing:
		l.push(kindPong, 0, nil, writeLater)
		return nil
	case kindPong:
		return nil
	case kindPart, kindLast, kindCredit:
	case kindOpen:
		if l.side == accepting {
			return l.accept(h.stream, body)
		}
		return errFrame
	case kindBye:
		if l.side == dialling {
			l.retire()
			return nil
		}
		return errFrame
	default:
		if (h.kind == kindStatus) != (l.side == dialling) {
			return errFrame
		}
	}
	s, err := l.find(h.stream)
	if err != nil || s == nil {
		return err // Frames for a stream that has ended are ignored.
	}
	switch h.kind {
	case kindPart, kindLast:
		return s.arrived(h.kind == kindLast, body)
	case kindEnd:
		return s.endArrived()
	case kindCredit:
		n, err := decodeCredit(body)
		if err != nil {
			return err
		}
		return s.credited(n)
	case kindStatus:
		status, err := decodeStatus(body)
		if err != nil {
			return err
		}
		s.statusArrived(status)
	case kindCancel:
		reason, err := decodeStatus(body)
		if err != nil {
			return err
		}
		s.canceled(reason)
	}
	return nil
}

// accept starts the handler of a request, or rejects it.
func (l *link) accept(id uint64, body []byte) error {
	left, bounded, name, err := decodeOpen(body)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if id <= l.mu.last {
		return fmt.Errorf("stream %d again, where the last is %d", id, l.mu.last)
	}
	l.mu.last = id
	if l.mu.err != nil {
		return nil
	}
	m, refused := l.admit(string(name), len(l.mu.streams))
	if refused != nil {
		l.push(kindStatus, id, appendStatus(nil, refused), writeLater)
		return nil
	}
	s := newStream(l, m)
	s.id = id
	s.serveUnder(left, bounded)
	l.mu.streams[id] = s
	l.wg.Go(func() { l.serve(s) })
	return nil
}

// admit returns the method of a request and counts the request, unless a limit is reached. serve uncounts it.
func (l *link) admit(name string, streams int) (*method, *Error) {
	m := l.t.methods[name]
	switch {
	case l.ending.Load():
		return nil, errorf(Unavailable, "%s is shutting down", l.t.opts.Identity)
	case m == nil:
		return nil, errorf(NotFound, "%s has no method %q", l.t.opts.Identity, name)
	case m.Class != l.class:
		return nil, errorf(Invalid, "%s is %s, and not %s", name, m.Class, l.class)
	case streams >= l.t.opts.MaxStreams:
		l.t.metrics.limits[limitStreams].Inc()
		return nil, errorf(Exhausted, "%d requests of one connection are in progress", streams)
	case l.t.running.Add(1) > int64(l.t.opts.MaxRequests):
		l.t.running.Add(-1)
		l.t.metrics.limits[limitRequests].Inc()
		return nil, errorf(Exhausted, "%d requests are in progress", l.t.opts.MaxRequests)
	}
	l.t.metrics.running.Inc()
	return m, nil
}

// serve runs the handler of a request and sends its status.
func (l *link) serve(s *stream) {
	var status *Error
	if err := l.t.call(s.method, l.peer, s); err != nil {
		status = asError(err)
	}
	told := s.finish()
	l.t.running.Add(-1)
	l.t.metrics.running.Dec()
	l.t.metrics.ended(accepting, s.method.Name, codeOf(status))
	l.forget(s) // First, because the caller may open the next stream as soon as it has the status.
	if told {
		l.push(kindStatus, s.id, appendStatus(nil, status), writeNow)
	}
}

// keep sends a ping to a silent peer. It ends the link if the peer sends nothing or reads nothing for too long, or if
// the link was idle.
func (l *link) keep() {
	period := max(l.t.opts.KeepAlive/(missed+1), time.Millisecond)
	// All links look at the same moments, so that an idle node wakes up once for all of them.
	first := true
	ticker := time.NewTicker(period - time.Duration(time.Now().UnixNano())%period)
	defer ticker.Stop()
	var rounds, previous uint64
	var silent silence
	var stalled, lingering int
	var idle time.Duration
	for {
		select {
		case <-ticker.C:
			if first {
				first = false
				ticker.Reset(period)
			}
		case <-l.done:
			return
		}
		l.mu.Lock()
		streams, last := len(l.mu.streams), l.mu.last
		l.mu.Unlock()
		silent.observe(l.conn.reads.Load(), last, streams > 0)
		writing, n := l.out.progress()
		if n != rounds || !writing {
			rounds, stalled = n, 0
		} else {
			stalled++
		}

		// Most calls begin and end between two ticks, and only the number of the latest stream shows them.
		idle += period
		if streams > 0 || last != previous {
			idle = 0
		}
		previous = last

		// After a bye, the peer closes the link once it has all responses. A frozen peer never does.
		lingering++
		if !l.ending.Load() || streams > 0 || writing || silent.periods == 0 {
			lingering = 0
		}

		var extra int // periods
		if max(silent.overdue, stalled) >= missed {
			extra = int(l.t.opts.Allowance() / period)
		}
		limit := l.t.opts.KeepAlive + time.Duration(extra)*period

		switch {
		case silent.overdue >= missed+extra:
			l.fail(lostSilent, errorf(Unavailable, "%s: no heartbeat for %v", l.peer, limit))
		case stalled >= missed+extra:
			l.fail(lostStalled, errorf(Unavailable, "%s: it has read nothing for %v", l.peer, limit))
		case lingering >= lingerPeriods:
			l.fail(notLost, errRetired)
		case l.side == dialling && idle >= l.t.opts.Idle:
			l.retire()
		case silent.overdue >= asked:
			l.push(kindPing, 0, nil, writeLater)
		}
	}
}

// Numbers of keep-alive periods. The last frame may have arrived at the beginning of the first of the six periods of
// KeepAlive. A ping after two of them gets its answer in time.
const (
	asked, missed = 2, 5
	// unusedPeriods is how long a link without streams may be silent before a frame is expected: 20 s by default.
	unusedPeriods = 40
	// lingerPeriods is how long a node that shuts down keeps a link that is silent and has no streams: about 1 s by default.
	lingerPeriods = 2
)

// silence tracks for how long a link has been waiting for a frame. No request depends on a link without streams, and a
// node has many of those, so they only get a ping now and then, to find peers that have vanished.
type silence struct {
	reads, last uint64 // at the previous call
	periods     int    // since the last frame
	expecting   bool
	overdue     int // periods for which a frame has been expected
}

// observe is called once per period, with the number of reads so far, the number of the latest stream, and whether any
// stream is open.
func (s *silence) observe(reads, last uint64, inUse bool) {
	if reads != s.reads {
		*s = silence{reads: reads, last: last, expecting: inUse}
		return
	}
	if s.periods++; s.expecting {
		s.overdue++
	}
	// A stream that has come and gone since the last call got no answer either.
	s.expecting = s.expecting || inUse || last != s.last || s.periods >= unusedPeriods
}

// credit gives the peer credit for more bytes on a stream.
func (l *link) credit(s *stream, n int) {
	var body [4]byte
	binary.LittleEndian.PutUint32(body[:], uint32(n))
	l.push(kindCredit, s.id, body[:], writeNow)
}
