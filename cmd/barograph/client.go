package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/alecthomas/kingpin/v2"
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
}

// register defines the flags that name the server.
func (t *target) register(clause *kingpin.CmdClause) {
	clause.Flag("url", "URL of a Barograph node.").Default("http://localhost:11013").StringVar(&t.url)
	clause.Flag("http.config.file", "HTTP client configuration file (TLS, basic authentication, tokens), in the Prometheus format.").
		PlaceHolder("FILE").StringVar(&t.configFile)
}

// base is the server's address.
func (t *target) base() (*url.URL, error) {
	u, err := url.Parse(strings.TrimRight(t.url, "/"))
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" {
		return nil, fmt.Errorf("--url: %q is not the address of a server (like http://localhost:11013)", t.url)
	}
	return u, nil
}

// transport sends requests with the settings of the configuration file.
func (t *target) transport() (http.RoundTripper, error) {
	cfg := &config.HTTPClientConfig{}
	*cfg = config.DefaultHTTPClientConfig
	if t.configFile != "" {
		var err error
		if cfg, _, err = config.LoadHTTPConfigFile(t.configFile); err != nil {
			if text, unread := os.ReadFile(t.configFile); unread == nil {
				if _, why := yamlfile.Parse(text); why != nil { // the same error, with the right line and the cause
					err = yamlfile.In(t.configFile, why)
				}
			}
			return nil, fmt.Errorf("--http.config.file: %w", err)
		}
	}
	client, err := secretfile.NewClient(*cfg, "barograph", config.WithUserAgent(version.ComponentUserAgent("barograph")))
	if err != nil {
		return nil, fmt.Errorf("--http.config.file: %w", err)
	}
	return client.Transport, nil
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
