package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
)

// Transport has all connections of this node with others.
type Transport struct {
	opts    Options
	metrics *metrics
	speaks  Versions
	methods map[string]*method
	kinds   map[string]*rawListener

	pool     pool
	accepted connSet // all accepted connections
	raws     connSet // dialled raw connections
	links    linkSet // accepted links
	running  atomic.Int64
	serving  sync.WaitGroup // goroutines of accepted connections
	buffers  buffers

	failedPeers struct {
		sync.Mutex
		ids map[placement.NodeID]bool
	}

	listening chan struct{} // closed when addr is set, or Run has ended
	addr      net.Addr
	life      struct {
		sync.Mutex
		ran     bool
		ctx     context.Context // nil while dialling is not allowed
		dialled sync.WaitGroup
	}
}

var errNotRunning = &Error{Unavailable, "this node's transport is not running"}

// New returns a Transport. It does nothing before Run.
func New(opts Options) (*Transport, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	t := &Transport{
		opts: opts, metrics: newMetrics(opts.Registerer), speaks: Supported,
		methods: map[string]*method{}, kinds: map[string]*rawListener{},
		listening: make(chan struct{}),
	}
	t.failedPeers.ids = map[placement.NodeID]bool{}
	t.pool.t = t
	t.pool.mu.peers = map[placement.NodeID]*peerLinks{}
	return t, nil
}

// Handle registers the handler of a method. The calling node must register the method too.
func (t *Transport) Handle(m Method, h Handler) {
	t.checkName(m.Name, t.methods[m.Name] != nil)
	if m.Class >= numClasses || m.MaxMessage < 0 {
		panic(fmt.Sprintf("rpc: method %+v", m))
	}
	if m.MaxMessage == 0 {
		m.MaxMessage = 1 << 20
	}
	t.methods[m.Name] = &method{m, h}
}

// Names returns the names of all methods and of all kinds of raw connections, sorted. All must be registered before
// Run.
func (t *Transport) Names() (methods, raw []string) {
	return slices.Sorted(maps.Keys(t.methods)), slices.Sorted(maps.Keys(t.kinds))
}

// checkName panics if a name can't be registered, since that is a bug.
func (t *Transport) checkName(name string, taken bool) {
	t.life.Lock()
	defer t.life.Unlock()
	if name == "" || len(name) > maxMethod || taken || t.life.ran {
		panic(fmt.Sprintf("rpc: %q can't be registered", name))
	}
}

// Addr waits until the Transport listens, and returns its address. It returns an error if Run has ended before.
func (t *Transport) Addr(ctx context.Context) (net.Addr, error) {
	select {
	case <-t.listening:
		if t.addr == nil {
			return nil, errNotRunning
		}
		return t.addr, nil
	case <-ctx.Done():
		return nil, contextError(ctx)
	}
}

// Run accepts connections and serves requests until ctx is done. Then it finishes the requests that have arrived. It
// may only be called once.
func (t *Transport) Run(ctx context.Context) error {
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	t.life.Lock()
	if t.life.ran {
		t.life.Unlock()
		return errors.New("the RPC transport has already run")
	}
	t.life.ran, t.life.ctx = true, life
	t.life.Unlock()

	listener, err := t.opts.Network.Listen(ctx, t.opts.Listen)
	if err == nil {
		t.addr = listener.Addr()
		close(t.listening)
		err = t.accept(ctx, listener)
		t.endServing()
	} else {
		err = fmt.Errorf("listen for nodes: %w", err)
		close(t.listening)
	}

	t.life.Lock()
	t.life.ctx = nil
	t.life.Unlock()
	stop()
	t.raws.close()
	t.life.dialled.Wait()
	return err
}

// endServing waits for the requests that have arrived, up to Options.Grace.
func (t *Transport) endServing() {
	for _, l := range t.kinds {
		_ = l.Close()
		l.drop()
	}
	t.links.each((*link).end)
	ended := make(chan struct{})
	go func() {
		t.serving.Wait()
		close(ended)
	}()
	grace := time.NewTimer(t.opts.Grace)
	defer grace.Stop()
	select {
	case <-ended:
	case <-grace.C:
		t.links.each(func(l *link) { l.fail(notLost, errorf(Unavailable, "%s has shut down", t.opts.Identity)) })
		<-ended
	}
	t.accepted.close()
}

// start runs f in a goroutine for which Run waits. It returns false if dialling is not allowed.
func (t *Transport) start(f func(ctx context.Context)) bool {
	t.life.Lock()
	defer t.life.Unlock()
	ctx := t.life.ctx
	if ctx != nil {
		t.life.dialled.Go(func() { f(ctx) })
	}
	return ctx != nil
}

// Open starts a request to a peer. The request ends when ctx is done, and the handler has the same deadline. The caller
// must close the stream unless it receives everything.
func (t *Transport) Open(ctx context.Context, to Peer, method string) (ClientStream, error) {
	s, err := t.open(ctx, to, method)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// openTries is how many links are tried if each of them ends at that moment.
const openTries = 3

func (t *Transport) open(ctx context.Context, to Peer, name string) (*stream, error) {
	m := t.methods[name]
	if m == nil {
		return nil, errorf(NotFound, "this node has no method %q", name)
	}
	if to.ID == t.opts.Identity.Node {
		return nil, errorf(Invalid, "this node called its own %s over the network", name)
	}
	for range openTries {
		l, err := t.pool.link(ctx, to, m.Class)
		if err != nil {
			return nil, err
		}
		s, err := l.open(ctx, m)
		if err != errRetired { //nolint:errorlint // It is never wrapped.
			return s, err
		}
	}
	return nil, errorf(Unavailable, "node %s: connections break right after the handshake", to)
}

// Call sends a request with one message, and returns the one message of the response.
func (t *Transport) Call(ctx context.Context, to Peer, method string, req []byte) ([]byte, error) {
	s, err := t.open(ctx, to, method)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	// io.EOF means that the handler has answered without reading the request.
	if err := s.send(req, writeWithNext); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if err := s.CloseSend(); err != nil {
		return nil, err
	}
	resp, err := s.Recv(nil)
	if errors.Is(err, io.EOF) {
		return nil, errorf(Internal, "%s of node %s answered without a message", method, to.ID)
	}
	if err != nil {
		return nil, err
	}
	if _, err := s.Recv(nil); err == nil {
		return nil, errorf(Internal, "%s of node %s answered with more than a message", method, to.ID)
	} else if !errors.Is(err, io.EOF) {
		return nil, err
	}
	return resp, nil
}

// linkSet has the accepted links.
type linkSet struct {
	mu    sync.Mutex
	links map[*link]struct{}
}

func (ls *linkSet) add(l *link) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.links == nil {
		ls.links = map[*link]struct{}{}
	}
	ls.links[l] = struct{}{}
}

func (ls *linkSet) remove(l *link) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	delete(ls.links, l)
}

// each calls f for all links. Some may have ended.
func (ls *linkSet) each(f func(*link)) {
	ls.mu.Lock()
	all := make([]*link, 0, len(ls.links))
	for l := range ls.links {
		all = append(all, l)
	}
	ls.mu.Unlock()
	for _, l := range all {
		f(l)
	}
}
