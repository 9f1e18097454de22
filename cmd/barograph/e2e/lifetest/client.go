package lifetest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"time"
)

const (
	// timeout ends the wait for something that must happen.
	timeout      = 2 * time.Minute
	pollInterval = 400 * time.Millisecond

	// errorPrefix begins the ID of each refusal.
	errorPrefix = "err-barograph-"
)

// A request is a POST unless it has another method.
type request struct {
	method, path string
	header       http.Header
	body         []byte
}

func typedRequest(path, contentType string, body []byte) request {
	return request{path: path, header: http.Header{"Content-Type": {contentType}}, body: body}
}

type response struct {
	path   string
	status int
	body   []byte
}

func (r response) ok() bool { return r.status/100 == 2 }

func (r response) String() string { return fmt.Sprintf("%s gets %d %.2000s", r.path, r.status, r.body) }

// anyNode returns the URL of a random node.
func (l *life) anyNode() string { return pick(l.generator, l.cluster.URLs()...) }

// call sends a request to a node, and repeats it after temporary errors, such as those that follow a start.
func (l *life) call(node string, r request) (got response) {
	for began := time.Now(); ; time.Sleep(time.Since(began)/2 + pollInterval) {
		req, err := http.NewRequestWithContext(l.t.Context(), cmp.Or(r.method, http.MethodPost), node+r.path, bytes.NewReader(r.body))
		l.must(err, "make a request")
		maps.Copy(req.Header, r.header)

		resp, err := l.opts.Client.Do(req)
		l.must(err, "send a request")
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		l.must(err, "read the response of "+r.path)

		got = response{path: r.path, status: resp.StatusCode, body: body}
		isTemporary := got.status == http.StatusServiceUnavailable || got.status == http.StatusTooManyRequests
		if !isTemporary || time.Since(began) > timeout {
			return got
		}
	}
}

// succeed returns the body of a request that must succeed.
func (l *life) succeed(node string, r request) []byte {
	resp := l.call(node, r)
	if !resp.ok() {
		l.abort("%s%s", node, resp)
	}
	return resp.body
}

// getJSON decodes the data of a response of the HTTP API.
func (l *life) getJSON(node, path string, data any) {
	l.decode(l.succeed(node, request{method: http.MethodGet, path: path}), data)
}

func (l *life) decode(body []byte, data any) {
	if err := json.Unmarshal(body, &struct{ Data any }{data}); err != nil {
		l.abort("decode the response %.2000s: %v", body, err)
	}
}

// write sends samples to any node, and returns the message of a refusal, or nothing.
func (l *life) write(r request) string { return l.refusalIn(l.call(l.anyNode(), r)) }

func (l *life) refusalIn(resp response) string {
	if resp.ok() {
		return ""
	}
	if resp.status != http.StatusBadRequest || !strings.Contains(string(resp.body), errorPrefix) {
		l.abort("%s, which is no clear refusal", resp)
	}
	return string(resp.body)
}

// await ends the test unless a condition becomes true in time.
func (l *life) await(what string, condition func() bool) {
	for deadline := time.Now().Add(timeout); !condition(); time.Sleep(pollInterval) {
		if time.Now().After(deadline) {
			l.abort("%s has not come within %s", what, timeout)
		}
	}
}
