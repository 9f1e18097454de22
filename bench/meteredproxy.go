package main

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
)

// meteredProxy forwards requests to a server, and counts the bytes of the bodies in both directions.
type meteredProxy struct {
	*httptest.Server
	// to is nil until the server runs. Requests fail until then.
	to    atomic.Pointer[server]
	bytes atomic.Int64
}

func newMeteredProxy() *meteredProxy {
	p := &meteredProxy{}
	p.Server = httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			if s := p.to.Load(); s != nil {
				r.SetURL(&url.URL{Scheme: "http", Host: s.addr})
			}
			if r.Out.Body != nil {
				r.Out.Body = meteredBody{r.Out.Body, &p.bytes}
			}
		},
		ModifyResponse: func(r *http.Response) error {
			r.Body = meteredBody{r.Body, &p.bytes}
			return nil
		},
		Transport: client.Transport,
		ErrorLog:  log.New(io.Discard, "", 0), // Clients get the errors.
	})
	return p
}

// Close ends all requests, and stops the proxy.
func (p *meteredProxy) Close() {
	p.CloseClientConnections()
	p.Server.Close()
}

type meteredBody struct {
	io.ReadCloser
	bytes *atomic.Int64
}

func (b meteredBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.bytes.Add(int64(n))
	return n, err
}
