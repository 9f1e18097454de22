package client

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"

	"github.com/prometheus/common/config"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/secretfile"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// authKeys are the keys that set the Authorization header.
const authKeys = "basic_auth, authorization, oauth2, sigv4, azuread and google_iam"

// signer wraps a transport so that its requests carry the credentials of a cloud provider. It may use the network to find
// them.
type signer func(ctx context.Context, next http.RoundTripper) (http.RoundTripper, error)

// signerParser returns the function that parses the value of key, or nil if key does not configure a signer.
func signerParser(key string) func(*yaml.Node) (signer, error) {
	switch key {
	case "sigv4":
		return parseSigV4
	case "azuread":
		return parseAzureAD
	case "google_iam":
		return parseGoogleIAM
	}
	return nil
}

// withoutSigners returns an entry without the keys of signers, whose types exist only in some builds.
func withoutSigners(n *yaml.Node) *yaml.Node {
	rest := *n
	rest.Content = nil
	for i := 0; i+1 < len(n.Content); i += 2 {
		if signerParser(n.Content[i].Value) == nil {
			rest.Content = append(rest.Content, n.Content[i], n.Content[i+1])
		}
	}
	return &rest
}

// parseSigner returns the signer of the entry n, or nil if it has none. h must have been validated.
func parseSigner(n *yaml.Node, h *config.HTTPClientConfig) (signer, error) {
	authenticated := h.BasicAuth != nil || h.Authorization != nil || h.OAuth2 != nil
	var key, value *yaml.Node
	for i := 0; i+1 < len(n.Content); i += 2 {
		if signerParser(n.Content[i].Value) == nil || n.Content[i+1].Tag == "!!null" {
			continue
		}
		key, value = n.Content[i], n.Content[i+1]
		if authenticated {
			return nil, yamlfile.At(key, "at most one of %s may be set", authKeys)
		}
		authenticated = true
	}
	if key == nil {
		return nil, nil
	}
	s, err := signerParser(key.Value)(value)
	return s, withLine(err, key.Line)
}

// signingTransport sets up its signer with the first request, and with each later one until that succeeds. A credential
// service that is down therefore delays neither a start nor a reload, and the samples wait for it.
type signingTransport struct {
	signer signer
	next   http.RoundTripper
	setup  chan struct{} // a lock that can be awaited with a context
	signed atomic.Pointer[http.RoundTripper]
}

func newSigningTransport(s signer, next http.RoundTripper) *signingTransport {
	return &signingTransport{signer: s, next: next, setup: make(chan struct{}, 1)}
}

// RoundTrip implements http.RoundTripper.
func (t *signingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if secretfile.HasLeftHost(req) {
		return t.next.RoundTrip(req)
	}

	if t.signed.Load() == nil {
		if err := t.setUp(req.Context()); err != nil {
			if req.Body != nil {
				_ = req.Body.Close()
			}
			return nil, fmt.Errorf("find credentials: %w", err)
		}
	}
	// Some signers change the request, which a RoundTripper must not do.
	return (*t.signed.Load()).RoundTrip(req.Clone(req.Context()))
}

func (t *signingTransport) setUp(ctx context.Context) error {
	select {
	case t.setup <- struct{}{}:
		defer func() { <-t.setup }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if t.signed.Load() != nil {
		return nil
	}
	signed, err := t.signer(ctx, t.next)
	if err == nil {
		t.signed.Store(&signed)
	}
	return err
}

// CloseIdleConnections is called by http.Client.
func (t *signingTransport) CloseIdleConnections() {
	(&http.Client{Transport: t.next}).CloseIdleConnections()
}
