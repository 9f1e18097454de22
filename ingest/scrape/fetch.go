package scrape

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/common/config"

	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/storage/base/secretfile"
)

// client scrapes the targets of one job.
type client struct {
	opts   *Options
	config *job.Config
	tcp    *http.Client
	// unix has a client for each socket: a transport identifies connections by the host of the URL, which does not depend on
	// the socket.
	unix map[string]*http.Client
	// headers by timeout. They are read-only.
	headers map[time.Duration]http.Header
}

func newClient(o *Options, c *job.Config) (*client, error) {
	tcp, err := newHTTPClient(c, o.Dial)
	if err != nil {
		return nil, err
	}
	return &client{opts: o, config: c, tcp: tcp, unix: map[string]*http.Client{}, headers: map[time.Duration]http.Header{}}, nil
}

func newHTTPClient(c *job.Config, dial func(context.Context, string, string) (net.Conn, error)) (*http.Client, error) {
	var opts []config.HTTPClientOption
	if dial != nil {
		opts = append(opts, config.WithDialContextFunc(dial))
	}
	return secretfile.NewClient(c.HTTPClient, c.JobName, opts...)
}

// of returns the client and the request for a target.
func (c *client) of(t *job.Target) (*http.Client, *http.Request, error) {
	req, err := http.NewRequest(http.MethodGet, t.URL, http.NoBody)
	if err != nil {
		return nil, nil, c.config.Redactor().Error(err)
	}
	header := c.headers[t.Timeout]
	if header == nil {
		header = http.Header{
			"Accept":                              {c.config.Accept()},
			"Accept-Encoding":                     {c.encodings()},
			"User-Agent":                          {c.opts.UserAgent},
			"X-Prometheus-Scrape-Timeout-Seconds": {strconv.FormatFloat(t.Timeout.Seconds(), 'f', -1, 64)},
		}
		c.headers[t.Timeout] = header
	}
	req.Header = header
	if t.UnixSocket == "" {
		return c.tcp, req, nil
	}
	if c.unix[t.UnixSocket] == nil {
		c.unix[t.UnixSocket], err = newHTTPClient(c.config, func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", t.UnixSocket)
		})
	}
	return c.unix[t.UnixSocket], req, err
}

// keep drops the clients of sockets that no target uses any more.
func (c *client) keep(targets []*job.Target) {
	if c == nil || len(c.unix) == 0 {
		return
	}
	used := map[string]bool{}
	for _, t := range targets {
		used[t.UnixSocket] = true
	}
	for path, u := range c.unix {
		if !used[path] {
			u.CloseIdleConnections()
			delete(c.unix, path)
		}
	}
}

func (c *client) encodings() string {
	switch {
	case !c.config.EnableCompression:
		return "identity"
	case c.opts.Zstd:
		return "zstd,gzip"
	}
	return "gzip"
}

// close closes idle connections.
func (c *client) close() {
	if c == nil {
		return
	}
	c.tcp.CloseIdleConnections()
	for _, u := range c.unix {
		u.CloseIdleConnections()
	}
}

var errBodySize = errors.New("the response is larger than body_size_limit")

// fetch sends a request to a target, and reads the response into buf without decompressing it. The time that it waits for
// memory does not count toward the timeout, since that is not the target's fault.
func (s *Scraper) fetch(ctx context.Context, v visit, buf *buffer) (body []byte, header http.Header, err error) {
	p := v.plan
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	deadline := time.Now().Add(p.target.Timeout)
	timeout := time.AfterFunc(p.target.Timeout, func() { cancel(context.DeadlineExceeded) })
	defer timeout.Stop()
	buf.pause = func() (resume func()) {
		timeout.Stop()
		left := time.Until(deadline)
		return func() {
			deadline = time.Now().Add(left)
			timeout.Reset(left)
		}
	}
	defer func() {
		if errors.Is(err, context.Canceled) && ctx.Err() != nil { // Some transports don't return the cause.
			err = context.Cause(ctx)
		}
	}()
	if p.own.Load() && s.stillOwn(ctx, p) {
		return nil, nil, errOwn
	}
	resp, err := p.client.Do(p.request.WithContext(ctx))
	if err != nil {
		return nil, nil, p.target.Config.Redactor().Error(err)
	}
	defer resp.Body.Close()
	p.own.Store(s.isOwn(p, resp))
	if p.own.Load() {
		_, _ = io.CopyN(io.Discard, resp.Body, maxRest)
		return nil, nil, errOwn
	}
	if resp.StatusCode != http.StatusOK {
		_, _ = io.CopyN(io.Discard, resp.Body, maxRest)
		return nil, nil, fmt.Errorf("server returned HTTP status %s", resp.Status)
	}
	// A compressed response is hardly ever larger than the text.
	body, err = buf.readFrom(ctx, resp.Body, v.receivedBytes, min(s.memory.bodyLimit(p.target)+maxRest, s.memory.maxBody))
	return body, resp.Header, err
}

// isOwn reports whether a response is that of a push port of this cluster. Its body is not needed, so its job needs no
// credentials either.
func (s *Scraper) isOwn(p *plan, resp *http.Response) bool {
	refused := resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden
	return (resp.StatusCode == http.StatusOK || refused) && s.opts.Own(p.target, resp.Header)
}

// stillOwn asks only for the headers of a push port, which would otherwise print all pushed series of the cluster for nothing.
func (s *Scraper) stillOwn(ctx context.Context, p *plan) bool {
	head := p.request.WithContext(ctx)
	head.Method = http.MethodHead
	resp, err := p.client.Do(head)
	if err != nil {
		return false // The scrape reports it.
	}
	defer resp.Body.Close()
	return s.isOwn(p, resp)
}

// maxRest is the maximum size of the rest of a response that is read and discarded, so that its connection can be reused.
const maxRest = 64 << 10

// errOwn is returned if the target is this node's push port.
var errOwn = errors.New("the target is the push port of this node")
