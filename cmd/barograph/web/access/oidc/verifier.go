package oidc

import (
	"context"
	"crypto/sha256"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/storage/base/backoff"
)

// Verifier verifies tokens. A node has one, which keeps the provider's keys across reloads.
type Verifier struct {
	opts    Options
	metrics metrics
	wake    chan struct{} // asks Run for a fetch
	waiting chan struct{} // has an element for each request that waits for one

	state atomic.Pointer[state] // nil without settings; replaced under mu
	mu    struct {
		sync.Mutex
		next *fetch // has not begun yet
	}
}

// fetch is one attempt to get the keys.
type fetch struct {
	done chan struct{}
	ok   bool // set before done is closed
}

// state is one combination of settings and keys, with the tokens that are valid under it.
type state struct {
	chooser
	keys *keySet
	mu   struct {
		sync.RWMutex
		verified map[[sha256.Size]byte]verified
	}
}

type verified struct {
	user    string
	expires time.Time
}

func newState(c chooser, keys *keySet) *state {
	s := &state{chooser: c, keys: keys}
	s.mu.verified = map[[sha256.Size]byte]verified{}
	return s
}

// New returns a verifier that rejects all tokens until Apply is called.
func New(opts Options) *Verifier {
	opts.ensureDefaults()
	v := &Verifier{opts: opts, metrics: newMetrics(opts.Registerer), wake: make(chan struct{}, 1), waiting: make(chan struct{}, maxWaiting)}
	v.mu.next = &fetch{done: make(chan struct{})}
	return v
}

// Apply replaces the settings, which must be valid, or turns verification off if they are nil. It does not wait for the
// provider. The keys are kept unless the issuer or the address of the key set has changed.
func (v *Verifier) Apply(s *Settings, users Lookup) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if s == nil {
		v.state.Store(nil)
		v.metrics.keys.Set(0)
		return
	}
	keys := &keySet{}
	if old := v.state.Load(); old.sameProvider(s) {
		keys = old.keys
	}
	v.state.Store(newState(newChooser(s, users), keys))
	v.metrics.keys.Set(float64(len(keys.keys)))
	v.requestFetchLocked()
}

func (s *state) sameProvider(other *Settings) bool {
	return s != nil && s.settings.Issuer == other.Issuer && s.settings.JWKSURL == other.JWKSURL
}

func (v *Verifier) requestFetchLocked() *fetch {
	select {
	case v.wake <- struct{}{}:
	default:
	}
	return v.mu.next
}

// Verify returns the name of the user that a token chooses. It may wait a few seconds for the provider's keys.
func (v *Verifier) Verify(ctx context.Context, text string) (user string, err error) {
	if len(text) > maxTokenBytes {
		return "", errTooLarge
	}
	user, err = v.state.Load().verify(text, time.Now())
	if !errors.Is(err, errUnknownKey) && !errors.Is(err, errSignature) { // A new key may have the ID of an old one.
		return user, err
	}
	if !v.awaitKeys(ctx) {
		v.metrics.unavailable.Inc()
		return "", ErrUnavailable
	}
	return v.state.Load().verify(text, time.Now())
}

func (s *state) verify(text string, now time.Time) (string, error) {
	if s == nil {
		return "", errDisabled
	}
	digest := sha256.Sum256([]byte(text))
	s.mu.RLock()
	cached, ok := s.mu.verified[digest]
	s.mu.RUnlock()
	if ok && now.Before(cached.expires) {
		return cached.user, nil
	}
	t, err := parseToken(text, s.settings, now)
	if err != nil {
		return "", err
	}
	claims, err := t.verify(s.keys)
	if err != nil {
		return "", err
	}
	user, ok := s.choose(claims)
	switch {
	case !ok && claimValues(claims, s.settings.Claim) == nil:
		return "", errNoClaim
	case !ok:
		return "", ErrNoUser
	}
	s.remember(digest, verified{user: user, expires: t.expires})
	return user, nil
}

func (s *state) remember(digest [sha256.Size]byte, v verified) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for other := range s.mu.verified {
		if len(s.mu.verified) < maxCached {
			break
		}
		delete(s.mu.verified, other)
	}
	s.mu.verified[digest] = v
}

// awaitKeys waits for the next fetch, and reports whether it succeeded.
func (v *Verifier) awaitKeys(ctx context.Context) bool {
	select {
	case v.waiting <- struct{}{}:
		defer func() { <-v.waiting }()
	default:
		return false
	}
	v.mu.Lock()
	f := v.requestFetchLocked()
	v.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	select {
	case <-f.done:
		return f.ok
	case <-ctx.Done():
		return false
	}
}

// Run keeps the keys up to date until ctx ends.
func (v *Verifier) Run(ctx context.Context) {
	var (
		due     <-chan time.Time
		failure error // of the last fetch
	)
	for {
		select {
		case <-ctx.Done():
			return
		case <-v.wake:
		case <-due:
		}
		err := v.refresh(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, errNoKeys) && !errors.Is(failure, errNoKeys):
			v.opts.Logger.Error("The key set of the identity provider is empty or unusable; all its tokens get 503 until it has keys again", "err", err)
		case err != nil && failure == nil:
			v.opts.Logger.Warn("Could not fetch the keys of the identity provider; only tokens signed with known keys are accepted", "err", err)
		case err == nil && failure != nil:
			v.opts.Logger.Info("Fetched the keys of the identity provider again")
		}
		interval := v.opts.RefreshInterval
		if failure = err; failure != nil {
			interval = min(interval, retryInterval)
		}
		due = time.After(interval)
		if !backoff.Sleep(ctx, v.opts.FetchPause) {
			return
		}
	}
}

// refresh performs the next fetch.
func (v *Verifier) refresh(ctx context.Context) error {
	v.mu.Lock()
	f, before := v.mu.next, v.state.Load()
	v.mu.next = &fetch{done: make(chan struct{})}
	select {
	case <-v.wake: // This fetch also serves the requests since Run woke up.
	default:
	}
	v.mu.Unlock()
	defer close(f.done)
	if before == nil {
		return nil
	}
	v.metrics.fetches.Inc()
	keys, err := fetchKeys(ctx, before.settings)
	if err != nil {
		v.metrics.failures.Inc()
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	current := v.state.Load()
	if f.ok = current.sameProvider(before.settings); f.ok && keys.digest != current.keys.digest {
		v.state.Store(newState(current.chooser, keys))
		v.metrics.keys.Set(float64(len(keys.keys)))
	}
	if len(keys.keys) == 0 { // The old keys may have been revoked, but it is more likely that the provider is at fault.
		f.ok = false
		v.metrics.failures.Inc()
		return errNoKeys
	}
	return nil
}
