package apiclient

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/prometheus/common/config"
	"github.com/prometheus/common/version"

	"github.com/barograph-db/barograph/storage/base/secretfile"
)

const (
	// DefaultTimeout limits a request, including the reading of its response.
	DefaultTimeout = time.Minute
	// NoTimeout is the timeout of a request that only its context limits.
	NoTimeout time.Duration = -1
	// DefaultMaxBytes is how much of a response is read. It is enough for an error or a summary.
	DefaultMaxBytes = 64 << 10
)

// Options describe how to reach a server.
type Options struct {
	// URL is the server's address. Messages show it, so it must not contain credentials.
	URL *url.URL
	// Config has the credentials, the headers and the settings of TLS.
	Config config.HTTPClientConfig
	// Tenant is sent in the header X-Scope-OrgID, unless it is empty.
	Tenant string
	// CredentialsRemedy tells the user what to do if the server responds with the status 401.
	CredentialsRemedy string
	// RedirectRemedy takes its place if the response comes from another server, which did not get the credentials.
	RedirectRemedy string
}

// Client sends requests to one server.
type Client struct {
	// URL is the server's address, without credentials.
	URL *url.URL
	// HTTP adds the credentials. It has no timeout.
	HTTP *http.Client
}

// New returns a Client. An error means that opts.Config is invalid.
func New(opts Options) (*Client, error) {
	agent := config.WithUserAgent(version.ComponentUserAgent("barograph"))
	trusted, err := secretfile.NewClient(opts.Config, "barograph", agent)
	if err != nil {
		return nil, err
	}
	others, err := secretfile.NewClient(withoutCredentials(opts.Config), "barograph", agent, config.WithKeepAlivesDisabled())
	if err != nil {
		return nil, err
	}

	transport := &credentialTransport{opts: opts, trusted: trusted, others: others}
	return &Client{URL: opts.URL, HTTP: &http.Client{Transport: transport}}, nil
}

// Limits bound one request.
type Limits struct {
	// Timeout is the time for the request and its response, or NoTimeout. The default is DefaultTimeout.
	Timeout time.Duration
	// MaxBytes is how much of the response is read. The default is DefaultMaxBytes.
	MaxBytes int
}

// Do builds a request, and sends it like Send.
func (c *Client) Do(ctx context.Context, r Request, limits Limits) (*Response, error) {
	req, err := r.Build(ctx, c.URL)
	if err != nil {
		return nil, err
	}
	return c.Send(req, limits)
}

// Send sends a request once, and reads the response. No status is an error. It is one attempt of a Caller.
//
// If the server cannot be reached, the response is nil, and the error names the URL. If the body cannot be read to its end, Send
// returns both the error and what it has of the response.
func (c *Client) Send(req *http.Request, limits Limits) (*Response, error) {
	limited := *c.HTTP
	if limits.Timeout != NoTimeout {
		limited.Timeout = cmp.Or(limits.Timeout, DefaultTimeout)
	}
	resp, err := limited.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	body, truncated, err := ReadAtMost(resp.Body, cmp.Or(limits.MaxBytes, DefaultMaxBytes))
	return &Response{Status: resp.Status, StatusCode: resp.StatusCode, Header: resp.Header, Body: body, Truncated: truncated}, err
}

// ReadAtMost reads up to limit bytes, and reports whether there are more. It is for callers that stream some responses.
func ReadAtMost(from io.Reader, limit int) (body []byte, truncated bool, err error) {
	body, err = io.ReadAll(io.LimitReader(from, int64(limit)+1))
	if len(body) > limit {
		return body[:limit], true, err
	}
	return body, false, err
}

// WithoutURL returns only the cause of an error that says that a server cannot be reached, since a URL with its parameters may be
// too long for a message. It returns other errors unchanged.
func WithoutURL(err error) error {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return failed.Err
	}
	return err
}
