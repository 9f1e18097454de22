package trust

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"sync"
	"sync/atomic"
	"time"
)

// Store has the secrets that are in use.
type Store struct {
	opts    Options
	metrics *metrics
	now     atomic.Pointer[material]
	reload  sync.Mutex    // one at a time
	renewed chan struct{} // tells Run that the material has changed
}

// Open reads and checks the files.
func Open(opts Options) (*Store, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	s := &Store{opts: opts, renewed: make(chan struct{}, 1)}
	m, err := load(&s.opts, material{}, s.opts.Clock.Now())
	if err != nil {
		return nil, err
	}
	s.metrics = newMetrics(opts.Registerer, opts.tls())
	s.put(m)
	return s, nil
}

// Reload reads the files again. Invalid certificates don't hold up valid gossip keys, nor the other way round. For whichever is
// invalid, the previous ones stay in use, and Reload returns an error.
func (s *Store) Reload() error {
	s.reload.Lock()
	defer s.reload.Unlock()
	previous := s.now.Load()
	m, err := load(&s.opts, *previous, s.opts.Clock.Now())
	s.put(m)

	// A failed reload is retried all the time, which must not repeat the daily warning.
	if s.TLS() && !m.sameCertificates(previous) {
		select {
		case s.renewed <- struct{}{}:
		default:
		}
	}
	return err
}

func (s *Store) put(m *material) {
	s.now.Store(m)
	s.metrics.set(m)
}

// TLS reports whether connections use TLS.
func (s *Store) TLS() bool { return s.opts.tls() }

// GossipKeys returns the gossip keys, of which the first encrypts. Without any, gossip is not encrypted. The caller
// must not change them.
func (s *Store) GossipKeys() [][]byte { return s.now.Load().keys }

// ServerTLS returns the configuration for the next accepted connection.
func (s *Store) ServerTLS() *tls.Config {
	m := s.now.Load()
	c := s.config(m)
	// crypto/tls verifies the client's certificate, and tells the client exactly what is wrong.
	c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, m.pool
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		return m.verify(cs.PeerCertificates, s.opts.ServerName, x509.ExtKeyUsageClientAuth, s.opts.Clock.Now())
	}
	return c
}

// ClientTLS returns the configuration for the next dialled connection.
func (s *Store) ClientTLS() *tls.Config {
	m := s.now.Load()
	c := s.config(m)
	c.RootCAs = m.pool
	// VerifyConnection below checks everything except the address.
	c.InsecureSkipVerify = true
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		return m.verify(cs.PeerCertificates, s.opts.ServerName, x509.ExtKeyUsageServerAuth, s.opts.Clock.Now())
	}
	return c
}

func (s *Store) config(m *material) *tls.Config {
	return &tls.Config{
		Time:                   s.opts.Clock.Now,
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{*m.cert},
		SessionTicketsDisabled: true, // Each connection must be verified.
	}
}

// warnBefore is how long before a certificate expires the log warns of it, once a day.
const (
	warnBefore = 14 * 24 * time.Hour
	warnEvery  = 24 * time.Hour
)

// Run logs a warning about certificates that expire soon or have expired, until ctx is done.
func (s *Store) Run(ctx context.Context) {
	if !s.TLS() {
		return
	}
	for {
		timer := time.NewTimer(s.warn(s.opts.Clock.Now()))
		select {
		case <-timer.C:
		case <-s.renewed:
		case <-ctx.Done():
			timer.Stop()
			return
		}
		timer.Stop()
	}
}

// warn logs the warnings that are due, and returns when to check again.
func (s *Store) warn(now time.Time) time.Duration {
	own, authority := s.now.Load().ends()
	next := warnEvery
	for _, c := range []struct {
		path string
		end  time.Time
	}{{s.opts.CertFile, own}, {s.opts.CAFile, authority}} {
		left := c.end.Sub(now)
		switch {
		case left < 0:
			s.opts.Logger.Error("A certificate has expired, and new connections between nodes fail. Replace the file and reload",
				"file", c.path, "expired", c.end.UTC())
		case left < warnBefore:
			s.opts.Logger.Warn("A certificate expires soon. Replace the file and reload", "file", c.path, "expires", c.end.UTC())
			next = min(next, left+time.Second)
		default:
			next = min(next, left-warnBefore+time.Second)
		}
	}
	return next
}
