package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/client_golang/api"
	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/config"
	"github.com/prometheus/common/version"

	"github.com/barograph-db/barograph/storage/secretfile"
	"github.com/barograph-db/barograph/storage/yamlfile"
)

// target is the server that a command connects to.
type target struct {
	url        string
	configFile string
	tokenFile  string
	tenant     string
	// isSource is set for a server other than the node; see registerSource. Only that one has headers.
	isSource bool
	headers  []string
	// activeSite is set once a write has gone to one of two active sites. It is nil before there is a transport.
	activeSite *atomic.Bool
}

// register defines the flags that name the server.
func (t *target) register(clause *kingpin.CmdClause) {
	clause.Flag("url", "URL of a Barograph node.").Default("http://localhost:11013").Envar(envURL).StringVar(&t.url)
	clause.Flag("token-file", fmt.Sprintf("File with a bearer token. Default: the credentials in $%s, $%s, or $%s and $%s.", envToken, envTokenFile, envUser, envPassword)).
		PlaceHolder("FILE").StringVar(&t.tokenFile)
	clause.Flag("tenant", "Tenant to send in the header X-Scope-OrgID, for a user who has several.").Envar(envTenant).StringVar(&t.tenant)
	clause.Flag("http.config.file", "HTTP client configuration file (TLS, basic authentication, tokens), in the Prometheus format.").
		PlaceHolder("FILE").StringVar(&t.configFile)
}

// base returns the server's address. It has no credentials, so it can be printed.
func (t *target) base() (*url.URL, error) {
	u, _, err := t.parseURL()
	return u, err
}

// parseURL separates the server's address from the credentials in it.
func (t *target) parseURL() (*url.URL, *url.Userinfo, error) {
	u, err := url.Parse(strings.TrimRight(t.url, "/"))
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" {
		source, text := "--url", t.url
		example := "http://localhost:11013"
		if t.isSource {
			source, example = "the source", "http://prometheus:9090"
		} else if text != "" && text == os.Getenv(envURL) {
			source = envURL
		}
		if at := strings.LastIndex(text, "@"); at >= 0 {
			text = "<secret>" + text[at:]
		}
		return nil, nil, fmt.Errorf("%s: %q is not the address of a server (like %s)", source, text, example)
	}
	user := u.User
	u.User = nil
	return u, user, nil
}

// address returns the server's URL for messages.
func (t *target) address() string {
	if u, err := t.base(); err == nil {
		return u.String()
	}
	return "URL"
}

// transport sends requests with the user's credentials, and the settings of the configuration file.
func (t *target) transport() (http.RoundTripper, error) {
	server, inURL, err := t.parseURL()
	if err != nil {
		return nil, err
	}
	cfg := &config.HTTPClientConfig{}
	*cfg = config.DefaultHTTPClientConfig
	if t.configFile != "" {
		if cfg, _, err = config.LoadHTTPConfigFile(t.configFile); err != nil {
			if text, unread := os.ReadFile(t.configFile); unread == nil {
				if _, why := yamlfile.Parse(text); why != nil { // the same error, with the right line and the cause
					err = yamlfile.In(t.configFile, why)
				}
			}
			return nil, fmt.Errorf("%s: %w", t.flag("http.config.file"), err)
		}
	}
	source, err := t.addCredentials(cfg, inURL)
	if err != nil {
		return nil, err
	}
	if err := t.addHeaders(cfg); err != nil {
		return nil, err
	}
	agent := config.WithUserAgent(version.ComponentUserAgent("barograph"))
	trusted, err := secretfile.NewClient(*cfg, "barograph", agent)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t.flag("http.config.file"), err)
	}
	others, err := secretfile.NewClient(withoutCredentials(*cfg), "barograph", agent, config.WithKeepAlivesDisabled())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t.flag("http.config.file"), err)
	}

	authorized := &credentialTransport{server: server, trusted: trusted, others: others, source: source, tenant: t.tenant, env: t.env(), foreign: t.isSource}
	if t.isSource {
		return authorized, nil
	}
	if t.activeSite == nil {
		t.activeSite = new(atomic.Bool)
	}
	return siteWatcher{next: authorized, active: t.activeSite}, nil
}

// apiClient is Prometheus' client, which repeats a POST as a GET after a 403 because some proxies forbid POST. That is
// pointless if the node has refused the user.
type apiClient struct{ api.Client }

// Do sends a request.
func (c apiClient) Do(ctx context.Context, req *http.Request) (*http.Response, []byte, error) {
	resp, body, err := c.Client.Do(ctx, req)
	if err == nil && resp.StatusCode == http.StatusForbidden && bytes.HasSuffix(body, []byte(otherUserRemedy)) {
		return nil, nil, &v1.Error{Type: v1.ErrClient, Msg: "client error: 403", Detail: string(body)}
	}
	return resp, body, err
}

// isDenied reports whether an error of Prometheus' client is a response with status 401 or 403.
func isDenied(err error) bool {
	refused, ok := errors.AsType[*v1.Error](err)
	return ok && refused.Type == v1.ErrClient && (strings.HasSuffix(refused.Msg, " 401") || strings.HasSuffix(refused.Msg, " 403"))
}

// saidBy adds the server's own text to an error of Prometheus' client, which omits it for most statuses.
func saidBy(err error) error {
	var refused *v1.Error
	if !errors.As(err, &refused) {
		return err
	}
	var answer struct {
		ErrorType, Error string
	}
	text := strings.TrimSpace(refused.Detail)
	switch {
	case text == "":
		return fmt.Errorf("%s: %s", refused.Type, refused.Msg)
	case json.Unmarshal([]byte(text), &answer) == nil && answer.Error != "":
		return fmt.Errorf("%s: %s", answer.ErrorType, answer.Error)
	case len(text) > maxSaid:
		text = text[:maxSaid] + "..."
	}
	return fmt.Errorf("%s: %s", refused.Msg, text)
}

// maxSaid is how much is shown of a response that is not JSON, such as a proxy's error page.
const maxSaid = 500
