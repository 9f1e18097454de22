package cli

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/common/config"
	"golang.org/x/net/http/httpguts"

	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/cmd/barograph/web/server"
	"github.com/barograph-db/barograph/storage/base/redact"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// Target is the server that a command connects to. Its fields have the values of the flags.
type Target struct {
	URL        string
	ConfigFile string
	TokenFile  string
	Tenant     string
	// Headers can be set only for a source.
	Headers []string

	// isSource is set for a server other than the node; see RegisterSource.
	isSource bool
	// activeSite is set once a write has gone to one of two active sites.
	activeSite atomic.Bool
}

// Register defines the flags that name the server.
func (t *Target) Register(clause *kingpin.CmdClause) {
	clause.Flag("url", "URL of a Barograph node.").Default("http://localhost:11013").Envar(EnvURL).StringVar(&t.URL)
	clause.Flag("token-file", fmt.Sprintf("File with a bearer token. Default: the credentials in $%s, $%s, or $%s and $%s.", EnvToken, EnvTokenFile, EnvUser, EnvPassword)).
		PlaceHolder("FILE").StringVar(&t.TokenFile)
	clause.Flag("tenant", "Tenant to send in the header X-Scope-OrgID, for a user who has several.").Envar(EnvTenant).StringVar(&t.Tenant)
	clause.Flag("http.config.file", "HTTP client configuration file (TLS, basic authentication, tokens), in the Prometheus format.").
		PlaceHolder("FILE").StringVar(&t.ConfigFile)
}

// RegisterSource defines the flags of a second server, which a command only reads. Its URL is an argument. It has credentials of
// its own, and never gets those of the Barograph node.
func (t *Target) RegisterSource(clause *kingpin.CmdClause) {
	t.isSource = true
	env := t.env()
	clause.Flag("source.token-file", fmt.Sprintf("File with a bearer token for the source. Default: the user in its URL, or the credentials in $%s, $%s, or $%s and $%s.",
		env.token, env.tokenFile, env.user, env.password)).PlaceHolder("FILE").StringVar(&t.TokenFile)
	clause.Flag("source.tenant", "Tenant to send to the source in the header X-Scope-OrgID.").PlaceHolder("TENANT").StringVar(&t.Tenant)
	clause.Flag("source.header", "Header to send to the source. Can be repeated.").PlaceHolder("NAME:VALUE").StringsVar(&t.Headers)
	clause.Flag("source.http.config.file", "HTTP client configuration file for the source, in the Prometheus format.").
		PlaceHolder("FILE").StringVar(&t.ConfigFile)
}

// flag returns the name of one of the server's flags.
func (t *Target) flag(name string) string {
	if t.isSource {
		return "--source." + name
	}
	return "--" + name
}

// BaseURL returns the server's address. It has no credentials, so it can be printed.
func (t *Target) BaseURL() (*url.URL, error) {
	u, _, err := t.parseURL()
	return u, err
}

// parseURL separates the server's address from the credentials in it.
func (t *Target) parseURL() (*url.URL, *url.Userinfo, error) {
	u, err := url.Parse(strings.TrimRight(t.URL, "/"))
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" {
		source, text := "--url", t.URL
		example := "http://localhost:11013"
		if t.isSource {
			source, example = "the source", "http://prometheus:9090"
		} else if text != "" && text == os.Getenv(EnvURL) {
			source = EnvURL
		}
		return nil, nil, fmt.Errorf("%s: %q is not the address of a server (like %s)", source, redact.Address(text), example)
	}
	user := u.User
	u.User = nil
	return u, user, nil
}

// Address returns the server's URL for messages.
func (t *Target) Address() string {
	if u, err := t.BaseURL(); err == nil {
		return u.String()
	}
	return "URL"
}

// Client returns a client that has the user's credentials, and the settings of the configuration file.
func (t *Target) Client() (*apiclient.Client, error) {
	server, inURL, err := t.parseURL()
	if err != nil {
		return nil, err
	}

	cfg := &config.HTTPClientConfig{}
	*cfg = config.DefaultHTTPClientConfig
	if t.ConfigFile != "" {
		if cfg, _, err = config.LoadHTTPConfigFile(t.ConfigFile); err != nil {
			if text, unread := os.ReadFile(t.ConfigFile); unread == nil {
				if _, why := yamlfile.Parse(text); why != nil { // the same error, with the right line and the cause
					err = yamlfile.In(t.ConfigFile, why)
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
		URL: server, Config: *cfg, Tenant: t.Tenant,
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

	client.HTTP.Transport = siteWatcher{next: client.HTTP.Transport, active: &t.activeSite}
	return client, nil
}

// addHeaders adds the values of --source.header. An error leaves them out, since they may be secret.
func (t *Target) addHeaders(c *config.HTTPClientConfig) error {
	for _, text := range t.Headers {
		name, value, found := strings.Cut(text, ":")
		name, value = http.CanonicalHeaderKey(strings.TrimSpace(name)), strings.TrimSpace(value)
		if !found || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return fmt.Errorf("%s must be a name, a colon and a value", t.flag("header"))
		}

		if c.HTTPHeaders == nil {
			c.HTTPHeaders = &config.Headers{Headers: map[string]config.Header{}}
		}
		header := c.HTTPHeaders.Headers[name]
		header.Secrets = append(header.Secrets, config.Secret(value))
		c.HTTPHeaders.Headers[name] = header
	}
	return nil
}

// siteWatcher notes whether a response comes from one of two active sites.
type siteWatcher struct {
	next   http.RoundTripper
	active *atomic.Bool
}

// RoundTrip implements http.RoundTripper.
func (w siteWatcher) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := w.next.RoundTrip(req)
	if err == nil && resp.Header.Get(server.SiteHeader) == server.ActiveSite {
		w.active.Store(true)
	}
	return resp, err
}

// RemindOfOtherSite prints a note if the server is one of two active sites. The commands that write old samples call it at their end.
func (t *Target) RemindOfOtherSite(s Streams) {
	if t.activeSite.Load() {
		fmt.Fprintf(s.Err, "barograph: note: %s is one of two active sites, which do not copy imported samples from each other; "+
			"run the same command with the --url of the other site\n", t.Address())
	}
}
