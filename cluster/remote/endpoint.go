package remote

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/storage/base/redact"
)

const (
	contentType = "application/octet-stream"
	// maxErrorBytes is how much of the body of an error response is shown.
	maxErrorBytes = 512
)

// ErrBusy is wrapped by the error for a response with status 429.
var ErrBusy = errors.New("429 Too Many Requests")

// Endpoint is an API that every node of a region serves. Its requests must be safe to repeat.
type Endpoint struct {
	// Path is appended to the URL of a node.
	Path string
	// ConfigKey is the section of the configuration file that holds the credentials.
	ConfigKey string
	// Unsupported explains the statuses 404 and 405.
	Unsupported string
}

// Request is a request to one node.
type Request struct {
	// URL is the base URL of the node.
	URL string
	// Header has additional headers; it may be nil.
	Header http.Header
	Body   []byte
	// Progress, if not nil, is called whenever a part of the body has been sent.
	Progress func()
}

// Response is a response with status 200. The caller must close it.
type Response struct {
	io.ReadCloser
	Header http.Header
	url    *url.URL
}

// URL returns the URL of the request, without credentials.
func (r *Response) URL() string { return redact.Text(r.url.String()) }

// StatusError is a response with another status than 200.
type StatusError struct {
	Code int
	// Rejected is set if Barograph itself has refused the credentials, and not a proxy before it.
	Rejected bool
	text     string
}

// Error implements error.
func (e *StatusError) Error() string { return e.text }

// Post sends a request, and returns as soon as the header of the response has arrived. Any status but 200 is an error.
func (e Endpoint) Post(ctx context.Context, client *http.Client, r Request) (*Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(r.URL, "/")+e.Path, bytes.NewReader(r.Body))
	if err != nil {
		return nil, err
	}
	if r.Progress != nil {
		body := func() io.ReadCloser { return io.NopCloser(progressReader{bytes.NewReader(r.Body), r.Progress}) }
		req.Body, req.GetBody = body(), func() (io.ReadCloser, error) { return body(), nil }
	}
	maps.Copy(req.Header, r.Header)
	req.Header.Set("Content-Type", contentType)
	// An idle connection may have been closed, for example by a restart of the node. With this key, which is not sent,
	// net/http repeats the request on a new connection.
	req.Header["Idempotency-Key"] = nil
	resp, err := client.Do(req)
	if err != nil {
		return nil, redact.Error(err)
	}
	if resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		if resp.StatusCode == http.StatusTooManyRequests {
			return nil, redact.Error(fmt.Errorf("%s answers %w: %s", req.URL, ErrBusy, e.explain(resp)))
		}
		text := redact.Text(fmt.Sprintf("%s answers %s: %s", req.URL, resp.Status, e.explain(resp)))
		return nil, &StatusError{Code: resp.StatusCode, Rejected: isChallenge(resp.Header), text: text}
	}
	return &Response{ReadCloser: resp.Body, Header: resp.Header, url: req.URL}, nil
}

// isChallenge reports whether a response has Barograph's request for other credentials. The one for the users of --web.config.file
// has no realm, unlike that of a proxy.
func isChallenge(h http.Header) bool {
	return slices.ContainsFunc(h.Values("WWW-Authenticate"), func(challenge string) bool {
		return challenge == "Basic" || strings.HasPrefix(challenge, `Bearer realm="Barograph"`)
	})
}

// explain returns the reason for an error status.
func (e Endpoint) explain(resp *http.Response) string {
	text, _ := io.ReadAll(io.LimitReader(resp.Body, maxErrorBytes)) // The status is reported even without it.
	switch resp.StatusCode {
	case http.StatusNotFound, http.StatusMethodNotAllowed:
		return e.Unsupported
	case http.StatusUnauthorized:
		return "check the credentials in " + e.ConfigKey
	case http.StatusForbidden:
		return "check that the user in " + e.ConfigKey + " has the role copy"
	}
	return strings.ToValidUTF8(strings.TrimSpace(string(text)), "?")
}

// progressReader calls progress after each read that returned data.
type progressReader struct {
	io.Reader
	progress func()
}

// Read implements io.Reader.
func (r progressReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if n > 0 {
		r.progress()
	}
	return n, err
}
