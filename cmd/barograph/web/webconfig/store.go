package webconfig

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/exporter-toolkit/web"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/cmd/barograph/web/refused"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// checkInterval is the time between two checks of the files and of the open connections.
const checkInterval = time.Second

// Store has the web configuration in force.
type Store struct {
	opts    Options
	metrics *metrics
	copy    privateFile // nil without a file
	conns   connections
	plain   refused.Clients // that use plain HTTP on a TLS port
	log     *errorLog

	state atomic.Pointer[state]

	// mu is held while the state is replaced.
	mu struct {
		sync.Mutex
		guarded bool // see SetGuarded
		closed  bool
	}
}

// state is the outcome of the last attempt to load the file. It is immutable.
type state struct {
	*contents
	sources *sources // nil without a file
	err     error    // why the file is not in force
	pending string   // see Status
}

// Status has what may be wrong with the web configuration.
type Status struct {
	// Err says why the file is not in force.
	Err error
	// Pending is what a restart would do, such as "turn TLS on"; "" if the file needs none.
	Pending string
	// Chain is what the ports present; nil without TLS.
	Chain trust.Chain
	// PlainSender describes a client that has recently sent plain HTTP to a TLS port; "" if there is none.
	PlainSender string
}

// Open reads and checks the file. It accepts an empty file and an expired certificate.
func Open(opts Options) (*Store, error) {
	opts.EnsureDefaults()
	previous := opts.Previous
	opts.Previous = nil
	s := &Store{opts: opts, metrics: newMetrics(opts.Registerer)}
	s.log = newErrorLog(opts.Logger, s.metrics)
	if opts.Path == "" {
		s.state.Store(&state{contents: &contents{}})
		return s, nil
	}

	var err error
	if s.copy, err = newPrivateFile(); err != nil {
		return nil, s.inFile(fmt.Errorf("create a private copy: %w", err))
	}
	if err := s.loadFirst(previous); err != nil {
		s.Close()
		return nil, s.inFile(err)
	}
	return s, nil
}

func (s *Store) loadFirst(previous *Store) (err error) {
	first := &state{sources: &sources{}}
	if previous != nil {
		first = previous.state.Load()
	} else if first.contents, err = load(s.opts.Path, first.sources, s.opts.Clock.Now()); err != nil {
		return err
	}
	if err := s.writeCopy(first.contents); err != nil {
		return err
	}
	s.publish(first)
	return nil
}

func (s *Store) inFile(err error) error { return yamlfile.In("--web.config.file="+s.opts.Path, err) }

// writeCopy puts the users and headers of c in force, if exporter-toolkit accepts them.
func (s *Store) writeCopy(c *contents) error {
	text, err := yaml.Marshal(c.handler)
	if err != nil {
		return err
	}
	return s.copy.Replace(text, web.Validate)
}

func (s *Store) publish(next *state) {
	s.state.Store(next)
	if next.tls != nil {
		s.metrics.expiry.Set(float64(next.tls.chain.End().Unix()))
	}
}

// Close removes the private copy. Serve must have returned.
func (s *Store) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.copy != nil && !s.mu.closed {
		s.copy.Close()
	}
	s.mu.closed = true
}

// Run follows changes of the files, and disconnects clients that have lost their access, until ctx ends.
func (s *Store) Run(ctx context.Context) {
	for s.copy != nil && backoff.Sleep(ctx, checkInterval) {
		// An error may end by itself: a certificate becomes valid, or file descriptors become free.
		s.reloadIf(func(seen *sources) bool { return s.state.Load().err != nil || seen.changed() })
		s.disconnectWithdrawn(ctx)
	}
}

// Reload reads the files at once. If they can't be put in force, it returns an error, and the previous contents stay.
func (s *Store) Reload() error {
	if s.copy == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reloadLocked()
	return s.inFile(s.state.Load().err)
}

// SetGuarded says whether barograph.access is in force. It then replaces the users of the file.
func (s *Store) SetGuarded(guarded bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.copy == nil || s.mu.guarded == guarded || s.mu.closed {
		return
	}
	s.mu.guarded = guarded

	// The users must go even if the file is invalid at present, since exporter-toolkit would refuse every token.
	if current := *s.state.Load(); guarded && len(current.handler.Users) > 0 {
		current.contents = new(*current.contents)
		current.handler.Users = nil
		if s.writeCopy(current.contents) == nil { // Otherwise the reload reports that the users are missing.
			s.publish(&current)
		}
	}
	s.reloadLocked()
}

// refresh loads the files if they have changed.
func (s *Store) refresh() { s.reloadIf((*sources).changed) }

func (s *Store) reloadIf(changed func(*sources) bool) {
	seen := s.state.Load().sources
	if !changed(seen) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := s.state.Load().sources; now == seen || changed(now) {
		s.reloadLocked()
	}
}

func (s *Store) reloadLocked() {
	if s.mu.closed {
		return
	}
	before := s.state.Load()
	next := &state{sources: &sources{}}
	next.contents, next.pending, next.err = s.loadSuccessorLocked(before.contents, next.sources)
	if next.err != nil {
		next.contents = before.contents
	}
	s.publish(next)
	s.logChange(before, next)
}

func (s *Store) loadSuccessorLocked(current *contents, from *sources) (_ *contents, pending string, _ error) {
	next, err := load(s.opts.Path, from, s.opts.Clock.Now())
	if err != nil {
		return nil, "", err
	}
	if err := current.checkSuccessor(next, s.mu.guarded); err != nil {
		return nil, "", err
	}
	if err := current.tls.checkSuccessor(next.tls, s.opts.Clock.Now()); err != nil {
		return nil, "", err
	}
	next, pending = current.keepFixed(*next)
	if err := s.writeCopy(next); err != nil {
		return nil, "", err
	}
	return next, pending, nil
}

func (s *Store) logChange(before, next *state) {
	logger := s.opts.Logger.With("file", s.opts.Path)
	switch {
	case next.err != nil && (before.err == nil || before.err.Error() != next.err.Error()):
		logger.Error("Could not load the web configuration; the previous one stays in force", "err", next.err)
	case next.err != nil:
	case next.pending != "" && next.pending != before.pending:
		logger.Warn("A change of the web configuration needs a restart", "change", next.pending)
	case before.err != nil || !next.sources.equal(before.sources):
		logger.Info("Loaded the web configuration")
	}
}

// Status returns what may be wrong.
func (s *Store) Status() Status {
	current := s.state.Load()
	status := Status{Err: current.err, Pending: current.pending}
	if senders := s.plain.Recent(time.Now()); len(senders) > 0 {
		status.PlainSender = senders[0].String()
	}
	if current.tls != nil {
		status.Chain = current.tls.chain
	}
	return status
}

// TLS reports whether the ports serve TLS. That does not change.
func (s *Store) TLS() bool { return s.state.Load().tls != nil }

// HasUsers reports whether exporter-toolkit checks passwords.
func (s *Store) HasUsers() bool { return len(s.state.Load().handler.Users) > 0 }

// ChecksClients reports whether every client needs a password, or a certificate that is verified.
func (s *Store) ChecksClients() bool { return s.state.Load().checksClients() }

// LacksCertificate reports whether a request comes without a client certificate, although only certain names are allowed. The
// handshake admits such clients if certificates are optional.
func (s *Store) LacksCertificate(r *http.Request) bool {
	return r.TLS != nil && len(r.TLS.PeerCertificates) == 0 && s.state.Load().tls.restrictsNames()
}
