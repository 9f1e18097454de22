package oidc

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/go-jose/go-jose/v4"
	"github.com/prometheus/common/config"
	"github.com/prometheus/common/version"

	"github.com/barograph-db/barograph/storage/base/redact"
	"github.com/barograph-db/barograph/storage/base/secretfile"
)

const (
	maxDocumentBytes = 1 << 20
	maxKeys          = 256
	maxRedirects     = 5
	// maxCandidates limits the signature checks for one token, which need not name its key.
	maxCandidates = 4
	// Shorter RSA keys are unsafe, and longer ones make forged tokens expensive to reject.
	minRSABits, maxRSABits = 2048, 8192
)

// keySet holds the provider's signing keys. It is immutable.
type keySet struct {
	keys   []jose.JSONWebKey
	digest [sha256.Size]byte // of the document
}

// candidates returns the keys that may have signed a token with this header.
func (s *keySet) candidates(h jose.Header) (keys []any) {
	for _, k := range s.keys {
		if len(keys) < maxCandidates && (h.KeyID == "" || h.KeyID == k.KeyID) && (k.Algorithm == "" || k.Algorithm == h.Algorithm) {
			keys = append(keys, k.Key)
		}
	}
	return keys
}

// parseKeys decodes a key set. It skips the keys that it cannot use, as RFC 7517 asks.
func parseKeys(document []byte) (*keySet, error) {
	var raw struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if json.Unmarshal(document, &raw) != nil || raw.Keys == nil {
		return nil, errors.New("the response is not a JSON Web Key Set")
	}
	if len(raw.Keys) > maxKeys {
		return nil, fmt.Errorf("the key set has %d keys, and the limit is %d", len(raw.Keys), maxKeys)
	}
	set := &keySet{digest: sha256.Sum256(document)}
	for _, text := range raw.Keys {
		var k jose.JSONWebKey
		if k.UnmarshalJSON(text) == nil && (k.Use == "" || k.Use == "sig") && usable(k.Key) {
			set.keys = append(set.keys, k)
		}
	}
	return set, nil
}

// usable reports whether a key is a public one. A symmetric or private key that has been published proves nothing.
func usable(key any) bool {
	switch key := key.(type) {
	case *rsa.PublicKey:
		return key.N.BitLen() >= minRSABits && key.N.BitLen() <= maxRSABits
	case *ecdsa.PublicKey, ed25519.PublicKey:
		return true
	}
	return false
}

// fetchKeys asks the provider for its keys. The client is made for each fetch, so that it sees renewed files.
func fetchKeys(ctx context.Context, s *Settings) (*keySet, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	client, err := secretfile.NewClient(s.HTTPClient, "oidc", config.WithKeepAlivesDisabled(), config.WithUserAgent(version.ComponentUserAgent("barograph")))
	if err != nil {
		return nil, fmt.Errorf("create the HTTP client: %w", err)
	}
	// A provider that uses HTTPS must not send the node to an address without it.
	plain := strings.HasPrefix(cmp.Or(s.JWKSURL, s.Issuer), "http:")
	if client.CheckRedirect == nil {
		client.CheckRedirect = func(r *http.Request, via []*http.Request) error {
			if len(via) > maxRedirects {
				return errors.New("too many redirects")
			}
			return checkURL(r.URL.String(), plain)
		}
	}
	address := s.JWKSURL
	if address == "" {
		if address, err = discover(ctx, client, s.Issuer); err != nil {
			return nil, fmt.Errorf("fetch the discovery document: %w", err)
		}
		if err := checkURL(address, plain); err != nil {
			return nil, fmt.Errorf("jwks_uri of the discovery document: %w", err)
		}
	}
	document, err := get(ctx, client, address)
	if err != nil {
		return nil, fmt.Errorf("fetch the key set: %w", err)
	}
	return parseKeys(document)
}

// discover returns the address of an issuer's key set.
func discover(ctx context.Context, client *http.Client, issuer string) (string, error) {
	document, err := get(ctx, client, strings.TrimSuffix(issuer, "/")+"/.well-known/openid-configuration")
	if err != nil {
		return "", err
	}
	var provider struct {
		Issuer string `json:"issuer"`
		Keys   string `json:"jwks_uri"`
	}
	if err := json.Unmarshal(document, &provider); err != nil {
		return "", err
	}
	if provider.Issuer != issuer {
		return "", fmt.Errorf("the provider calls itself %.200q, but the configured issuer is %q", provider.Issuer, issuer)
	}
	return provider.Keys, nil
}

func get(ctx context.Context, client *http.Client, address string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, redact.Error(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the provider responded with status %d", resp.StatusCode)
	}
	document, err := io.ReadAll(io.LimitReader(resp.Body, maxDocumentBytes+1))
	if len(document) > maxDocumentBytes {
		return nil, fmt.Errorf("the response is larger than %d bytes", maxDocumentBytes)
	}
	return document, err
}
