package apiclient

import (
	"context"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
)

// FormType is the media type of URL-encoded parameters.
const FormType = "application/x-www-form-urlencoded"

// Request is a call of a server's API.
type Request struct {
	// Method is the HTTP method. The default is GET.
	Method string
	// Path follows the path of the server's URL. Its segments must be escaped.
	Path string
	// Query is added to the parameters of the server's URL, and replaces those with the same names.
	Query url.Values
	// Header and Body may be nil.
	Header http.Header
	Body   io.Reader
	// ContentType is sent in the header of that name, unless it is empty.
	ContentType string
	// Idempotent says that a write is safe to repeat.
	Idempotent bool
}

// Form returns a request whose body has the given parameters.
func Form(method, path string, form url.Values) Request {
	return Request{Method: method, Path: path, Body: strings.NewReader(form.Encode()), ContentType: FormType}
}

// Build returns the HTTP request for the server at a URL.
func (r Request) Build(ctx context.Context, server *url.URL) (*http.Request, error) {
	address := server.JoinPath(r.Path)
	if len(r.Query) > 0 {
		query := address.Query()
		maps.Copy(query, r.Query)
		address.RawQuery = query.Encode()
	}

	req, err := http.NewRequestWithContext(ctx, r.Method, address.String(), r.Body)
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, r.Header.Clone())
	if r.ContentType != "" {
		req.Header.Set("Content-Type", r.ContentType)
	}
	if r.Idempotent {
		MarkIdempotent(req)
	}
	return req, nil
}

// idempotencyHeader marks a request that is safe to repeat, as in package net/http. Without a value, it is not sent.
const idempotencyHeader = "Idempotency-Key"

// MarkIdempotent says that a write is safe to repeat.
func MarkIdempotent(req *http.Request) { req.Header[idempotencyHeader] = nil }

// isRepeatable reports whether a request is safe to repeat, and its body can be read again.
func isRepeatable(req *http.Request) bool {
	_, isIdempotent := req.Header[idempotencyHeader]
	return (req.Method == http.MethodGet || isIdempotent) && (req.Body == nil || req.GetBody != nil)
}
