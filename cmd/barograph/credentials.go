package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/prometheus/common/config"
)

// The environment variables of the client commands. Flags take precedence.
const (
	envURL       = "BAROGRAPH_URL"
	envToken     = "BAROGRAPH_TOKEN"
	envTokenFile = "BAROGRAPH_TOKEN_FILE"
	envUser      = "BAROGRAPH_USER"
	envPassword  = "BAROGRAPH_PASSWORD"
	envTenant    = "BAROGRAPH_TENANT"
)

// credentialEnv has the names of the environment variables with the credentials for one server.
type credentialEnv struct{ token, tokenFile, user, password string }

func (t *target) env() credentialEnv {
	if t.isSource {
		return credentialEnv{"BAROGRAPH_SOURCE_TOKEN", "BAROGRAPH_SOURCE_TOKEN_FILE", "BAROGRAPH_SOURCE_USER", "BAROGRAPH_SOURCE_PASSWORD"}
	}
	return credentialEnv{envToken, envTokenFile, envUser, envPassword}
}

// addCredentials puts the credentials with the highest precedence into c, and returns where they are from, or "" if
// there are none. inURL is the user of the server's URL, if it has one.
func (t *target) addCredentials(c *config.HTTPClientConfig, inURL *url.Userinfo) (source string, err error) {
	configured := c.BasicAuth != nil || c.Authorization != nil || c.OAuth2 != nil
	env := t.env()
	urlFlag := t.isSource || t.url != os.Getenv(envURL)
	token, tokenFile := os.Getenv(env.token), os.Getenv(env.tokenFile)
	user, password := os.Getenv(env.user), os.Getenv(env.password)
	var (
		bearer *config.Authorization
		basic  *config.BasicAuth
	)
	switch {
	case t.tokenFile != "":
		source, bearer = t.flag("token-file"), &config.Authorization{Type: "Bearer", CredentialsFile: t.tokenFile}
	case inURL != nil && (urlFlag || !configured):
		password, _ = inURL.Password()
		source, basic = "the URL", &config.BasicAuth{Username: inURL.Username(), Password: config.Secret(password)}
	case configured:
		return t.flag("http.config.file"), nil
	case token != "" && tokenFile != "", token+tokenFile != "" && user+password != "":
		return "", fmt.Errorf("set only one of %s, %s, and %s with %s", env.token, env.tokenFile, env.user, env.password)
	case token != "":
		source, bearer = env.token, &config.Authorization{Type: "Bearer", Credentials: config.Secret(strings.TrimSpace(token))}
	case tokenFile != "":
		source, bearer = env.tokenFile, &config.Authorization{Type: "Bearer", CredentialsFile: tokenFile}
	case user != "" && password != "":
		source, basic = env.user+" and "+env.password, &config.BasicAuth{Username: user, Password: config.Secret(password)}
	case user != "" || password != "":
		return "", fmt.Errorf("set both %s and %s, or neither", env.user, env.password)
	}
	if bearer != nil && bearer.CredentialsFile != "" {
		// The error leaves out the name, in case the token itself was given by mistake.
		if _, err := os.Stat(bearer.CredentialsFile); err != nil {
			return "", fmt.Errorf("%s must name a file that contains the token: %w", source, errors.Unwrap(err))
		}
	}
	c.Authorization, c.BasicAuth, c.OAuth2 = bearer, basic, nil
	return source, nil
}

// withoutCredentials returns only those settings that are needed to reach a server.
func withoutCredentials(c config.HTTPClientConfig) config.HTTPClientConfig {
	c.Authorization, c.BasicAuth, c.OAuth2, c.HTTPHeaders = nil, nil, nil, nil
	c.TLSConfig.Cert, c.TLSConfig.CertFile, c.TLSConfig.Key, c.TLSConfig.KeyFile = "", "", "", ""
	return c
}

// credentialTransport sends credentials to one server only, and adds the remedy to that server's refusals.
type credentialTransport struct {
	server          *url.URL
	trusted, others *http.Client // only their transports are used
	source          string       // of the credentials
	tenant          string
	env             credentialEnv
	foreign         bool // The server need not be Barograph.
}

// RoundTrip implements http.RoundTripper.
func (t *credentialTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	next, remedy := t.trusted, "check the credentials in "+t.source
	switch {
	case !sameServer(t.server, req.URL) && t.foreign:
		next, remedy = t.others, fmt.Sprintf("the request was redirected to %s://%s without credentials; name that server instead", req.URL.Scheme, req.URL.Host)
	case !sameServer(t.server, req.URL):
		next, remedy = t.others, fmt.Sprintf("the request was redirected to %s://%s without credentials; set --url to that server", req.URL.Scheme, req.URL.Host)
	case t.source == "":
		remedy = fmt.Sprintf("set %s, %s, or %s and %s", t.env.token, t.env.tokenFile, t.env.user, t.env.password)
	}
	if t.tenant != "" && next == t.trusted {
		req = req.Clone(req.Context())
		req.Header.Set("X-Scope-OrgID", t.tenant)
	}
	resp, err := next.Transport.RoundTrip(req)
	if err == nil && denied(resp.StatusCode) {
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

// denied reports whether a status means that the same credentials would be refused again.
func denied(status int) bool {
	return status == http.StatusUnauthorized || status == http.StatusForbidden
}

// deniedError is a response for which denied is true.
type deniedError struct{ error }

// otherUserRemedy ends the text of a response with status 403 whose cause is the user's roles or scope.
const otherUserRemedy = " (use another user's credentials, or change this user in barograph.access)"

// explainDenial replaces the body of a response by one line of text with the server's reason and the remedy. The commands
// read responses through several libraries, and all of them show such a body.
func explainDenial(resp *http.Response, remedy string) {
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxReply)) // The status is enough.
	_ = resp.Body.Close()
	var answer struct{ Error string }
	if json.Unmarshal(body, &answer) != nil || answer.Error == "" {
		answer.Error = string(body)
	}
	text := fmt.Sprintf("%.300s", strings.Join(strings.Fields(answer.Error), " "))
	text = cmp.Or(text, http.StatusText(resp.StatusCode))
	switch {
	case resp.StatusCode == http.StatusUnauthorized:
		text += " (" + remedy + ")"
	case strings.Contains(text, "role") || strings.Contains(text, "scope"): // Other reasons, such as a missing flag, name their own remedy.
		text += otherUserRemedy
	}
	resp.Header.Set("Content-Type", "text/plain; charset=utf-8")
	resp.Body, resp.ContentLength = io.NopCloser(strings.NewReader(text)), int64(len(text))
}
