package webconfig

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/trust"
)

// tlsHandshake is the first byte that a client sends with TLS.
const tlsHandshake = 22

// conn is a connection to a TLS port, below TLS.
type conn struct {
	net.Conn
	store *Store
	began bool // Its first bytes have been read.
}

// Read implements net.Conn. If the client does not begin with a handshake, it answers in plain HTTP and fails.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	switch {
	case c.began:
	case n > 0:
		c.began = true
		if p[0] != tlsHandshake {
			return 0, c.store.refusePlain(c.Conn, p[:n])
		}
	case err != nil:
		return 0, errNoHandshake
	}
	return n, err
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.store.conns.remove(c)
	return c.Conn.Close()
}

// tlsConfig returns the configuration for the connection's handshake.
func (c *conn) tlsConfig(*tls.ClientHelloInfo) (*tls.Config, error) {
	s := c.store
	s.refresh()
	settings := s.state.Load().tls

	config := settings.config.Clone()
	config.Time = s.opts.Clock.Now
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if err := settings.checkName(state.PeerCertificates); err != nil {
			return err
		}
		admitted := &admission{certs: state.PeerCertificates, settings: settings}
		if len(state.VerifiedChains) > 0 {
			admitted.until = trust.LongestLived(state.VerifiedChains).End()
		}
		s.conns.add(c, admitted)
		return nil
	}
	return config, nil
}

// admission is the reason why a client may stay connected. After the handshake, only disconnectWithdrawn uses it.
type admission struct {
	certs    []*x509.Certificate
	settings *tlsSettings // with which the certificates were last checked
	until    time.Time    // zero if they were not verified
}

// connections are those that have passed a handshake. The HTTP server limits their number, and closes each in the end.
type connections struct {
	mu struct {
		sync.Mutex
		open map[*conn]*admission
	}
}

func (cs *connections) add(c *conn, a *admission) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.mu.open == nil {
		cs.mu.open = map[*conn]*admission{}
	}
	cs.mu.open[c] = a
}

func (cs *connections) remove(c *conn) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	delete(cs.mu.open, c)
}

// doubtful returns the connections that were checked with other settings, or whose chain has expired.
func (cs *connections) doubtful(settings *tlsSettings, now time.Time) map[*conn]*admission {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	found := map[*conn]*admission{}
	for c, a := range cs.mu.open {
		if a.settings != settings || !a.until.IsZero() && now.After(a.until) {
			found[c] = a
		}
	}
	return found
}

// disconnectWithdrawn closes the connections of clients that could not connect again with the same certificate.
func (s *Store) disconnectWithdrawn(ctx context.Context) {
	settings, now := s.state.Load().tls, s.opts.Clock.Now()
	for c, a := range s.conns.doubtful(settings, now) {
		until, err := settings.reverify(a.certs, a.settings, now)
		if err == nil {
			a.settings, a.until = settings, until
			continue
		}
		s.metrics.withdrawn.Inc()
		s.opts.Logger.Log(ctx, levelWithin(s.log.withdrawals), "Closed a connection because its client must authenticate again",
			"client", c.RemoteAddr(), "reason", err)
		_ = c.Close() // The client is gone in any case.
	}
}
