package oidc

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/prometheus/common/config"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/cmd/barograph/web/access/oidc/oidctest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var alice = oidctest.Claims{"sub": "alice"}

func users(name string) (admin, ok bool) {
	return name == "ops", name == "ops" || name == "alice" || name == "bob"
}

func settingsFor(issuer string) *Settings {
	return &Settings{Issuer: issuer, Audience: oidctest.Audience, Claim: "sub", MatchUserNames: true, HTTPClient: config.DefaultHTTPClientConfig}
}

func start(t *testing.T, p *oidctest.Provider, opts Options) *Verifier {
	t.Helper()
	if opts.FetchPause == 0 {
		opts.FetchPause = time.Millisecond
	}
	v := New(opts)
	v.Apply(settingsFor(p.URL), users)
	var running sync.WaitGroup
	running.Go(func() { v.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return v
}

func accepts(t *testing.T, v *Verifier, token string) {
	t.Helper()
	user, err := v.Verify(t.Context(), token)
	require.NoError(t, err)
	require.Equal(t, "alice", user)
}

func rejects(t *testing.T, v *Verifier, token string, want error) {
	t.Helper()
	user, err := v.Verify(t.Context(), token)
	require.ErrorIs(t, err, want)
	require.Empty(t, user)
}

func TestInvalidTokens(t *testing.T) {
	p := oidctest.New(t)
	v := start(t, p, Options{})
	accepts(t, v, p.Token(alice))
	accepts(t, v, p.Token(oidctest.Claims{
		"sub": "alice", "aud": []string{"other", oidctest.Audience}, "exp": time.Now().Unix() - 1, "nbf": time.Now().Add(leeway / 2).Unix(),
	}))
	for want, token := range p.Invalid(alice) {
		_, err := v.Verify(t.Context(), token)
		require.ErrorContains(t, err, want)
	}
	rejects(t, v, p.Token(oidctest.Claims{"sub": "ops"}), ErrNoUser)
	rejects(t, v, p.Token(oidctest.Claims{"sub": nil}), errNoClaim)
	rejects(t, v, oidctest.New(t).Token(oidctest.Claims{"sub": "alice", "iss": p.URL}), errUnknownKey)
}

func TestKindsOfKeys(t *testing.T) {
	p := oidctest.New(t)
	v := start(t, p, Options{})
	strong, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	weak, err := rsa.GenerateKey(rand.Reader, 1024)
	require.NoError(t, err)
	_, edwards, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)

	p.Use(strong, jose.RS256, "1")
	accepts(t, v, p.Token(alice))
	p.Use(strong, jose.PS256, "1")
	pss := p.Token(alice)
	p.Use(strong, jose.RS256, "1")
	rejects(t, v, pss, errUnknownKey)
	p.Use(edwards, jose.EdDSA, "")
	accepts(t, v, p.Token(alice))
	p.Use(weak, jose.RS256, "2")
	rejects(t, v, p.Token(alice), ErrUnavailable)
}

func TestNewKeyWithAnOldID(t *testing.T) {
	p := oidctest.New(t)
	v := start(t, p, Options{})
	var tokens []string
	for range 2 {
		_, key, err := ed25519.GenerateKey(rand.Reader)
		require.NoError(t, err)
		p.Use(key, jose.EdDSA, "same")
		tokens = append(tokens, p.Token(alice))
		accepts(t, v, tokens[len(tokens)-1])
	}
	rejects(t, v, tokens[0], errSignature)
}

// logLines passes on what is logged, while there is room.
type logLines chan string

func (l logLines) Write(p []byte) (int, error) {
	select {
	case l <- string(p):
	default:
	}
	return len(p), nil
}

func TestEmptyKeySet(t *testing.T) {
	p, log := oidctest.New(t), make(logLines, 1)
	v := start(t, p, Options{RefreshInterval: 10 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(log, nil))})
	token := p.Token(alice)
	accepts(t, v, token)
	p.Empty.Store(true)
	require.Contains(t, <-log, "The key set of the identity provider is empty")
	rejects(t, v, token, ErrUnavailable)
	p.Empty.Store(false)
	require.Contains(t, <-log, "again")
	accepts(t, v, token)
}

func TestRotation(t *testing.T) {
	p := oidctest.New(t)
	v := start(t, p, Options{})
	old := p.Token(alice)
	accepts(t, v, old)
	p.Rotate()
	accepts(t, v, p.Token(alice))
	rejects(t, v, old, errUnknownKey)
}

func TestWithdrawnKeyEndsCachedTokens(t *testing.T) {
	p := oidctest.New(t)
	v := start(t, p, Options{RefreshInterval: 10 * time.Millisecond})
	token := p.Token(alice)
	accepts(t, v, token)
	p.Rotate()
	require.Eventually(t, func() bool {
		_, err := v.Verify(t.Context(), token)
		return err != nil
	}, time.Minute, time.Millisecond)
}

func TestOutageAndReload(t *testing.T) {
	p := oidctest.New(t)
	p.Down.Store(true)
	v := start(t, p, Options{})
	token := p.Token(alice)
	rejects(t, v, token, ErrUnavailable)
	p.Down.Store(false)
	accepts(t, v, token)

	p.Down.Store(true)
	p.Rotate()
	rejects(t, v, p.Token(alice), ErrUnavailable)
	v.Apply(settingsFor(p.URL), users)
	accepts(t, v, token)

	s := settingsFor(p.URL)
	s.Audience = "other"
	v.Apply(s, users)
	rejects(t, v, token, errAudience)
	v.Apply(settingsFor(p.URL), func(string) (admin, ok bool) { return true, true })
	rejects(t, v, token, ErrNoUser)

	s = settingsFor(p.URL)
	s.JWKSURL = p.URL + "/keys"
	v.Apply(s, users)
	rejects(t, v, token, ErrUnavailable)
	p.Down.Store(false)
	accepts(t, v, p.Token(alice))
	v.Apply(nil, nil)
	rejects(t, v, p.Token(alice), errDisabled)
}

func TestUnknownKeysAreLimited(t *testing.T) {
	p := oidctest.New(t)
	token := p.Token(alice)
	v := start(t, p, Options{FetchPause: time.Hour})
	require.Eventually(t, func() bool { return len(v.state.Load().keys.keys) == 1 }, time.Minute, time.Millisecond)
	p.Rotate()
	unknown := p.Token(alice)
	ctx, cancel := context.WithCancel(t.Context())
	errs := make(chan error, 2*maxWaiting)
	for range cap(errs) {
		go func() {
			_, err := v.Verify(ctx, unknown)
			errs <- err
		}()
	}
	for i := range cap(errs) {
		if i == maxWaiting {
			require.Len(t, v.waiting, maxWaiting)
			accepts(t, v, token)
			cancel()
		}
		require.ErrorIs(t, <-errs, ErrUnavailable)
	}
	cancel()
	require.EqualValues(t, 1, p.Fetches.Load())
}

func TestCache(t *testing.T) {
	p := oidctest.New(t)
	v := start(t, p, Options{})
	token := p.Token(alice)
	accepts(t, v, token)
	s := v.state.Load()
	require.Len(t, s.mu.verified, 1)
	_, err := s.verify(token, time.Now().Add(time.Hour+leeway))
	require.ErrorIs(t, err, errExpired)
	for i := range maxCached + 10 {
		s.remember(sha256.Sum256(fmt.Append(nil, i)), verified{})
	}
	require.Len(t, s.mu.verified, maxCached)
}
