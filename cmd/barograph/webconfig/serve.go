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

// Serve is like srv.Serve, with the web configuration. It sets the error log of srv and wraps its handler, so each listener needs a
// server of its own.
func (s *Store) Serve(l net.Listener, srv *http.Server) error {
	srv.ErrorLog = log.New(s.log, "", 0)
	logger, path := s.opts.Logger, ""
	switch {
	case s.TLS():
		l, path = &tlsListener{Listener: l, store: s}, s.copy.Path()
		logger = slog.New(tlsEnabled{logger.Handler()})
	case s.copy != nil:
		l, path = &plainListener{Listener: l, store: s}, s.copy.Path()
	}
	return web.Serve(l, srv, &web.FlagConfig{WebConfigFile: &path}, logger)
}

// plainListener lets a change of the file apply to the next connection.
type plainListener struct {
	net.Listener
	store *Store
}

// Accept implements net.Listener.
func (l *plainListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		l.store.reloadIf((*sources).mainTouched)
	}
	return c, err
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
