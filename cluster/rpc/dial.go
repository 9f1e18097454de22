package rpc

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"
)

// handshakeTimeout returns the present time limit for a connection and its handshake.
func (t *Transport) handshakeTimeout() time.Duration {
	return t.opts.HandshakeTimeout + t.opts.Allowance()
}

// connect dials a peer and performs the handshake, within handshakeTimeout.
func (t *Transport) connect(ctx context.Context, to Peer, purpose byte, kind string) (*conn, *helloResponse, *Error) {
	t.metrics.dials.Inc()
	timeout := t.handshakeTimeout()
	c, a, err := t.dial(ctx, to, purpose, kind, timeout)
	if err == nil {
		return c, a, nil
	}
	t.metrics.dialFails.Inc()
	var refused *Error
	switch {
	case ctx.Err() != nil:
		return nil, nil, contextError(ctx)
	case errors.As(err, &refused):
		return nil, nil, errorf(refused.Code, "node %s: %s", to, refused.Text)
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		return nil, nil, errorf(Unavailable, "node %s: no answer within %v", to, timeout)
	}
	return nil, nil, errorf(Unavailable, "node %s: %v", to, err)
}

func (t *Transport) dial(ctx context.Context, to Peer, purpose byte, kind string, timeout time.Duration) (*conn, *helloResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	raw, err := t.opts.Network.Dial(ctx, to.Addr)
	if err != nil {
		return nil, nil, err
	}
	c := t.newConn(raw)
	var a *helloResponse
	err = c.within(ctx, timeout, func() (err error) {
		if err = t.secureClient(ctx, c); err == nil {
			a, err = t.sayHello(c, to, purpose, kind)
		}
		return t.failed(dialling, err)
	})
	if err != nil {
		_ = c.Close()
		return nil, nil, err
	}
	return c, a, nil
}

// sayHello performs the handshake for the side that dials.
func (t *Transport) sayHello(c *conn, to Peer, purpose byte, kind string) (*helloResponse, error) {
	h := hello{
		speaks: t.speaks, purpose: purpose, kind: kind,
		to: to.ID, from: t.opts.Identity,
		window: minWindow,
	}
	if purpose < byte(numClasses) {
		h.window = windows[purpose]
	}

	// With TLS 1.3, a client may only learn now that the server does not trust its certificate. If the server has already
	// closed the connection, the write fails, but the alert with the reason can still be read.
	_, writeErr := c.Write(appendHello(nil, &h))
	body, readErr := readPacket(c)
	if err := cmp.Or(readErr, writeErr); err != nil {
		return nil, t.distrusted(dialling, err)
	}

	a, err := decodeHelloResponse(body, t.speaks)
	if err != nil {
		return nil, err
	}
	why, words := a.refusal, a.words
	if why == welcome {
		why, words = checkHelloResponse(&t.opts.Identity, to.ID, &a)
	}
	if why != welcome {
		t.metrics.refused(dialling, why)
		return nil, &Error{why.code(), words}
	}
	return &a, nil
}

// failed counts a handshake without an answer, and returns the error.
func (t *Transport) failed(s side, err error) error {
	var counted *Error
	if err != nil && !errors.As(err, &counted) {
		t.metrics.failed[s].Inc()
	}
	return err
}
