package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

const (
	// maxURLBytes is the same as in Prometheus. Label values can't be requested by POST, and a dashboard variable may expand to
	// thousands of hosts.
	maxURLBytes = 1 << 20
	// maxHeaderBytes bounds what comes after the URL.
	maxHeaderBytes = 256 << 10
	maxHeadBytes   = maxURLBytes + maxHeaderBytes

	// freeHeadBytes is the size up to which a head needs no reservation, so that ordinary requests never wait.
	freeHeadBytes = 8 << 10
	// headCost is how many bytes of memory each byte of a head takes: in a growing buffer, as a string, and parsed.
	headCost = 3

	// lingerTimeout is how long a client may pause while the rest of its request is discarded.
	lingerTimeout = time.Second
)

var errHeadTooLarge = &Refusal{TooLarge, fmt.Sprintf(
	"the head of the request is too large; the limit is %d bytes for the URL, and %d for the headers", maxURLBytes, maxHeaderBytes)}

// NewHeadBudget returns the memory for the URLs and headers of requests, which all Servers of a node share.
func NewHeadBudget(maxBytes int64, m *Metrics) *Budget { return newBudget("heads", maxBytes, m) }

// headListener is a listener whose connections account for the heads of their requests. It must be above TLS.
type headListener struct {
	net.Listener
	budget                     *Budget
	headerTimeout, bodyTimeout time.Duration
}

// Accept implements net.Listener.
func (l *headListener) Accept() (net.Conn, error) {
	inner, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &headConn{Conn: inner, listener: l}
	if secured, ok := inner.(*tls.Conn); ok {
		return tlsHeadConn{c, secured}, nil
	}
	return c, nil
}

// tlsHeadConn adds the methods by which the server knows a connection with TLS.
type tlsHeadConn struct {
	*headConn
	secured *tls.Conn
}

// ConnectionState returns the details of TLS.
func (c tlsHeadConn) ConnectionState() tls.ConnectionState { return c.secured.ConnectionState() }

// HandshakeContext runs the handshake of TLS.
func (c tlsHeadConn) HandshakeContext(ctx context.Context) error {
	return c.secured.HandshakeContext(ctx)
}

// headConn reserves memory for a large head while the server reads it. With HTTP/1, it holds that until the response is sent.
// With HTTP/2, many requests share the connection, so holdHeads takes over once a head is complete.
type headConn struct {
	net.Conn
	listener *headListener

	isHTTP2 atomic.Bool
	// serving is set from the end of a head of HTTP/1 to the end of its response.
	serving atomic.Bool
	// claim is nil unless the current head is large.
	claim atomic.Pointer[claim]
	// completed is the claim of the last head of HTTP/2, until its handler takes it over.
	completed atomic.Pointer[claim]

	// These belong to the goroutine that reads.
	frames    frameScanner
	size      int64     // of the current head
	waitUntil time.Time // for the memory of the current head
}

// headConnOf returns the headConn in a connection of a headListener.
func headConnOf(c net.Conn) *headConn {
	if secured, ok := c.(tlsHeadConn); ok {
		return secured.headConn
	}
	return c.(*headConn)
}

// Read implements net.Conn.
func (c *headConn) Read(p []byte) (int, error) {
	if c.serving.Load() {
		return c.Conn.Read(p)
	}
	if c.size >= freeHeadBytes {
		if refusal := c.reserve(); refusal != nil {
			return 0, c.refuse(refusal)
		}
	}

	n, err := c.Conn.Read(p)
	if claim := c.claim.Load(); claim != nil {
		claim.progress(n)
		if err != nil {
			if refusal := claim.received(); refusal != nil {
				return 0, c.refuse(refusal)
			}
		}
	}
	c.count(p[:n])
	return n, err
}

// count adds those bytes to the size of the current head that belong to it.
func (c *headConn) count(p []byte) {
	frames := c.frames.skipPreface(p)
	if !c.frames.isHTTP2() {
		c.size += int64(len(p))
		return
	}

	c.isHTTP2.Store(true)
	ended, unfinished := c.frames.scan(frames)
	if ended {
		c.size = 0
		c.completed.Swap(c.claim.Swap(nil)).release()
	}
	c.size += int64(unfinished)
}

// reserve waits for the memory of what has arrived of a head.
func (c *headConn) reserve() *Refusal {
	// With HTTP/2, the server has to decode a head to know its size, and refuses only that request.
	if c.size >= maxHeadBytes && !c.isHTTP2.Load() {
		return errHeadTooLarge
	}

	current := c.claim.Load()
	if current == nil {
		current = &claim{budget: c.listener.budget, interrupt: func() { _ = c.SetReadDeadline(longAgo) }} // It may be closed.
		c.claim.Store(current)
		c.waitUntil = time.Now().Add(c.listener.headerTimeout)
	}
	ctx, cancel := context.WithDeadline(context.Background(), c.waitUntil)
	defer cancel()
	return current.reserve(ctx, headCost*c.size, headCost*estimateSize(c.size, maxHeadBytes))
}

