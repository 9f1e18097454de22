package consensus

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// layer connects Raft with other nodes. Raft gets their IDs in place of addresses, so it does not notice when an
// address changes.
type layer struct {
	net.Listener
	self  raft.ServerID
	dial  func(context.Context, raft.ServerID) (net.Conn, error)
	limit int64 // maximum size of a message; see conn

	bootstrapID func() (bootstrapID, error) // returns the founding of this node
	meet        func(bootstrapID) error     // checks the founding of another node
	halted      func() bool                 // reports whether only handshakes are allowed
	abstains    func() bool                 // reports whether this node must not vote

	ctx    context.Context // done when dials must stop
	cancel context.CancelFunc
	served sync.WaitGroup // accepted connections that Raft has not closed, and the goroutine of the inbox
	mu     struct {
		sync.Mutex
		stopped bool
		silence silence
		conns   map[*conn]struct{}
	}
}

// idAddr is the ID of a server, used as its address.
type idAddr string

func (idAddr) Network() string  { return "barograph" }
func (a idAddr) String() string { return string(a) }

func newLayer(o *Options, dial func(context.Context, raft.ServerID) (net.Conn, error)) *layer {
	l := &layer{
		Listener: o.Listener,
		self:     serverID(o.ID),
		dial:     dial,
		halted:   func() bool { return false },
		limit:    int64(o.MaxSnapshotBytes) + 3*maxAppendEntries*int64(o.MaxCommandBytes+1024),
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.mu.conns = map[*conn]struct{}{}
	return l
}

// ServerAddr implements raft.ServerAddressProvider.
func (l *layer) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	return raft.ServerAddress(id), nil
}

// Addr implements net.Listener.
func (l *layer) Addr() net.Addr { return idAddr(l.self) }

// Accept implements net.Listener.
func (l *layer) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if c, err := l.track(c, true); !errors.Is(err, errSilent) {
			return c, err
		}
	}
}

var errSilent = errors.New("the Raft log of this node makes no progress")

// Dial implements raft.StreamLayer.
func (l *layer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(l.ctx, timeout)
	defer cancel()
	c, err := l.dial(ctx, raft.ServerID(to))
	if err != nil {
		return nil, err
	}
	late := context.AfterFunc(ctx, func() { _ = c.Close() })
	if err := l.greet(c, true); err != nil || !late() {
		return nil, errors.Join(fmt.Errorf("handshake with %s: %w", to, cmp.Or(err, context.Cause(ctx))), c.Close())
	}
	return l.track(c, false)
}

func (l *layer) track(c net.Conn, served bool) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.stopped {
		return nil, errors.Join(net.ErrClosed, c.Close())
	}
	if !served && l.halted() {
		return nil, errors.Join(errHalted, c.Close())
	}
	if l.mu.silence.silent() {
		return nil, errors.Join(errSilent, c.Close())
	}
	tracked := &conn{Conn: c, layer: l, served: served, known: !served, heard: hearer{from: bufio.NewReader(c)}}
	l.mu.conns[tracked] = struct{}{}
	if served {
		l.served.Add(1)
	}
	return tracked, nil
}

// stop closes all connections and rejects new ones, so that no call waits for an answer.
func (l *layer) stop() {
	l.cancel()
	_ = l.Listener.Close()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.stopped = true
	l.breakLocked()
}

func (l *layer) breakLocked() {
	for c := range l.mu.conns {
		_ = c.Conn.Close()
	}
}

// conn limits the bytes that it reads between two writes, that is the size of a request or an answer. hashicorp/raft
// itself has no limit.
type conn struct {
	net.Conn
	layer  *layer
	served bool
	known  bool // The handshake is done. No lock is needed, since Raft first reads, in one goroutine.
	once   sync.Once
	in     atomic.Int64
	heard  hearer
	said   lately
	out    []byte
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	if !c.known {
		if err := c.layer.greet(c.Conn, false); err != nil {
			return 0, err
		}
		if c.layer.halted() {
			return 0, io.EOF // Raft would log any other error, for each attempt of each node.
		}
		c.known = true
	}
	n, err := c.heard.Read(p)
	if c.in.Add(int64(n)) > c.layer.limit {
		return 0, fmt.Errorf("message from another node: %w: more than %d bytes", ErrTooLarge, c.layer.limit)
	}
	return n, err
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	c.in.Store(0)
	c.out = c.said.appendMessage(c.out[:0], p)
	if _, err := c.Conn.Write(c.out); err != nil {
		return 0, err
	}
	if cap(c.out) > maxRemember {
		c.out = nil
	}
	return len(p), nil
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.once.Do(func() {
		c.layer.mu.Lock()
		delete(c.layer.mu.conns, c)
		c.layer.mu.Unlock()
		if c.served {
			c.layer.served.Done()
		}
	})
	return c.Conn.Close()
}

// transport sends Raft's requests to other nodes, and receives theirs.
type transport struct {
	*raft.NetworkTransport
	pause     time.Duration // wait before each heartbeat
	ended     <-chan struct{}
	responses *responseNotifier
	inbox     *inbox
}

// responseNotifier wakes heartbeats when their server has answered another request.
type responseNotifier struct {
	mu struct {
		sync.Mutex
		next map[raft.ServerID]chan struct{} // closed by the next answer
	}
}

