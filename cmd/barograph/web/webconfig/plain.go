package webconfig

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

const (
	// maxPlainHeaderBytes limits the header of a plain request on a TLS port, and maxPlainBodyBytes what is discarded of its body.
	// Beyond them the connection is reset, after which senders retry too.
	maxPlainHeaderBytes = 64 << 10
	maxPlainBodyBytes   = 64 << 20

	plainRefusal = "This port serves HTTPS, but the request was sent over plain HTTP. Change the URL to https. (err-barograph-https-required)\n"
)

// The handshake of a client that does not use TLS fails with one of these.
var (
	errNoHandshake = errors.New("the client sent nothing")
	errPlainHTTP   = errors.New("the client sent plain HTTP")
	errNotTLS      = errors.New("the client sent neither TLS nor HTTP")
)

// refusePlain answers a request that begins with the bytes first. The deadline of the handshake limits its time.
func (s *Store) refusePlain(c net.Conn, first []byte) error {
	input := &io.LimitedReader{R: io.MultiReader(bytes.NewReader(first), c), N: maxPlainHeaderBytes}
	r, err := http.ReadRequest(bufio.NewReader(input))
	if err != nil {
		return errNotTLS
	}
	s.metrics.plainHTTP.Inc()
	s.plain.Record(c.RemoteAddr().String(), r, r.Method != http.MethodGet && r.Method != http.MethodHead, time.Now())

	// If the connection were closed with an unread body, a reset could overtake the response. Errors mean that the client has left.
	_, _ = fmt.Fprintf(c, "HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nRetry-After: 5\r\n"+
		"Content-Type: text/plain; charset=utf-8\r\nContent-Length: %d\r\n\r\n%s", len(plainRefusal), plainRefusal)
	input.N = maxPlainBodyBytes
	_, _ = io.Copy(io.Discard, r.Body)
	return errPlainHTTP
}
