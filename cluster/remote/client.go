package remote

import (
	"context"
	"fmt"
	"net"
	"net/http"

	promconfig "github.com/prometheus/common/config"

	"github.com/barograph-db/barograph/storage/base/secretfile"
)

// DialFunc opens a TCP connection.
type DialFunc func(ctx context.Context, addr string) (net.Conn, error)

// NewClient returns an HTTP client for another region, from a validated configuration. dial may be nil.
//
// The client does not use HTTP/2, whose requests share one connection and would all stall if it were dead.
//
// Some mistakes, such as a missing CA file, only show when the client is built. They must not stop a node, so every
// request of the returned client then fails with an error that names configKey.
func NewClient(c promconfig.HTTPClientConfig, configKey string, dial DialFunc) *http.Client {
	opts := []promconfig.HTTPClientOption{promconfig.WithHTTP2Disabled()}
	if dial != nil {
		opts = append(opts, promconfig.WithDialContextFunc(func(ctx context.Context, _, addr string) (net.Conn, error) {
			return dial(ctx, addr)
		}))
	}
	client, err := secretfile.NewClient(c, "region", opts...)
	if err != nil {
		return &http.Client{Transport: failingTransport{fmt.Errorf("%w; correct %s and reload", err, configKey)}}
	}
	return client
}

// failingTransport fails every request.
type failingTransport struct{ err error }

// RoundTrip implements http.RoundTripper.
func (t failingTransport) RoundTrip(*http.Request) (*http.Response, error) { return nil, t.err }