func (a *responseNotifier) next(id raft.ServerID) <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.mu.next[id] == nil {
		a.mu.next[id] = make(chan struct{})
	}
	return a.mu.next[id]
}

func (a *responseNotifier) notify(id raft.ServerID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if c := a.mu.next[id]; c != nil {
		close(c)
		delete(a.mu.next, id)
	}
}

func (l *layer) transport(c *raft.Config, term func() (uint64, error)) transport {
	answers := &responseNotifier{}
	answers.mu.next = map[raft.ServerID]chan struct{}{}
	network := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		ServerAddressProvider: l,
		Logger:                c.Logger,
		Stream:                l,
		MaxPool:               maxIdleConns,
		// 1 disables pipelines. A sender would block forever if the reader of its pipeline has ended, and Raft could
		// not shut down. With a round trip of 1 ms, there are 1,000 proposals a second one after the other, and 8,000
		// with 16 at once; with pipelines it would be 1,000 and 13,000.
		MaxRPCsInFlight: 1,
		Timeout:         ioTimeout,
	})
	in := &inbox{requests: make(chan raft.RPC), ended: l.ctx.Done(), term: term, abstains: l.abstains, patience: c.HeartbeatTimeout / 50}
	network.SetHeartbeatHandler(in.heartbeat)
	l.served.Go(func() { in.forward(network.Consumer()) })
	return transport{NetworkTransport: network, pause: c.HeartbeatTimeout * 4 / 10, ended: l.ctx.Done(), responses: answers, inbox: in}
}

// Consumer implements raft.Transport.
func (t transport) Consumer() <-chan raft.RPC { return t.inbox.requests }

// SetHeartbeatHandler implements raft.Transport. Raft's handler is not used: see inbox.
func (transport) SetHeartbeatHandler(func(raft.RPC)) {}

// AppendEntries implements raft.Transport. A heartbeat has no entries, and only asks whether the other node still
// follows. All other requests ask that too, such as the frequent ones about the last commit. So a heartbeat first
// waits, and if the other node answers another request meanwhile, it is not sent. It is sent if there is no other
// request, for instance because the log waits for a disk: six tenths of HeartbeatTimeout after the last answer at the
// latest, including Raft's own wait.
func (t transport) AppendEntries(id raft.ServerID, at raft.ServerAddress, ask *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) error {
	heartbeat := ask.PrevLogEntry == 0 && ask.LeaderCommitIndex == 0 && len(ask.Entries) == 0
	if heartbeat {
		select {
		case <-t.responses.next(id):
			*answer = *accepted(ask)
			return nil
		case <-time.After(t.pause):
		case <-t.ended:
		}
	}
	err := t.NetworkTransport.AppendEntries(id, at, ask, answer)
	if !heartbeat && err == nil && answer.Success { // Only then has the other node accepted it as its leader's.
		t.responses.notify(id)
	}
	return err
}

// accepted returns the answer to a heartbeat that changes nothing. It shares no memory with the request: Raft uses both again,
// and decodes the next answer in place.
func accepted(ask *raft.AppendEntriesRequest) *raft.AppendEntriesResponse {
	return &raft.AppendEntriesResponse{ProtocolVersion: ask.ProtocolVersion, Term: ask.Term, Success: true}
}

// By default, a Raft server rejects a candidate that is not a voter in its own configuration. But it may not know of
// the candidate's promotion yet. If the leader dies at that moment, there may never be a new one: the promoted node
// gets no vote, and the other one has the older log. So only the logs may decide.

// RequestVote implements raft.Transport. It leaves out the candidate's ID, so that the other node can't check whether
// it is a voter.
func (t transport) RequestVote(id raft.ServerID, at raft.ServerAddress, ask *raft.RequestVoteRequest, answer *raft.RequestVoteResponse) error {
	anonymous := *ask
	anonymous.ID = nil
	return t.skipStaleConns(func() error { return t.NetworkTransport.RequestVote(id, at, &anonymous, answer) })
}

// RequestPreVote implements raft.WithPreVote. Here the ID of a voter is required. If the other node rejects this node's
// ID, RequestPreVote asks again with the other node's own ID.
func (t transport) RequestPreVote(id raft.ServerID, at raft.ServerAddress, ask *raft.RequestPreVoteRequest, answer *raft.RequestPreVoteResponse) error {
	err := t.skipStaleConns(func() error { return t.NetworkTransport.RequestPreVote(id, at, ask, answer) })
	if err != nil || answer.Granted || answer.Term > ask.Term {
		return err
	}
	again := *ask
	again.ID = []byte(id)
	return t.NetworkTransport.RequestPreVote(id, at, &again, answer)
}

// maxIdleConns is how many connections to each node Raft keeps for its next requests.
const maxIdleConns = 2

// skipStaleConns repeats a request that fails quickly, until it has been tried on a new connection. A follower sends nothing
// between elections, so its idle connections may lead to a process that has ended. Raft would count that as a refusal, and wait
// for the next election. Asking for a vote twice is harmless.
func (t transport) skipStaleConns(request func() error) error {
	began := time.Now()
	err := request()
	for range maxIdleConns {
		if err == nil || time.Since(began) > t.pause {
			break
		}
		err = request()
	}
	return err
}
