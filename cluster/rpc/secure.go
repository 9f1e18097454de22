package rpc

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"time"
)

// If only one of two nodes uses TLS, both should report exactly that. The first byte of the caller tells it: it is 22
// with TLS, and the first byte of magic without. So the node that accepts a connection checks this byte. It refuses the
// wrong kind with an answer without TLS: a caller without TLS can read it, and a caller with TLS notices that the
// answer is not TLS.

// tlsHandshake is the first byte of a caller that uses TLS.
const tlsHandshake = 22

const (
	wordsSecured = "it takes only connections secured by TLS, and the caller's is not: give all nodes of the cluster the same key, or all of them certificates"
	wordsPlain   = "its connections are not secured by TLS, and the caller's is: give all nodes of the cluster the same key, or all of them certificates"
)

// peeked is a connection whose first bytes were read already; Read returns them again.
type peeked struct {
	net.Conn
	first []byte
}

func (p *peeked) Read(b []byte) (int, error) {
	if len(p.first) == 0 {
		return p.Conn.Read(b)
	}
	n := copy(b, p.first)
	p.first = p.first[n:]
	return n, nil
}

// secureServer starts TLS on an accepted connection, or returns the reason why it is refused.
func (t *Transport) secureServer(ctx context.Context, c *conn) (refusal, error) {
	var first [1]byte
	if _, err := io.ReadFull(c.raw, first[:]); err != nil {
		return welcome, err
	}
	rest := &peeked{c.raw, first[:]}
	c.Conn = rest
	secured := first[0] == tlsHandshake
	switch {
	case t.opts.ServerTLS == nil && secured:
		return refusedTLS, skipRecord(rest)
	case t.opts.ServerTLS == nil:
		return welcome, nil
	case !secured:
		return refusedTLS, nil
	}
	over := tls.Server(rest, t.opts.ServerTLS())
	return welcome, t.handshake(ctx, c, accepting, over)
}

// skipRecord reads the first TLS record of a caller. If a connection is closed while it has unread data, the caller may
// not receive the answer.
func skipRecord(r io.Reader) error {
	var head [5]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	_, err := io.CopyN(io.Discard, r, int64(binary.BigEndian.Uint16(head[3:])))
	return err
}

// secureClient starts TLS on a dialled connection.
func (t *Transport) secureClient(ctx context.Context, c *conn) error {
	if t.opts.ClientTLS == nil {
		return nil
	}
	over := tls.Client(c.raw, t.opts.ClientTLS())
	return t.handshake(ctx, c, dialling, over)
}

// handshake makes a connection use TLS.
func (t *Transport) handshake(ctx context.Context, c *conn, s side, over *tls.Conn) error {
	c.Conn = over
	if err := over.HandshakeContext(ctx); err != nil {
		return t.secured(s, err)
	}
	if t.opts.Trusted != nil {
		c.closeWhenRetired(t.opts.Trusted(over.ConnectionState()))
	}
	return nil
}

// retireTime is the time over which the connections of a retired key are closed. Most of them lead to nodes that have the new key
// by now, and if they all ended at once, the writes in flight would miss their quorum.
const retireTime = 3 * time.Second

// closeWhenRetired closes the connection soon after its peer's trust has ended.
func (c *conn) closeWhenRetired(trusted context.Context) {
	unwatch := context.AfterFunc(trusted, func() {
		time.AfterFunc(rand.N(retireTime), func() { _ = c.Close() })
	})
	c.unwatch.Store(&unwatch)
	if c.closed.Load() {
		unwatch()
	}
}

// distrusted explains an error that says that the other node does not trust this one.
func (t *Transport) distrusted(s side, err error) error {
	var op *net.OpError
	if !errors.As(err, &op) || op.Op != "remote error" {
		return err
	}
	t.metrics.refused(s, refusedTLS)
	return errorf(refusedTLS.code(), "it does not trust this node's certificate or cluster key: it says %q", op.Err)
}

// secured explains an error of a TLS handshake, unless the connection was lost.
func (t *Transport) secured(s side, err error) error {
	var record tls.RecordHeaderError
	var unverified *tls.CertificateVerificationError
	var op *net.OpError
	var words string
	switch {
	case errors.As(err, &op):
		return t.distrusted(s, err)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF),
		errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, net.ErrClosed),
		errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return err
	case errors.As(err, &record):
		words = "its connections are not secured by TLS, and this node's are: give all nodes of the cluster the same key, or all of them certificates"
	case errors.As(err, &unverified) && len(unverified.UnverifiedCertificates) > 0:
		words = fmt.Sprintf("its certificate, of %q, is not trusted: %v", unverified.UnverifiedCertificates[0].Subject, unverified.Err)
	default:
		words = fmt.Sprintf("it is not trusted: %v", err)
	}
	t.metrics.refused(s, refusedTLS)
	return &Error{refusedTLS.code(), words}
}
