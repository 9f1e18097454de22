package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/exporter-toolkit/web"

	"github.com/barograph-db/barograph/cmd/barograph/config"
)

const (
	// maxURLBytes are as many as Prometheus takes: label values can't be asked for by POST, and a variable of a dashboard may
	// stand for thousands of hosts.
	maxURLBytes = 1 << 20
	// maxHeaderBytes bounds what comes after the URL.
	maxHeaderBytes = 256 << 10
)

// server is the HTTP side of the node: listeners, timeouts and what every answer carries.
type server struct {
	listeners []net.Listener
	servers   []*http.Server
	webConfig string
	drain     time.Duration
	logger    *slog.Logger
}

// newServer serves h on listeners. Each listener has a server of its own, since the
// exporter-toolkit wraps a server's handler when it begins to serve.
func newServer(listeners []net.Listener, limit *connLimit, h http.Handler, w config.Web, webConfig string, logger *slog.Logger) *server {
	s := &server{webConfig: webConfig, drain: time.Duration(w.DrainTimeout), logger: logger}
	h = secure(h)
	for _, l := range listeners {
		s.listeners = append(s.listeners, &limitedListener{Listener: l, limit: limit})
		s.servers = append(s.servers, &http.Server{
			Handler:           h,
			ReadHeaderTimeout: time.Duration(w.HeaderTimeout),
			IdleTimeout:       time.Duration(w.IdleTimeout),
			MaxHeaderBytes:    maxURLBytes + maxHeaderBytes,
			ErrorLog:          slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
			// Handlers that read a body set their own deadline. This one is for all other answers, including the toolkit's 401:
			// the server reads the rest of a body before it sends them. It ends with the body.
			ReadTimeout: time.Duration(w.HeaderTimeout + w.BodyTimeout),
		})
	}
	return s
}

// run serves until shutdown was called. A listener that fails is told at once; the others go on.
func (s *server) run(failed func(error)) {
	var wg sync.WaitGroup
	for i, l := range s.listeners {
		wg.Go(func() {
			defer l.Close()
			err := web.Serve(l, s.servers[i], &web.FlagConfig{WebConfigFile: &s.webConfig}, s.logger)
			if !errors.Is(err, http.ErrServerClosed) {
				failed(fmt.Errorf("serve HTTP on %s: %w", l.Addr(), err))
			}
		})
	}
	wg.Wait()
}

// shutdown closes the listeners and gives requests the drain timeout to end.
func (s *server) shutdown() {
	ctx, cancel := context.WithTimeout(context.Background(), s.drain)
	defer cancel()
	var wg sync.WaitGroup
	for i, srv := range s.servers {
		wg.Go(func() {
			if srv.Shutdown(ctx) != nil {
				s.logger.Warn("Requests did not finish within the shutdown timeout; closed their connections", "address", s.listeners[i].Addr(), "timeout", s.drain)
				_ = srv.Close() // What it may say, Shutdown has met already.
			}
		})
	}
	wg.Wait()
}

// secure adds headers that keep browsers from using this server against its user, unless the web configuration file has set the same
// header to something else. It refuses requests whose headers are too large.
func secure(h http.Handler) http.Handler {
	const policy = "default-src 'self'; base-uri 'none'; form-action 'self'; object-src 'none'"
	// Browsers would heed frame-ancestors rather than an X-Frame-Options of the file.
	alone, framed := []string{policy + "; frame-ancestors 'none'"}, []string{policy}
	headers := []struct {
		name  string
		value []string // never written to
	}{
		{"X-Content-Type-Options", []string{"nosniff"}},
		{"X-Frame-Options", []string{"DENY"}},
		{"Referrer-Policy", []string{"no-referrer"}},
	}
	add := func(header http.Header) {
		if _, given := header["Content-Security-Policy"]; !given {
			header["Content-Security-Policy"] = alone
			if _, given := header["X-Frame-Options"]; given {
				header["Content-Security-Policy"] = framed
			}
		}
		for i := range headers {
			if _, given := header[headers[i].name]; !given {
				header[headers[i].name] = headers[i].value
			}
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPut { // Browsers never show the answer to a PUT as a page, and most pushes are one.
			add(w.Header())
		}
		if headerBytes(r.Header) > maxHeaderBytes {
			http.Error(w, http.StatusText(http.StatusRequestHeaderFieldsTooLarge), http.StatusRequestHeaderFieldsTooLarge)
			return
		}
		h.ServeHTTP(w, r)
	})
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

// bodyDeadline bounds the time in which h may read a request's body.
func bodyDeadline(timeout time.Duration, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Body != nil && r.Body != http.NoBody {
			control := http.NewResponseController(w)
			// An error means that the connection has no deadlines; then there is none to take off.
			_ = control.SetReadDeadline(time.Now().Add(timeout))
			r.Body = &timedBody{r.Body, control}
		}
		h.ServeHTTP(w, r)
	})
}

// timedBody takes the deadline off at the body's end: the server goes on reading then, to learn of
// a client that leaves, and a deadline would look like one.
type timedBody struct {
	io.ReadCloser
	control *http.ResponseController
}

// Read reads from the body.
func (b *timedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if errors.Is(err, io.EOF) {
		_ = b.control.SetReadDeadline(time.Time{})
	}
	return n, err
}
