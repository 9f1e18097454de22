package main

import (
	"fmt"
	"net/url"
	"os"
	"strings"
	"sync/atomic"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/common/config"

	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/storage/base/redact"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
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
	// activeSite is set once a write has gone to one of two active sites. It is nil before there is a client.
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
		return nil, nil, fmt.Errorf("%s: %q is not the address of a server (like %s)", source, redact.Address(text), example)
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

// client returns a client that has the user's credentials, and the settings of the configuration file.
func (t *target) client() (*apiclient.Client, error) {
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

	opts := apiclient.Options{
		URL: server, Config: *cfg, Tenant: t.tenant,
		CredentialsRemedy: t.credentialsRemedy(source), RedirectRemedy: "set --url to that server",
	}
	if t.isSource {
		opts.RedirectRemedy = "name that server instead"
	}
	client, err := apiclient.New(opts)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t.flag("http.config.file"), err)
	}
	if t.isSource {
		return client, nil
	}

	if t.activeSite == nil {
		t.activeSite = new(atomic.Bool)
	}
	client.HTTP.Transport = siteWatcher{next: client.HTTP.Transport, active: t.activeSite}
	return client, nil
}
