package trust

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Store has the secrets that are in use.
type Store struct {
	opts    Options
	metrics *metrics
	now     atomic.Pointer[material]
	changes atomic.Uint64 // see Changes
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
	s.metrics = newMetrics(opts.Registerer, opts.hasCertificates())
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
		s.changes.Add(1)
		select {
		case s.renewed <- struct{}{}:
		default:
		}
	}
	return err
}

func (s *Store) put(m *material) {
	previous := s.now.Swap(m)
	s.metrics.set(m)
	if ids := m.identities; len(ids) > 0 && (previous == nil || !slices.Equal(ids, previous.identities)) {
		s.opts.Logger.Info("Loaded the cluster keys", "used", ids[0].String(), "accepted", fmt.Sprint(ids))
	}
}

// TLS reports whether connections use TLS.
func (s *Store) TLS() bool { return s.opts.hasCertificates() || s.opts.ClusterKeyFile != "" }

// Chain returns this node's certificate and those that it depends on. It is nil without certificates.
func (s *Store) Chain() Chain { return s.now.Load().chain }

// Changes returns how often a reload has changed the certificate, the CAs or the cluster keys.
func (s *Store) Changes() uint64 { return s.changes.Load() }

// GossipKeys returns the gossip keys, of which the first encrypts. Without any, gossip is not encrypted. The caller
// must not change them.
func (s *Store) GossipKeys() [][]byte { return s.now.Load().keys }

// ServerTLS returns the configuration for the next accepted connection.
func (s *Store) ServerTLS() *tls.Config {
	m := s.now.Load()
	c := s.config(m)
	if m.identities != nil {
		c.ClientAuth, c.VerifyConnection = tls.RequireAnyClientCert, m.verifyIdentity
		return c
	}

	// crypto/tls verifies the client's certificate, and tells the client exactly what is wrong.
	c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, m.pool
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		_, err := m.verify(cs.PeerCertificates, s.opts.ServerName, x509.ExtKeyUsageClientAuth, s.opts.Clock.Now())
		return err
	}
	return c
}

// ClientTLS returns the configuration for the next dialled connection.
func (s *Store) ClientTLS() *tls.Config {
	m := s.now.Load()
	c := s.config(m)
	c.InsecureSkipVerify = true // VerifyConnection checks everything except the address.
	if m.identities != nil {
		c.VerifyConnection = m.verifyIdentity
		return c
	}

	c.RootCAs = m.pool
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		_, err := m.verify(cs.PeerCertificates, s.opts.ServerName, x509.ExtKeyUsageServerAuth, s.opts.Clock.Now())
		return err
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

// warnInterval is how often the log repeats a warning about a certificate.
const warnInterval = 24 * time.Hour

// Run logs a warning about certificates that expire soon or have expired, until ctx is done.
func (s *Store) Run(ctx context.Context) {
	if !s.opts.hasCertificates() {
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
	m := s.now.Load()
	next := warnInterval
	for _, c := range m.chain {
		path := s.opts.CertFile
		if slices.ContainsFunc(m.cas, c.Equal) {
			path = s.opts.CAFile
		}

		left, untilDue := c.NotAfter.Sub(now), renewalTime(c).Sub(now)
		switch {
		case left < 0:
			s.opts.Logger.Error("A certificate has expired, and new connections between nodes fail. Replace the file and reload",
				"file", path, "subject", c.Subject, "expired", c.NotAfter.UTC())
		case untilDue < 0:
			s.opts.Logger.Warn("A certificate expires soon. Replace the file and reload", "file", path, "subject", c.Subject, "expires", c.NotAfter.UTC())
			next = min(next, left+time.Second)
		default:
			next = min(next, untilDue+time.Second)
		}
	}
	return next
}