// release returns all memory that no handler has taken over.
func (c *headConn) release() {
	c.claim.Swap(nil).release()
	c.completed.Swap(nil).release()
}

// refuse responds to a head that is not complete, closes the connection, and returns the error for its reader.
func (c *headConn) refuse(refusal *Refusal) error {
	// Errors mean that the client has left.
	if !c.isHTTP2.Load() {
		status := headStatus(refusal)
		_ = c.SetWriteDeadline(time.Now().Add(lingerTimeout))
		fmt.Fprintf(c.Conn, "HTTP/1.1 %d %s\r\nConnection: close\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: %d\r\n\r\n%s\n",
			status, http.StatusText(status), len(refusal.Text)+1, refusal.Text)

		// In the other cases memory is short, and lingering would hold on to it.
		if refusal.Cause == TooLarge {
			_ = c.CloseWrite()
		}
	}
	_ = c.Close() // The refusal is what the caller must know.
	return refusal
}

func headStatus(refusal *Refusal) int {
	switch refusal.Cause {
	case TooLarge:
		return http.StatusRequestHeaderFieldsTooLarge
	case TooSlow:
		return http.StatusRequestTimeout
	}
	return http.StatusServiceUnavailable
}

// CloseWrite is what the server calls after a response to a request that it has not read to the end, before it closes the
// connection. Closing with unread data resets it, and a client that only reads once it has sent everything would never see
// the response. So CloseWrite discards the rest, for as long as the body may take.
func (c *headConn) CloseWrite() error {
	if err := closeWrite(c.Conn); err != nil {
		return err
	}

	const pieceBytes = 64 << 10
	for end := time.Now().Add(c.listener.bodyTimeout); time.Now().Before(end); {
		if err := c.SetReadDeadline(time.Now().Add(lingerTimeout)); err != nil {
			return err
		}
		if _, err := io.CopyN(io.Discard, c.Conn, pieceBytes); err != nil {
			break // The client has finished, left or stalled.
		}
	}
	return nil
}

// closeWrite ends the sending side of a connection, if it has sides.
func closeWrite(c net.Conn) error {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// Close implements net.Conn.
func (c *headConn) Close() error {
	c.release()
	return c.Conn.Close()
}

type connKey struct{}

// withConn is http.Server.ConnContext.
func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, headConnOf(c))
}

// followState is http.Server.ConnState.
func followState(conn net.Conn, state http.ConnState) {
	switch c := headConnOf(conn); {
	case state == http.StateClosed: // A reader that was busy during Close may have reserved memory afterwards.
		c.release()
	case c.isHTTP2.Load():
	case state == http.StateActive:
		c.serving.Store(true)
	case state == http.StateIdle:
		// An interruption cancels the context of the connection, so no other request may use that.
		if held := c.claim.Load(); held != nil && held.received() != nil {
			_ = c.Close() // Nobody could act on an error.
		}
		c.size = 0
		c.release()
		c.serving.Store(false)
	}
}

// holdHeads makes sure that the head of each request has its memory while h serves it, and refuses headers that are too large.
func holdHeads(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := r.Context().Value(connKey{}).(*headConn)
		headers := headerBytes(r.Header)

		var refusal *Refusal
		if !c.isHTTP2.Load() {
			c.serving.Store(true) // The server skips StateActive if it has read the head ahead of time.
			if held := c.claim.Load(); held != nil {
				refusal = held.received()
				defer held.awaitClient() // It may yet stall in a body that the server discards.
			}
		} else if size := int64(len(r.RequestURI) + headers); size > freeHeadBytes {
			var held *claim
			held, refusal = c.takeOver(r.Context(), size)
			defer held.release()
		}

		if headers > maxHeaderBytes {
			refusal = errHeadTooLarge
		}
		if refusal != nil {
			http.Error(w, refusal.Text, headStatus(refusal))
			return
		}
		h.ServeHTTP(w, r)
	})
}

// takeOver returns the claim for a complete head of HTTP/2, which the caller must release even if there is a refusal. The head may
// have been much smaller while it was compressed.
func (c *headConn) takeOver(ctx context.Context, size int64) (*claim, *Refusal) {
	held := c.completed.Swap(nil)
	if held == nil {
		held = &claim{budget: c.listener.budget, interrupt: func() {}}
	}
	held.buffered = size

	ctx, cancel := context.WithTimeout(ctx, c.listener.headerTimeout)
	defer cancel()
	refusal := held.reserve(ctx, headCost*size, headCost*size)
	return held, cmp.Or(refusal, held.received())
}

// headerBytes is how many bytes the fields took, as lines.
func headerBytes(h http.Header) (n int) {
	for name, values := range h {
		for _, v := range values {
			n += len(name) + len(v) + len(": \r\n")
		}
	}
	return n
}
