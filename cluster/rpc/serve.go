package rpc

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/barograph-db/barograph/storage/base/backoff"
)

// accept accepts connections until ctx is done or the listener is closed.
func (t *Transport) accept(ctx context.Context, listener net.Listener) error {
	stop := context.AfterFunc(ctx, func() { _ = listener.Close() })
	defer stop()
	defer listener.Close()
	for {
		raw, err := listener.Accept()
		switch {
		case err == nil:
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accept connections of nodes: %w", err)
		default: // There are too many open files, or the peer has already disconnected.
			t.opts.Logger.Warn("Could not accept a connection; retrying", "err", err)
			backoff.Sleep(ctx, firstBackoff)
			continue
		}
		c := t.newConn(raw)
		if !t.accepted.add(c, t.opts.MaxConns) {
			t.metrics.limits[limitConns].Inc()
			continue
		}
		t.serving.Go(func() { t.receive(ctx, c) })
	}
}

// receive performs the handshake, and then serves the connection or passes it to a rawListener.
func (t *Transport) receive(ctx context.Context, c *conn) {
	var h *hello
	err := c.within(ctx, t.handshakeTimeout(), func() (err error) {
		h, err = t.readHello(ctx, c)
		return err
	})
	if err != nil {
		_ = c.Close()
		return
	}
	if h.purpose == purposeRaw && h.kind == probeKind {
		t.serveProbe(ctx, c)
		return
	}
	t.pool.alive(h.from.Node)
	if h.purpose == purposeRaw {
		t.kinds[h.kind].give(c)
		return
	}
	l := t.newLink(c, accepting, Class(h.purpose), h.from, h.window)
	t.links.add(l)
	defer t.links.remove(l)
	if ctx.Err() != nil {
		l.end()
	}
	l.run()
}

// readHello performs the first half of the handshake on an accepted connection. It counts and logs errors.
func (t *Transport) readHello(ctx context.Context, c *conn) (*hello, error) {
	why, err := t.secureServer(ctx, c)
	var h hello
	if err == nil && (why == welcome || t.opts.ServerTLS != nil) {
		var body []byte
		if body, err = readPacket(c); err == nil {
			h, err = decodeHello(body, t.speaks)
		}
		err = t.distrusted(accepting, err) // With TLS, the caller may only report now that it does not trust this node.
	}
	if err == nil {
		return &h, t.answer(c, &h, why)
	}
	if ctx.Err() == nil { // Otherwise this node is stopping, and has closed the connection itself.
		t.opts.Logger.Warn("Handshake with a node failed", "from", c.RemoteAddr(), "err", t.failed(accepting, err))
	}
	return nil, err
}

// answer tells the caller whether it is accepted. why is set if the connection is refused already.
func (t *Transport) answer(c *conn, h *hello, why refusal) error {
	var words string
	switch {
	case why != refusedTLS:
		why, words = judgeHello(&t.opts.Identity, t.speaks, h)
	case t.opts.ServerTLS != nil:
		words = wordsSecured
	default:
		words = wordsPlain
	}
	if why == welcome {
		why, words = t.judgePurpose(h)
	}
	if why == welcome && !t.accepted.belongs(c, h.from.Node, t.opts.MaxPeerConns) {
		t.metrics.limits[limitPeerConns].Inc()
		why, words = refusedLimit, fmt.Sprintf("it has %d connections of this node already", t.opts.MaxPeerConns)
	}
	a := helloResponse{refusal: why, words: words, version: t.speaks.Common(h.speaks), from: t.opts.Identity, window: minWindow}
	if h.purpose < byte(numClasses) {
		a.window = windows[h.purpose]
	}
	if _, err := c.Write(appendHelloResponse(nil, &a)); err != nil {
		t.metrics.failed[accepting].Inc()
		return err
	}
	if why != welcome {
		t.metrics.refused(accepting, why)
		t.opts.Logger.Warn("Rejected a connection from a node", "from", c.RemoteAddr(), "node", h.from.String(), "cluster", h.from.Cluster, "answer", words)
		return &Error{why.code(), words}
	}
	return nil
}

// judgePurpose decides whether this node accepts connections with this purpose.
func (t *Transport) judgePurpose(h *hello) (refusal, string) {
	if h.purpose < byte(numClasses) {
		return welcome, ""
	}
	if h.purpose != purposeRaw {
		return refusedKind, fmt.Sprintf("it knows no connections for purpose %d", h.purpose)
	}
	if l := t.kinds[h.kind]; h.kind != probeKind && (l == nil || l.isClosed()) {
		return refusedKind, fmt.Sprintf("the node accepts no connections of kind %q", h.kind)
	}
	return welcome, ""
}
