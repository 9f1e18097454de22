package forward

import (
	"bytes"
	"net/http"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/scope"
)

// requestHead is a request without its body. Later versions may add fields.
type requestHead struct {
	Method string      `json:"method"`
	URL    string      `json:"url"`
	Header http.Header `json:"header"`
	Length int64       `json:"length"`
	// Sent is the time of sending in Unix milliseconds.
	Sent int64 `json:"sent,omitempty"`
	// User has sent the push.
	User *forwardedUser `json:"user,omitempty"`
}

// forwardedUser is a user as the receiving node knows it. The owner's configuration may differ during a rollout.
type forwardedUser struct {
	Name             string `json:"name"`
	Tenant           string `json:"tenant,omitempty"`
	Scope            []byte `json:"scope,omitempty"`
	ActiveSeries     int    `json:"active_series,omitempty"`
	SamplesPerSecond int    `json:"samples_per_second,omitempty"`
}

func forwardUser(u *scope.User) *forwardedUser {
	if u == nil {
		return nil
	}
	return &forwardedUser{u.Name, u.Tenant, grouping.EncodeScope(u.Scope), u.Limits.ActiveSeries, u.Limits.SamplesPerSecond}
}

func (f *forwardedUser) decode(decodeScope func([]byte) (*scope.Scope, error)) (*scope.User, error) {
	if f == nil {
		return nil, nil
	}
	s, err := decodeScope(f.Scope)
	limits := scope.Limits{ActiveSeries: f.ActiveSeries, SamplesPerSecond: f.SamplesPerSecond}
	return &scope.User{Name: f.Name, Tenant: f.Tenant, Scope: s, Limits: limits}, err
}

// responseHead is a response without its body.
type responseHead struct {
	Status int         `json:"status"`
	Header http.Header `json:"header"`
}

// responseBuffer is an http.ResponseWriter that keeps a short response in memory.
type responseBuffer struct {
	responseHead
	body bytes.Buffer
}

func newResponseBuffer() *responseBuffer {
	return &responseBuffer{responseHead: responseHead{Header: http.Header{}}}
}

// Header implements http.ResponseWriter.
func (a *responseBuffer) Header() http.Header { return a.responseHead.Header }

// WriteHeader implements http.ResponseWriter.
func (a *responseBuffer) WriteHeader(status int) {
	if a.Status == 0 {
		a.Status = status
	}
}

// Write implements http.ResponseWriter. It discards everything after maxResponseBytes bytes.
func (a *responseBuffer) Write(p []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	a.body.Write(p[:min(len(p), maxResponseBytes-a.body.Len())])
	return len(p), nil
}
