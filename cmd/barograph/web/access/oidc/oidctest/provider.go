package oidctest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"
)

// Audience is the audience of a provider's tokens.
const Audience = "barograph"

// Claims replace the default claims of a token. A nil value removes one.
type Claims map[string]any

// Provider publishes one key at a time, and signs tokens with it.
type Provider struct {
	// URL is the issuer.
	URL string
	// Down makes the provider abort all requests.
	Down atomic.Bool
	// Empty makes it publish no keys.
	Empty atomic.Bool
	// Fetches counts the responses with the key set.
	Fetches atomic.Int64

	t   *testing.T
	key atomic.Pointer[jose.JSONWebKey]
}

// New starts a provider, which stops at the end of the test.
func New(t *testing.T) *Provider {
	t.Helper()
	p := &Provider{t: t}
	p.Rotate()
	server := httptest.NewServer(http.HandlerFunc(p.serve))
	t.Cleanup(server.Close)
	p.URL = server.URL
	return p
}

func (p *Provider) serve(w http.ResponseWriter, r *http.Request) {
	var document any
	switch {
	case p.Down.Load():
		panic(http.ErrAbortHandler)
	case r.URL.Path == "/.well-known/openid-configuration":
		document = map[string]string{"issuer": "http://" + r.Host, "jwks_uri": "http://" + r.Host + "/keys"}
	case r.URL.Path == "/keys" && p.Empty.Load():
		document = jose.JSONWebKeySet{Keys: []jose.JSONWebKey{}}
	case r.URL.Path == "/keys":
		p.Fetches.Add(1)
		document = jose.JSONWebKeySet{Keys: []jose.JSONWebKey{p.key.Load().Public()}}
	default:
		http.NotFound(w, r)
		return
	}
	_ = json.NewEncoder(w).Encode(document) // An error means that the client has gone.
}

// Rotate withdraws the key, and publishes a new one.
func (p *Provider) Rotate() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(p.t, err)
	p.Use(key, jose.ES256, rand.Text())
}

// Use replaces the key by a given one.
func (p *Provider) Use(key crypto.Signer, algorithm jose.SignatureAlgorithm, id string) {
	p.key.Store(&jose.JSONWebKey{Key: key, KeyID: id, Algorithm: string(algorithm), Use: "sig"})
}

// Token returns a signed token. By default it is valid for an hour.
func (p *Provider) Token(claims Claims) string {
	key := p.key.Load()
	return p.sign(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(key.Algorithm), Key: key}, claims)
}

// Invalid returns tokens that must be rejected although they have the claims, by a part of the expected error.
func (p *Provider) Invalid(claims Claims) map[string]string {
	with := func(name string, value any) string {
		changed := maps.Clone(claims)
		changed[name] = value
		return p.Token(changed)
	}
	key := p.key.Load()
	public, err := x509.MarshalPKIXPublicKey(key.Public().Key)
	require.NoError(p.t, err)
	valid, other := strings.Split(p.Token(claims), "."), strings.Split(with("jti", "other"), ".")
	none := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none","kid":"` + key.KeyID + `"}`))
	return map[string]string{
		"has expired":                   with("exp", time.Now().Add(-time.Minute).Unix()),
		"no expiry":                     with("exp", nil),
		"not valid yet":                 with("nbf", time.Now().Add(time.Hour).Unix()),
		"another audience":              with("aud", []string{"other"}),
		"for another":                   with("aud", nil),
		"another issuer":                with("iss", p.URL+"/other"),
		"too large":                     with("padding", strings.Repeat("x", 16<<10)),
		"invalid signature":             valid[0] + "." + other[1] + "." + valid[2],
		"well-formed":                   "a.b.c",
		"asymmetric algorithm":          none + "." + valid[1] + ".",
		"not signed with an asymmetric": p.sign(jose.SigningKey{Algorithm: jose.HS256, Key: jose.JSONWebKey{Key: public, KeyID: key.KeyID}}, claims),
	}
}

func (p *Provider) sign(key jose.SigningKey, claims Claims) string {
	all := Claims{"iss": p.URL, "aud": Audience, "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(all, claims)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	payload, err := json.Marshal(all)
	require.NoError(p.t, err)
	signer, err := jose.NewSigner(key, nil)
	require.NoError(p.t, err)
	signed, err := signer.Sign(payload)
	require.NoError(p.t, err)
	token, err := signed.CompactSerialize()
	require.NoError(p.t, err)
	return token
}
