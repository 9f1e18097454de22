package webconfig

import (
	"crypto/tls"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/prometheus/exporter-toolkit/web"
	"go.yaml.in/yaml/v2"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// contents is a valid web configuration. It is immutable.
type contents struct {
	handler handlerSettings
	tls     *tlsSettings // nil for plain HTTP
}

// handlerSettings are the part of the file that is left to exporter-toolkit.
type handlerSettings struct {
	HTTP struct {
		Headers map[string]string `yaml:"headers,omitempty"`
	} `yaml:"http_server_config,omitempty"`
	RateLimit web.RateLimiterConfig `yaml:"rate_limit,omitempty"`
	Users     map[string]string     `yaml:"basic_auth_users,omitempty"`
}

// Check returns the error with which a node would refuse to start with a file. The path may be empty.
func Check(path string) error {
	s, err := Open(Options{Path: path})
	if err == nil {
		s.Close()
	}
	return err
}

// load reads the file at path, and the files that it names, through from. The headers are only validated with the private copy.
func load(path string, from *sources, now time.Time) (_ *contents, err error) {
	defer yamlfile.Recover(path, &err)

	text, err := from.read(path)
	if err != nil {
		return nil, err
	}
	if err := CheckSyntax(text); err != nil {
		return nil, err
	}

	// exporter-toolkit does not export its parser. These are its defaults.
	file := web.Config{
		TLSConfig:  web.TLSConfig{MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS13},
		HTTPConfig: web.HTTPConfig{HTTP2: true},
	}
	if err := yaml.UnmarshalStrict(text, &file); err != nil {
		return nil, err
	}
	file.TLSConfig.SetDirectory(filepath.Dir(path))

	c := &contents{handler: handlerSettings{RateLimit: file.RateLimiterConfig, Users: map[string]string{}}}
	c.handler.HTTP.Headers = file.HTTPConfig.Header
	for name, hash := range file.Users {
		c.handler.Users[name] = string(hash)
	}
	if file.TLSConfig.IsEnabled() {
		if c.tls, err = loadTLS(file.TLSConfig, file.HTTPConfig.HTTP2, from, now); err != nil {
			return nil, fmt.Errorf("tls_server_config: %w", err)
		}
	}
	return c, nil
}

var errTwoListsOfUsers = errors.New("basic_auth_users can't be combined with barograph.access")

// checkSuccessor returns an error if next must not replace c in a running node. guarded is set if barograph.access is in force.
func (c *contents) checkSuccessor(next *contents, guarded bool) error {
	var lost string
	switch {
	case guarded && len(next.handler.Users) > 0:
		return errTwoListsOfUsers
	case len(c.handler.Users) > 0 && len(next.handler.Users) == 0:
		lost = "all its basic_auth_users"
	case c.tls.verifiesClients() && !next.tls.verifiesClients():
		lost = "its verification of client certificates"
	case c.tls.verifiesClients() && c.tls.hasClientCAs() && !next.tls.hasClientCAs():
		lost = "all its client CAs"
	case c.tls.restrictsNames() && !next.tls.restrictsNames():
		lost = "its client_allowed_sans (write [] to allow no name)"
	case c.tls.requiresCertificates() && !next.tls.requiresCertificates() && !next.tls.restrictsNames() && !guarded && len(next.handler.Users) == 0:
		lost = "its requirement of client certificates, and nothing else keeps clients out"
	default:
		return nil
	}
	return fmt.Errorf("the file has lost %s; if that is intended, restart the node", lost)
}

// keepFixed returns next with the settings of c that only a restart can change, and describes the first that differs.
func (c *contents) keepFixed(next contents) (_ *contents, pending string) {
	if next.handler.RateLimit != c.handler.RateLimit {
		next.handler.RateLimit, pending = c.handler.RateLimit, "change the rate_limit"
	}
	switch {
	case c.tls == nil && next.tls != nil:
		next.tls, pending = nil, "turn TLS on"
	case c.tls != nil && next.tls == nil:
		next.tls, pending = c.tls, "turn TLS off"
	}
	return &next, pending
}

func (c *contents) checksClients() bool {
	return len(c.handler.Users) > 0 || c.tls.requiresCertificates() || c.tls.verifiesClients() && c.tls.restrictsNames()
}

// ChecksClients is Store.ChecksClients for the file at path. It is false if that is invalid, or if path is empty.
func ChecksClients(path string) bool {
	c, err := load(path, &sources{}, time.Now())
	return err == nil && c.checksClients()
}
