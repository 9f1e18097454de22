package webconfig

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// maxPlainHeaderBytes limits the header of a plain request on a TLS port, and maxPlainBodyBytes what is discarded of its body.
	// Beyond them the connection is reset, after which senders retry too.
	maxPlainHeaderBytes = 64 << 10
	maxPlainBodyBytes   = 64 << 20
	// plainSenderMemory is how long a plain request is reported. It exceeds the usual intervals of pushes, probes and retries.
	plainSenderMemory = 2 * time.Minute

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
	s.plain.record(describeSender(c.RemoteAddr(), r), r.Method != http.MethodGet && r.Method != http.MethodHead, time.Now())

	// If the connection were closed with an unread body, a reset could overtake the response. Errors mean that the client has left.
	_, _ = fmt.Fprintf(c, "HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nRetry-After: 5\r\n"+
		"Content-Type: text/plain; charset=utf-8\r\nContent-Length: %d\r\n\r\n%s", len(plainRefusal), plainRefusal)
	input.N = maxPlainBodyBytes
	_, _ = io.Copy(io.Discard, r.Body)
	return errPlainHTTP
}

func describeSender(address net.Addr, r *http.Request) string {
	host, _, err := net.SplitHostPort(address.String())
	if err != nil {
		host = address.String()
	}
	return fmt.Sprintf("%s (user agent %.40q, path %.50q)", host, r.UserAgent(), r.URL.Path)
}

// plainSenders remembers one client that uses plain HTTP.
type plainSenders struct {
	mu struct {
		sync.Mutex
		sender string
		writes bool
		last   time.Time
	}
}

// record keeps naming the same sender while that goes on, unless it only reads and the new one writes.
func (p *plainSenders) record(sender string, writes bool, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if sender == p.mu.sender || writes && !p.mu.writes || now.Sub(p.mu.last) > plainSenderMemory/2 {
		p.mu.sender, p.mu.writes, p.mu.last = sender, writes, now
	}
}

func (p *plainSenders) recent(now time.Time) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.mu.last) > plainSenderMemory {
		return ""
	}
	return p.mu.sender
}
