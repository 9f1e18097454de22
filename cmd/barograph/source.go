package main

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/common/config"
	"golang.org/x/net/http/httpguts"
)

// registerSource defines the flags of a second server, which a command only reads. Its URL is an argument. It has credentials of
// its own, and never gets those of the Barograph node.
func (t *target) registerSource(clause *kingpin.CmdClause) {
	t.isSource = true
	env := t.env()
	clause.Flag("source.token-file", fmt.Sprintf("File with a bearer token for the source. Default: the user in its URL, or the credentials in $%s, $%s, or $%s and $%s.",
		env.token, env.tokenFile, env.user, env.password)).PlaceHolder("FILE").StringVar(&t.tokenFile)
	clause.Flag("source.tenant", "Tenant to send to the source in the header X-Scope-OrgID.").PlaceHolder("TENANT").StringVar(&t.tenant)
	clause.Flag("source.header", "Header to send to the source. Can be repeated.").PlaceHolder("NAME:VALUE").StringsVar(&t.headers)
	clause.Flag("source.http.config.file", "HTTP client configuration file for the source, in the Prometheus format.").
		PlaceHolder("FILE").StringVar(&t.configFile)
}

// flag returns the name of one of the server's flags.
func (t *target) flag(name string) string {
	if t.isSource {
		return "--source." + name
	}
	return "--" + name
}

// addHeaders adds the values of --source.header. An error leaves them out, since they may be secret.
func (t *target) addHeaders(c *config.HTTPClientConfig) error {
	for _, text := range t.headers {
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
