package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/exporter-toolkit/web"

	"github.com/barograph-db/barograph/cmd/barograph/config"
)

const (
	// MaxURLBytes is the same as in Prometheus. Label values can't be requested by POST, and a dashboard variable may expand to
	// thousands of hosts.
	MaxURLBytes = 1 << 20
	// maxHeaderBytes bounds what comes after the URL.
	maxHeaderBytes = 256 << 10
)

// Options of a Server. All but WebConfigFile, GRPC and Drain are required.
type Options struct {
	// Web has the timeouts and the limit of connections.
	Web config.Web
	// WebConfigFile is the exporter-toolkit's file with TLS and users; empty means neither.
	WebConfigFile string
	// GRPC allows HTTP/2 without TLS.
	GRPC bool
	// Drain is shared with the other stages of a stop. By default, the server has Web.DrainTimeout to itself.
	Drain   *Drain
	Metrics *Metrics
	Logger  *slog.Logger
}

// Server serves one handler on several listeners.
type Server struct {
	listeners []net.Listener
	servers   []*http.Server
	webConfig string
	drain     *Drain
	logger    *slog.Logger
}

// New returns a Server for h. Each listener has its own http.Server, since the exporter-toolkit wraps a server's
// handler when it begins to serve.
func New(listeners []net.Listener, h http.Handler, opts Options) *Server {
	w := opts.Web
	s := &Server{webConfig: opts.WebConfigFile, drain: opts.Drain, logger: opts.Logger}
	if s.drain == nil {
		s.drain = NewDrain(time.Duration(w.DrainTimeout))
	}
	h = secure(h)
	limit := newConnLimit(w.MaxConnections, opts.Metrics)
	var protocols *http.Protocols
	if opts.GRPC {
		protocols = new(http.Protocols)
		protocols.SetHTTP1(true) // to say that the port is the wrong one
		protocols.SetHTTP2(true)
		protocols.SetUnencryptedHTTP2(true)
	}
	for _, l := range listeners {
		s.listeners = append(s.listeners, &limitedListener{Listener: l, limit: limit})
		s.servers = append(s.servers, &http.Server{
			Handler:           h,
			Protocols:         protocols,
			ReadHeaderTimeout: time.Duration(w.HeaderTimeout),
			IdleTimeout:       time.Duration(w.IdleTimeout),
			MaxHeaderBytes:    MaxURLBytes + maxHeaderBytes,
			ErrorLog:          slog.NewLogLogger(opts.Logger.Handler(), slog.LevelDebug),
			// Handlers that read a body set their own deadline. This one is for all other responses, including the toolkit's 401:
			// the server reads the rest of a body before it sends them. It ends with the body.
			ReadTimeout: time.Duration(w.HeaderTimeout + w.BodyTimeout),
		})
	}
	return s
}

// Run serves until Shutdown is called. If a listener fails, it calls failed at once, and the others continue.
func (s *Server) Run(failed func(error)) {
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

// Shutdown closes the listeners and gives requests the rest of the drain timeout to end.
func (s *Server) Shutdown() {
	ctx, cancel := context.WithTimeout(context.Background(), s.drain.Remaining())
	defer cancel()
	var wg sync.WaitGroup
	for i, srv := range s.servers {
		wg.Go(func() {
			if srv.Shutdown(ctx) != nil {
				s.logger.Warn("Requests did not finish within the shutdown timeout; closed their connections", "address", s.listeners[i].Addr(), "timeout", s.drain.timeout)
				_ = srv.Close() // Shutdown has already met any error.
			}
		})
	}
	wg.Wait()
}
