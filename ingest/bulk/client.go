package bulk

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/base/redact"
)

// ErrUnsupported is returned if the server has no endpoint for chunks.
var ErrUnsupported = httpretry.Permanent(errors.New("the server does not accept chunks; check that the URL leads to a Barograph of a supported release"))

const (
	// maxResponseBytes is how much of a response is read.
	maxResponseBytes = 1 << 20
	describeTimeout  = 30 * time.Second
	// requestTimeout is longer than the server's own, whose error says more.
	requestTimeout = importTimeout + 2*time.Minute
)

// Client calls the endpoint of one server. It is safe for concurrent use.
type Client struct {
	url     *url.URL
	http    *http.Client
	maxBody atomic.Int64 // from the last Target; 0 if unknown

	mu struct {
		sync.Mutex
		// began is the Time of the first Target, and oldestSent the oldest timestamp in any request.
		began, oldestSent int64
	}
}

// NewClient returns a Client for the server at base. c provides TLS and authentication.
func NewClient(base *url.URL, c *http.Client) *Client {
	client := &Client{url: base.JoinPath(Path), http: c}
	client.mu.oldestSent = math.MaxInt64
	return client
}

// Describe asks the server which samples it accepts. It does not retry. Later Senders respect the body limit from the start.
func (c *Client) Describe(ctx context.Context) (Target, error) {
	t, err := c.describe(ctx, nil)
	if err != nil {
		return Target{}, err
	}
	t.ClusterID, t.Retention = printable(t.ClusterID), printable(t.Retention)
	c.maxBody.Store(t.MaxBodyBytes)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.began = cmp.Or(c.mu.began, t.Time)
	return t, nil
}

func (c *Client) describe(ctx context.Context, params url.Values) (Target, error) {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()

	address, query := c.url.Clone(), c.url.Query()
	maps.Copy(query, params)
	address.RawQuery = query.Encode()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), nil)
	if err != nil {
		return Target{}, err
	}
	return call[Target](c.http, req)
}

// post sends one bundle, once. received is SenderOptions.Received.
func (c *Client) post(ctx context.Context, body []byte, received bool) (Result, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url.String(), bytes.NewReader(body))
	if err != nil {
		return Result{}, err
	}
	req.Header.Set("Content-Type", ContentType)
	if received {
		req.Header.Set(receivedHeader, "true")
	}
	// Otherwise a server that rejects the request closes the connection during the upload, and its response is lost.
	req.Header.Set("Expect", "100-continue")
	r, err := call[Result](c.http, req)
	r.FirstDisplaced, r.FirstReplaced, r.Conflicts.First = printable(r.FirstDisplaced), printable(r.FirstReplaced), printable(r.Conflicts.First)
	for i := range r.Rejected {
		rej := &r.Rejected[i]
		rej.ID, rej.Message, rej.First = printable(rej.ID), printable(rej.Message), printable(rej.First)
	}
	return r, err
}

// call returns the data of a response. A response with status 400 has data if only a part of the request was rejected.
func call[T any](c *http.Client, req *http.Request) (data T, _ error) {
	resp, err := c.Do(req)
	if err != nil {
		return data, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err != nil {
		return data, fmt.Errorf("read the response: %w", err)
	}
	var r envelope.Of[*T] // Its data is missing if the request has failed as a whole.
	if json.Unmarshal(body, &r) != nil {
		r = envelope.Of[*T]{}
	}
	text := r.Error
	switch status := resp.StatusCode; {
	case resp.Request != nil && resp.Request.Method != req.Method:
		text = "the request was redirected to " + redact.Text(resp.Request.URL.String()) + " without its body"
	case r.Data != nil && (status == http.StatusOK || status == http.StatusBadRequest):
		return *r.Data, nil
	case status == http.StatusOK, status == http.StatusNotFound, status == http.StatusMethodNotAllowed, status == http.StatusNotImplemented:
		return data, ErrUnsupported
	case r.Error == "":
		text = string(body)
	}
	return data, refusal(resp.StatusCode, resp.Header, text)
}

// refusal returns the error for a response that rejects a whole request.
func refusal(status int, header http.Header, text string) error {
	return httpretry.WithStatus(fmt.Errorf("the server responded with %d %s: %s", status, http.StatusText(status), printable(text)), status, header)
}

// printable shortens a text from a server, and replaces the characters that a terminal would interpret.
func printable(s string) string {
	const maxBytes = 1 << 10
	if len(s) > maxBytes {
		s = ingest.Clip(s)
	}
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		if unicode.IsGraphic(r) {
			return r
		}
		return ' '
	}, s))
}
