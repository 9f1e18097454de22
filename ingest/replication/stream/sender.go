package stream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/frame"
)

const (
	// watchEvery is the interval of checks for timeouts.
	watchEvery = time.Second
	// lived is how long a stream must have lasted for the next one to be opened without delay.
	lived = time.Second
	// minBackoff and maxBackoff limit the time between attempts.
	minBackoff, maxBackoff = 50 * time.Millisecond, 3 * time.Second
	// birth is how long a sender may take to open its first stream before the peer counts as down. A node that has just
	// started learns of the others one by one, and accepts writes as soon as it is in the placement. Meanwhile it tries
	// every birthPause.
	birth, birthPause = 10 * time.Second, 50 * time.Millisecond
	// parting is how long a sender that ends waits for the peer's remaining answers.
	parting = 500 * time.Millisecond
)

// Senders creates the senders of a node, which share options and metrics.
type Senders struct {
	opts    Options
	metrics *senderMetrics
}

// NewSenders returns a Senders.
func NewSenders(opts Options) (*Senders, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	return &Senders{opts: opts, metrics: newSenderMetrics(opts.Registerer)}, nil
}

// New returns the sender for a node, of which there may be one at a time; peer is the node's name. Call Run afterwards;
// earlier frames wait for the first stream.
func (s *Senders) New(node placement.NodeID, peer string, open Open) *Sender {
	m := s.metrics.peer(peer)
	return &Sender{opts: &s.opts, node: node, peer: peer, open: open, metrics: m, queue: newQueue(&s.opts, m)}
}

// Sender sends frames to one peer. It is safe for concurrent use; call Run once.
type Sender struct {
	opts    *Options
	node    placement.NodeID
	peer    string
	open    Open
	metrics *peerMetrics
	queue   *queue
}

// Send sends f, which has the sender's references, and calls done when the peer has answered or is unavailable. f may be
// reused when Send returns. If it returns an error, f was rejected and done is not called. f.Hint may be set only if
// the peer supports protocol version 7.
func (s *Sender) Send(f *frame.Frame, done Done) error {
	parts := cut(f)
	bytes := size(f)
	if err := s.queue.admit(len(parts), bytes); err != nil { // Avoids the copy.
		return err
	}
	c := &call{done: done, left: len(parts)}
	list := make([]*item, len(parts))
	bytes = 0
	for i, p := range parts {
		list[i] = newItem(f, p, len(parts) == 1)
		list[i].call = c
		bytes += list[i].size
	}
	if err := s.queue.put(list, bytes); err != nil {
		for _, it := range list {
			it.recycle()
		}
		return err
	}
	return nil
}

// Down reports whether frames are rejected because the peer can't be reached.
func (s *Sender) Down() bool { return s.queue.isDown() }

// Slow reports whether a frame has been unanswered for a second plus the allowance.
func (s *Sender) Slow(allowance time.Duration) bool { return s.queue.age() > slowAfter+allowance }

// Skip counts a frame that is not sent because the peer is slow, and returns ErrSlow.
func (s *Sender) Skip() error {
	s.metrics.frames[result(ErrSlow)].Inc()
	return ErrSlow
}

// Run keeps a stream to the peer open until ctx ends. Then all pending frames fail.
func (s *Sender) Run(ctx context.Context) error {
	defer s.metrics.forget()
	defer s.queue.stop(ended, ErrClosed)
	born, known := time.Now(), false
	for attempt := 0; ctx.Err() == nil; {
		begin := time.Now()
		young := !known && begin.Sub(born) < birth
		if attempt == 0 || young {
			s.queue.setState(opening)
		}
		opened, err := s.stream(ctx, attempt)
		s.metrics.up.Set(0)
		known = known || opened
		if ctx.Err() != nil {
			break
		}
		young = !known && time.Since(born) < birth
		switch {
		case opened:
			s.opts.Logger.Warn("Lost the write stream to a peer; reconnecting", "peer", s.peer, "err", err)
		case !young && s.queue.isOpening():
			s.opts.Logger.Warn("Could not open a write stream to a peer; retrying", "peer", s.peer, "err", err)
		}
		if attempt++; opened && time.Since(begin) >= lived {
			attempt = 0
			continue
		}
		pause := birthPause
		if !young {
			s.queue.stop(down, ErrDown)
			pause = backoff.Policy{Initial: minBackoff, Max: maxBackoff, Jitter: 0.5}.Delay(attempt)
		}
		if !backoff.Sleep(ctx, pause) {
			break
		}
	}
	return nil
}

