package gossip

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/barograph-db/barograph/storage/base/backoff"
)

// dialTimeout is the time limit for a connection. A living host answers sooner, and joining waits for the slowest
// address.
const dialTimeout = 2 * time.Second

// transport carries memberlist's packets and streams over a Network. Unlike memberlist's own transport it works with
// any Network, counts the traffic, extends the timeouts of the streams that it dials, and closes all streams at shutdown.
type transport struct {
	network   Network
	metrics   *metrics
	extension *extension
	self      netip.AddrPort
	listener  net.Listener
	packets   net.PacketConn

	ctx      context.Context // Done after Shutdown.
	cancel   context.CancelFunc
	packetCh chan *memberlist.Packet
	streamCh chan net.Conn
	readers  sync.WaitGroup

	mu struct {
		sync.Mutex
		streams map[*stream]struct{}
		joining map[string]bool // whether each address that is being joined has answered
	}
}

// stream is a connection whose traffic is counted, and which Shutdown closes.
type stream struct {
	net.Conn
	t *transport
	// dialled is the address that this node has dialled, if it has. isAnswered is set once a byte has arrived.
	dialled    string
	isAnswered atomic.Bool
}

func newTransport(ctx context.Context, o *Options, m *metrics, e *extension) (*transport, error) {
	t := &transport{
		network: o.Network, metrics: m, extension: e,
		packetCh: make(chan *memberlist.Packet), streamCh: make(chan net.Conn),
	}
	t.mu.streams = map[*stream]struct{}{}
	t.mu.joining = map[string]bool{}
	var err error
	if t.listener, t.packets, err = listenBoth(ctx, o.Network, o.Listen); err != nil {
		return nil, err
	}
	if t.self, err = o.advertised(ctx, t.listener.Addr()); err != nil {
		t.listener.Close()
		_ = t.packets.Close() // Nothing was sent yet.
		return nil, err
	}
	// This context ends with Shutdown and not with ctx, so that a node can still announce that it leaves after its
	// context is done.
	t.ctx, t.cancel = context.WithCancel(context.WithoutCancel(ctx))
	t.readers.Go(t.accept)
	t.readers.Go(t.receive)
	return t, nil
}

// accept passes new streams to memberlist until Shutdown.
func (t *transport) accept() {
	for t.ctx.Err() == nil {
		c, err := t.listener.Accept()
		if err != nil {
			t.pause()
			continue
		}
		select {
		case t.streamCh <- t.track(c, ""):
		case <-t.ctx.Done():
			c.Close()
		}
	}
}

// receive passes packets to memberlist until Shutdown.
func (t *transport) receive() {
	buf := make([]byte, 64<<10)
	for t.ctx.Err() == nil {
		n, from, err := t.packets.ReadFrom(buf)
		if err != nil {
			t.pause()
			continue
		}
		t.metrics.packets.in(n)
		if n == 0 {
			continue
		}
		p := &memberlist.Packet{Buf: append([]byte(nil), buf[:n]...), From: from, Timestamp: time.Now()}
		select {
		case t.packetCh <- p:
		case <-t.ctx.Done():
		}
	}
}

// pause waits after an error, so that a permanent one, such as too many open files, does not use all the CPU.
func (t *transport) pause() {
	backoff.Sleep(t.ctx, 50*time.Millisecond)
}

// track returns a stream for a connection. After Shutdown it closes the connection.
func (t *transport) track(c net.Conn, dialled string) net.Conn {
	s := &stream{Conn: c, t: t, dialled: dialled}
	t.metrics.streams.Inc()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		c.Close()
	}
	t.mu.streams[s] = struct{}{}
	return s
}

// isAnswering reports whether this node is just handling an answer from one of the addresses. memberlist does not say from where a
// state has come, but merges it right after it has closed the stream.
func (t *transport) isAnswering(addrs []netip.AddrPort) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(addrs, func(a netip.AddrPort) bool { return t.mu.joining[a.String()] })
}

// joining calls join, during which an answer from the address counts for isAnswering.
func (t *transport) joining(addr string, join func() error) error {
	t.mu.Lock()
	t.mu.joining[addr] = false
	t.mu.Unlock()
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.mu.joining, addr)
	}()
	return join()
}

func (s *stream) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	s.t.metrics.streamBytes.in(n)
	if n > 0 {
		s.isAnswered.Store(true)
	}
	return n, err
}

func (s *stream) Write(p []byte) (int, error) {
	n, err := s.Conn.Write(p)
	s.t.metrics.streamBytes.out(n)
	return n, err
}

func (s *stream) Close() error {
	s.t.mu.Lock()
	delete(s.t.mu.streams, s)
	if _, ok := s.t.mu.joining[s.dialled]; ok && s.isAnswered.Load() {
		s.t.mu.joining[s.dialled] = true
	}
	s.t.mu.Unlock()
	return s.Conn.Close()
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.self.Addr().AsSlice(), int(t.self.Port()), nil
}

// WriteTo implements memberlist.Transport.
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return time.Time{}, err
	}
	t.metrics.packets.out(len(b))
	_, err = t.packets.WriteTo(b, net.UDPAddrFromAddrPort(to))
	return time.Now(), err
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (t *transport) WriteToAddress(b []byte, addr memberlist.Address) (time.Time, error) {
	return t.WriteTo(b, addr.Addr)
}

// DialTimeout implements memberlist.Transport.
func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	begin := time.Now()
	extra := t.extension.at(begin)
	ctx, cancel := context.WithTimeout(t.ctx, min(max(timeout, 0), dialTimeout)+extra)
	defer cancel()
	c, err := t.network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	late := max(-timeout, 0) // If this node was delayed, the probe's time may have been over before the dial.
	return &dialled{Conn: t.track(c, addr), extension: t.extension, extra: late + extra, begin: begin}, nil
}

// dialled is a stream that this node has dialled. memberlist uses it from one goroutine.
type dialled struct {
	net.Conn
	extension *extension
	extra     time.Duration // added to deadlines
	begin     time.Time     // of the dial; zero once the other node has answered
}

func (d *dialled) SetDeadline(t time.Time) error {
	if !t.IsZero() {
		t = t.Add(d.extra)
	}
	return d.Conn.SetDeadline(t)
}

func (d *dialled) Read(p []byte) (int, error) {
	n, err := d.Conn.Read(p)
	if n > 0 && !d.begin.IsZero() {
		d.extension.answered(time.Now(), time.Since(d.begin))
		d.begin = time.Time{}
	}
	return n, err
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *transport) DialAddressTimeout(addr memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(addr.Addr, timeout)
}

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packetCh }

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streamCh }

// Shutdown implements memberlist.Transport. It closes all streams, and returns when nothing is passed to memberlist any
// more.
func (t *transport) Shutdown() error {
	t.mu.Lock()
	t.cancel()
	for s := range t.mu.streams {
		s.Conn.Close()
	}
	t.mu.Unlock()
	t.listener.Close()
	_ = t.packets.Close() // An error would not affect packets that were sent.
	t.readers.Wait()
	return nil
}
