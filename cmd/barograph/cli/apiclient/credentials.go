package apiclient

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/prometheus/common/config"

	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/base/httpretry"
)

const (
	// maxDenialRunes is how much is shown of the server's reason for a denial.
	maxDenialRunes = 300
	// otherUserRemedy ends the text of a response with status 403 whose cause is the user's roles or scope.
	otherUserRemedy = " (use another user's credentials, or change this user in barograph.access)"
)

// withoutCredentials returns only those settings that are needed to reach a server.
func withoutCredentials(c config.HTTPClientConfig) config.HTTPClientConfig {
	c.Authorization, c.BasicAuth, c.OAuth2, c.HTTPHeaders = nil, nil, nil, nil
	c.TLSConfig.Cert, c.TLSConfig.CertFile, c.TLSConfig.Key, c.TLSConfig.KeyFile = "", "", "", ""
	return c
}

// credentialTransport sends credentials to one server only, and adds the remedy to that server's refusals.
type credentialTransport struct {
	opts            Options
	trusted, others *http.Client // only their transports are used
}

// RoundTrip implements http.RoundTripper.
func (t *credentialTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	next, remedy := t.trusted, t.opts.CredentialsRemedy
	switch {
	case !sameServer(t.opts.URL, req.URL):
		next = t.others
		remedy = fmt.Sprintf("the request was redirected to %s://%s without credentials; %s", req.URL.Scheme, req.URL.Host, t.opts.RedirectRemedy)
	case t.opts.Tenant != "":
		req = req.Clone(req.Context())
		req.Header.Set("X-Scope-OrgID", t.opts.Tenant)
	}

	resp, err := next.Transport.RoundTrip(req)
	if err == nil && Denied(resp.StatusCode) {
		explainDenial(resp, remedy)
	}
	return resp, err
}

// CloseIdleConnections is called by the method of http.Client with that name.
func (t *credentialTransport) CloseIdleConnections() { t.trusted.CloseIdleConnections() }

// sameServer reports whether a URL has the scheme, host and port of the server, or is its upgrade from port 80 to HTTPS.
func sameServer(server, u *url.URL) bool {
	origin := func(u *url.URL) string {
		return u.Scheme + ":" + cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	}
	return strings.EqualFold(server.Hostname(), u.Hostname()) &&
		(origin(server) == origin(u) || origin(server) == "http:80" && origin(u) == "https:443")
}

// Denied reports whether a status means that the same credentials would be refused again.
func Denied(status int) bool { return httpretry.ClassOf(status) == httpretry.Denied }

// explainDenial replaces the body of a response by one line of text with the server's reason and the remedy. The commands
// read responses through several libraries, and all of them show such a body.
func explainDenial(resp *http.Response, remedy string) {
	body, _, _ := ReadAtMost(resp.Body, DefaultMaxBytes) // The status is enough.
	_ = resp.Body.Close()

	text := cmp.Or(excerpt.HeadRunes(ErrorText(body), maxDenialRunes, ""), http.StatusText(resp.StatusCode))
	switch {
	case resp.StatusCode == http.StatusUnauthorized:
		text += " (" + remedy + ")"
	case strings.Contains(text, "role") || strings.Contains(text, "scope"): // Other reasons, such as a missing flag, name their own remedy.
		text += otherUserRemedy
	}

	resp.Header.Set("Content-Type", "text/plain; charset=utf-8")
	resp.Body, resp.ContentLength = io.NopCloser(strings.NewReader(text)), int64(len(text))
}
