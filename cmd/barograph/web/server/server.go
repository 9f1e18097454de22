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

	"github.com/barograph-db/barograph/cmd/barograph/web/webconfig"
)

// The settings of HTTP/2.
const (
	// maxFrameBytes is the protocol's default. The server allocates a whole frame as soon as it has read its length.
	maxFrameBytes = 16 << 10
	// maxStreams is net/http's default for the concurrent requests of a connection.
	maxStreams = 250
	// streamWindowBytes is how much of a body the server buffers while its request waits for memory.
	streamWindowBytes = 256 << 10
)

// Limits bound the connections of a Server and the time of their requests.
type Limits struct {
	// MaxConnections is the most open connections of all listeners together.
	MaxConnections int
	// HeaderTimeout and BodyTimeout limit the time to read these parts of a request.
	HeaderTimeout, BodyTimeout time.Duration
	// IdleTimeout closes a connection between two requests.
	IdleTimeout time.Duration
	// DrainTimeout is the time that requests get to finish during Shutdown, unless Options.Drain is set.
	DrainTimeout time.Duration
}

// Options of a Server. All but WebConfig, WebConfigFile, GRPC and Drain are required.
type Options struct {
	Limits Limits
	// WebConfig has the TLS settings and users that the servers of a node share.
	WebConfig *webconfig.Store
	// WebConfigFile is the file that a Server without WebConfig follows by itself; empty means neither TLS nor users.
	WebConfigFile string
	// Heads is the memory for the heads of requests that the servers of a node share.
	Heads *Budget
	// GRPC allows HTTP/2 without TLS.
	GRPC bool
	// Drain is shared with the other stages of a stop. By default, the server has Limits.DrainTimeout to itself.
	Drain   *Drain
	Metrics *Metrics
	Logger  *slog.Logger
}

// Server serves one handler on several listeners.
type Server struct {
	listeners []net.Listener
	heads     headListener // without its Listener
	servers   []*http.Server
	webConfig *webconfig.Store
	webFile   string
	drain     *Drain
	logger    *slog.Logger
}

// New returns a Server for h. Each listener has its own http.Server, since the exporter-toolkit wraps a server's
// handler when it begins to serve.
func New(listeners []net.Listener, h http.Handler, opts Options) *Server {
	limits := opts.Limits
	s := &Server{webConfig: opts.WebConfig, webFile: opts.WebConfigFile, drain: opts.Drain, logger: opts.Logger}
	if s.drain == nil {
		s.drain = NewDrain(limits.DrainTimeout)
	}
	s.heads = headListener{budget: opts.Heads, headerTimeout: limits.HeaderTimeout, bodyTimeout: limits.BodyTimeout}
	h = secure(holdHeads(h))
	limit := newConnLimit(limits.MaxConnections, opts.Metrics)

	// A connection's window has room for those of all its streams. Otherwise the bodies that wait for memory would fill it, and
	// block the one that has the memory.
	http2 := &http.HTTP2Config{
		MaxReadFrameSize: maxFrameBytes, MaxConcurrentStreams: maxStreams,
		MaxReceiveBufferPerStream: streamWindowBytes, MaxReceiveBufferPerConnection: maxStreams * streamWindowBytes,
	}
	var protocols *http.Protocols
	if opts.GRPC {
		http2 = &http.HTTP2Config{MaxReadFrameSize: maxFrameBytes} // The bodies of writes never wait.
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
			HTTP2:             http2,
			ConnContext:       withConn,
			ConnState:         followState,
			ReadHeaderTimeout: limits.HeaderTimeout,
			IdleTimeout:       limits.IdleTimeout,
			MaxHeaderBytes:    maxHeadBytes,
			// Handlers that read a body set their own deadline. This one is for all other responses, including the toolkit's 401:
			// the server reads the rest of a body before it sends them. It ends with the body.
			ReadTimeout: limits.HeaderTimeout + limits.BodyTimeout,
		})
	}
	return s
}

// Run serves until Shutdown is called. If a listener fails, it calls failed at once, and the others continue.
func (s *Server) Run(failed func(error)) {
	if s.webConfig != nil {
		s.serve(s.webConfig, failed)
		return
	}

	store, err := webconfig.Open(webconfig.Options{Path: s.webFile, Logger: s.logger})
	if err != nil {
		for _, l := range s.listeners {
			l.Close()
		}
		failed(err)
		return
	}
	defer store.Close()

	ctx, cancel := context.WithCancel(context.Background())
	var following sync.WaitGroup
	following.Go(func() { store.Run(ctx) })
	s.serve(store, failed)
	cancel()
	following.Wait()
}

func (s *Server) serve(store *webconfig.Store, failed func(error)) {
	var wg sync.WaitGroup
	for i, l := range s.listeners {
		wg.Go(func() {
			defer l.Close()
			heads := s.heads
			heads.Listener = store.Listener(l)
			err := store.Serve(&heads, s.servers[i])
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
