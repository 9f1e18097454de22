package rpc

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Network connects nodes. Its connections must support deadlines.
type Network interface {
	Listen(ctx context.Context, addr string) (net.Listener, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// TCP is the machine's network.
type TCP struct{}

// Listen listens on an address. The host may be empty.
func (TCP) Listen(ctx context.Context, addr string) (net.Listener, error) {
	var lc net.ListenConfig
	return lc.Listen(ctx, "tcp", addr)
}

// Dial connects to HOST:PORT. If the host has several addresses, it uses the first one that answers.
func (TCP) Dial(ctx context.Context, addr string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, "tcp", addr)
}

// conn counts the bytes of a connection. With TLS, it counts the encrypted ones.
type conn struct {
	net.Conn          // the connection to use
	raw      net.Conn // the connection to close: with TLS, Close would wait for the peer

	reads          atomic.Uint64 // number of successful reads
	received, sent prometheus.Counter
	closed         atomic.Bool
	onClose        func()                      // may be nil
	unwatch        atomic.Pointer[func() bool] // see closeWhenRetired
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.reads.Add(1)
		c.received.Add(float64(n))
	}
	return n, err
}

func (c *conn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.sent.Add(float64(n))
	return n, err
}

func (c *conn) Close() error {
	if c.closed.Swap(true) {
		return nil
	}
	err := c.raw.Close()
	if unwatch := c.unwatch.Load(); unwatch != nil {
		(*unwatch)()
	}
	if c.onClose != nil {
		c.onClose()
	}
	return err
}

func (t *Transport) newConn(raw net.Conn) *conn {
	return &conn{Conn: raw, raw: raw, received: t.metrics.received, sent: t.metrics.sent}
}

// within runs f with a deadline for its reads and writes: the timeout, or when ctx is done.
func (c *conn) within(ctx context.Context, timeout time.Duration, f func() error) error {
	if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	err := f()
	if !stop() {
		err = ctx.Err()
	}
	if err == nil {
		err = c.SetDeadline(time.Time{})
	}
	return err
}