// stream opens a stream and serves it until it breaks or ctx ends.
func (s *Sender) stream(ctx context.Context, attempt int) (opened bool, err error) {
	// The stream outlives ctx until it is closed regularly.
	streamCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	early := context.AfterFunc(ctx, cancel)
	late := time.AfterFunc(s.opts.OpenTimeout, cancel)
	conn, refs, err := s.greet(streamCtx)
	if !early() || !late.Stop() {
		err = errors.Join(context.Cause(ctx), err, errors.New("opening the stream timed out"))
	}
	if err != nil {
		s.metrics.unopened.Inc()
		if conn != nil {
			conn.Close()
		}
		return false, err
	}
	s.metrics.opened.Inc()
	s.metrics.up.Set(1)
	if attempt > 0 {
		s.opts.Logger.Info("Opened the write stream to a peer", "peer", s.peer)
	}
	s.queue.setState(up)
	l := s.opts.Beats.join(s.node, s.queue.idle)
	defer l.leave()
	return true, newOutgoing(s, conn, l, refs).run(ctx)
}

// greet opens a stream and gets the peer's limit for references.
func (s *Sender) greet(ctx context.Context) (conn OutConn, refs uint32, err error) {
	if conn, err = s.open(ctx); err != nil {
		return nil, 0, fmt.Errorf("open stream: %w", err)
	}
	defer context.AfterFunc(ctx, conn.Close)()
	if err = conn.Send(appendHello(nil)); err != nil {
		return conn, 0, fmt.Errorf("send hello: %w", err)
	}
	msg, err := conn.Recv(nil)
	if err != nil {
		return conn, 0, fmt.Errorf("wait for welcome: %w", err)
	}
	if refs, err = readWelcome(msg); err != nil {
		return conn, 0, fmt.Errorf("read welcome: %w", err)
	}
	return conn, min(refs, uint32(s.opts.MaxRefs)), nil
}

// run serves the stream with one goroutine for writing, one for reading, and one for timeouts.
func (o *outgoing) run(ctx context.Context) error {
	g, gctx := errgroup.WithContext(context.WithoutCancel(ctx))
	g.Go(func() error { return o.write(ctx, gctx) })
	g.Go(o.read)
	g.Go(func() error { return o.watch(ctx, gctx) })
	g.Go(func() error { // When one ends, it stops the others.
		<-gctx.Done()
		o.conn.Close()
		return nil
	})
	return g.Wait()
}

// read reads the peer's answers.
func (o *outgoing) read() error {
	var msg []byte
	var acks []ack
	for {
		var err error
		if msg, err = o.conn.Recv(msg); err != nil {
			if errors.Is(err, io.EOF) {
				err = errors.New("peer closed the stream")
			}
			return fmt.Errorf("receive: %w", err)
		}
		if isBeat(msg) {
			w, asked, err := readBeat(msg, kindAnswer)
			if err == nil {
				err = o.line.hearAnswer(w, asked)
			}
			if err != nil {
				return err
			}
			continue
		}
		if acks, err = readAcks(acks[:0], msg); err != nil {
			return err
		}
		if err = o.queue.acked(o, acks); err != nil {
			return err
		}
		clear(acks)
	}
}

// watch fails frames that time out. Detecting a dead peer is left to the connection.
func (o *outgoing) watch(ctx, gctx context.Context) error {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		select {
		case <-gctx.Done():
			return nil
		case <-ctx.Done():
			backoff.Sleep(gctx, parting)
			return ctx.Err()
		case now := <-tick.C:
			o.queue.expire(now)
		}
	}
}
