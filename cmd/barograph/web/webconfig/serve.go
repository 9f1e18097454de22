package webconfig

import (
	"context"
	"crypto/tls"
	"log"
	"log/slog"
	"net"
	"net/http"

	"github.com/prometheus/exporter-toolkit/web"
)

// Listener returns l with TLS, if the web configuration has that.
func (s *Store) Listener(l net.Listener) net.Listener {
	if !s.TLS() {
		return l
	}
	return &tlsListener{Listener: l, store: s}
}

// Serve is like srv.Serve, with the web configuration. The connections must come from a result of Listener. Serve sets the error log
// and base context of srv and wraps its handler, so each listener needs a server of its own.
func (s *Store) Serve(l net.Listener, srv *http.Server) error {
	srv.ErrorLog = log.New(s.log, "", 0)
	logger, path := s.opts.Logger, ""
	if s.copy != nil {
		path = s.copy.Path()

		// This hook runs after the toolkit has wrapped the handler, and before the first connection is accepted.
		srv.BaseContext = func(net.Listener) context.Context {
			srv.Handler = s.refreshBefore(srv.Handler)
			return context.Background()
		}
	}
	if s.TLS() {
		logger = slog.New(tlsEnabled{logger.Handler()})
	}
	return web.Serve(l, srv, &web.FlagConfig{WebConfigFile: &path}, logger)
}

// refreshBefore lets a change of the file apply to the next request, also on an open connection.
func (s *Store) refreshBefore(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.reloadIf((*sources).mainTouched)
		next.ServeHTTP(w, r)
	})
}

// tlsListener terminates TLS. The HTTP server performs each handshake, in the goroutine of its connection.
type tlsListener struct {
	net.Listener
	store *Store
}

// Accept implements net.Listener.
func (l *tlsListener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: raw, store: l.store}
	return tls.Server(c, &tls.Config{GetConfigForClient: c.tlsConfig}), nil
}

// tlsEnabled corrects the toolkit's log, since its copy of the file has no TLS settings.
type tlsEnabled struct{ slog.Handler }

// Handle implements slog.Handler.
func (h tlsEnabled) Handle(ctx context.Context, r slog.Record) error {
	if r.Message != "TLS is disabled." {
		return h.Handler.Handle(ctx, r)
	}
	corrected := slog.NewRecord(r.Time, r.Level, "TLS is enabled.", r.PC)
	for a := range r.Attrs {
		if a.Key == "address" {
			corrected.AddAttrs(a)
		}
	}
	return h.Handler.Handle(ctx, corrected)
}
