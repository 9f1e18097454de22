package rpc

import (
	"context"
	"fmt"
	"math"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// Peer is another node.
type Peer struct {
	ID   placement.NodeID // The node that must be at Addr.
	Addr string           // host:port
}

func (p Peer) String() string { return fmt.Sprintf("%s at %s", p.ID, p.Addr) }

const (
	firstBackoff = 100 * time.Millisecond
	// maxPeers is how many peers are remembered; no placement has more.
	maxPeers = placement.MaxNodes
)

// pool has the links that this node has dialled, one per peer and class. It also remembers failed dials.
type pool struct {
	t  *Transport
	mu struct {
		sync.Mutex
		peers map[placement.NodeID]*peerLinks
	}
}

// peerLinks has the links to a peer.
type peerLinks struct {
	addr     string
	dials    [numClasses]*dial
	failures int       // number of failed dials since the last success
	until    time.Time // when the next is due
	last     *Error    // why the last one failed
}

// dial is a link, or the attempt to dial it.
type dial struct {
	done chan struct{} // closed when link or err is set
	link *link
	err  *Error
}

// over reports whether a new link is needed.
func (d *dial) over() bool {
	select {
	case <-d.done:
		return d.link == nil || d.link.spent()
	default:
		return false
	}
}

// link returns the link to a peer, and dials it if there is none. Concurrent calls wait for the same dial, or until
// their contexts are done.
func (p *pool) link(ctx context.Context, to Peer, class Class) (*link, error) {
	p.mu.Lock()
	peer, err := p.peerLocked(to)
	if err != nil {
		p.mu.Unlock()
		return nil, err
	}
	d := peer.dials[class]
	if d == nil || d.over() {
		if err := p.dueLocked(peer, to); err != nil {
			p.mu.Unlock()
			return nil, err
		}
		d = &dial{done: make(chan struct{})}
		if !p.t.start(func(ctx context.Context) { p.keep(ctx, to, class, d) }) {
			p.mu.Unlock()
			return nil, errNotRunning
		}
		peer.dials[class] = d
	}
	p.mu.Unlock()
	select {
	case <-d.done:
		if d.err != nil {
			return nil, d.err
		}
		return d.link, nil
	case <-ctx.Done():
		return nil, contextError(ctx)
	}
}

// peerLocked returns the links to a peer. If its address has changed, the links to the old address end with their last
// streams.
func (p *pool) peerLocked(to Peer) (*peerLinks, error) {
	peer := p.mu.peers[to.ID]
	if peer != nil && peer.addr == to.Addr {
		return peer, nil
	}
	if peer == nil && len(p.mu.peers) >= maxPeers && !p.forgetLocked() {
		return nil, errorf(Exhausted, "%d peers are connected", maxPeers)
	}
	if peer != nil {
		for _, d := range peer.dials {
			if d != nil {
				p.t.start(func(context.Context) { d.retire() })
			}
		}
	}
	peer = &peerLinks{addr: to.Addr}
	p.mu.peers[to.ID] = peer
	return peer, nil
}

// retire waits for a dial, and then retires its link.
func (d *dial) retire() {
	<-d.done
	if d.link != nil {
		d.link.retire()
	}
}

// forgetLocked removes peers without links, and reports whether there were any.
func (p *pool) forgetLocked() (some bool) {
	for id, peer := range p.mu.peers {
		used := false
		for _, d := range peer.dials {
			used = used || d != nil && !d.over()
		}
		if !used {
			delete(p.mu.peers, id)
			some = true
		}
	}
	return some
}

// dueLocked returns an error if the peer must not be dialled yet.
func (p *pool) dueLocked(peer *peerLinks, to Peer) error {
	if left := time.Until(peer.until); left > 0 {
		p.t.metrics.backoffs.Inc()
		return errorf(Unavailable, "%s: next attempt in %v: %s", to, left.Round(time.Millisecond), peer.last.Text)
	}
	return nil
}

// keep dials a peer, and runs the link until it ends.
func (p *pool) keep(ctx context.Context, to Peer, class Class, d *dial) {
	c, a, err := p.t.connect(ctx, to, byte(class), "")
	p.tried(to, err)
	if err != nil {
		d.err = err
		close(d.done)
		return
	}
	d.link = p.t.newLink(c, dialling, class, a.from, a.window)
	stop := context.AfterFunc(ctx, func() { d.link.fail(notLost, errNotRunning) })
	defer stop()
	close(d.done)
	d.link.run()
}

// tried records the result of a dial.
func (p *pool) tried(to Peer, err *Error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	peer := p.mu.peers[to.ID]
	if peer == nil || peer.addr != to.Addr {
		return
	}
	if err == nil {
		peer.failures, peer.until, peer.last = 0, time.Time{}, nil
		return
	}
	p.t.noteFailed(to.ID)
	peer.failures++
	peer.until, peer.last = time.Now().Add(dialBackoff(p.t.opts.MaxBackoff).Delay(peer.failures)), err
}

// LastDialError returns why the last dial of a peer failed, or "" if it succeeded.
func (t *Transport) LastDialError(id placement.NodeID) string {
	t.pool.mu.Lock()
	defer t.pool.mu.Unlock()
	if peer := t.pool.mu.peers[id]; peer != nil && peer.last != nil {
		return strings.TrimPrefix(peer.last.Text, fmt.Sprintf("node %s: ", Peer{ID: id, Addr: peer.addr}))
	}
	return ""
}

// dialBackoff returns the policy for the delay after failed dials.
func dialBackoff(longest time.Duration) backoff.Policy {
	return backoff.Policy{Initial: firstBackoff, Max: longest, Jitter: 0.2}
}

// alive allows the next dial at once, because the peer itself has connected.
func (p *pool) alive(id placement.NodeID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if peer := p.mu.peers[id]; peer != nil {
		peer.failures, peer.until = 0, time.Time{}
	}
}

// raw dials a raw connection, unless the next dial is not due yet.
func (p *pool) raw(ctx context.Context, to Peer, kind string) (net.Conn, error) {
	p.mu.Lock()
	peer, err := p.peerLocked(to)
	if err == nil {
		err = p.dueLocked(peer, to)
	}
	p.mu.Unlock()
	if err != nil {
		return nil, err
	}
	c, _, failure := p.t.connect(ctx, to, purposeRaw, kind)
	if failure == nil || ctx.Err() == nil { // If the caller has cancelled, the peer may be fine.
		p.tried(to, failure)
	}
	if failure != nil {
		return nil, failure
	}
	if !p.t.raws.add(c, math.MaxInt) {
		return nil, errNotRunning
	}
	p.t.metrics.raws[dialling].Inc()
	return c, nil
}
