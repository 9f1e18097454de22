package job

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"unicode"

	"github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/barograph-db/barograph/cluster/discover"
)

// CheckFiles checks the files that the job refers to and that a node does not need at start, since they may appear or change
// later. Errors are those that promtool reports too; warnings are about other missing files, and about
// targets that can never be scraped.
func (c *Config) CheckFiles() (warnings []string, err error) {
	var suspect []string
	warnings, err = discover.Check(c.Discovery, func(groups []*targetgroup.Group) error {
		active, _, errs := c.Targets(groups)
		for _, t := range active {
			if w := t.Warning(); w != "" {
				suspect = append(suspect, w)
			}
		}
		return errors.Join(errs...)
	})
	warnings = append(warnings, suspect...)
	errs := []error{err}
	for _, f := range clientFiles(&c.HTTPClient) {
		_, err := os.Stat(f.path)
		switch {
		case f.path == "" || err == nil:
		case f.needed:
			errs = append(errs, fmt.Errorf("%s: %w", f.key, err))
		default:
			warnings = append(warnings, fmt.Sprintf("%s: %s", f.key, err))
		}
	}
	return warnings, errors.Join(errs...)
}

// Warning describes a mistake in the job that Prometheus accepts too; it is empty if there is none.
func (c *Config) Warning() string {
	if isScheme(c.Scheme) {
		return ""
	}
	return fmt.Sprintf("the scheme %q is neither http nor https, so scrapes fail", c.Scheme)
}

// Warning describes a mistake that Prometheus accepts too, although each scrape of the target fails; it is empty if there
// is none. It does not repeat the job's warning.
func (t *Target) Warning() string {
	address, scheme := t.Labels.Get(model.AddressLabel), t.Labels.Get(model.SchemeLabel)
	switch {
	case len(strings.FieldsFunc(address, separatesTargets)) > 1:
		return fmt.Sprintf(`target %q looks like several targets; write each as its own entry, as in ["a:9100", "b:9100"]`, address)
	case strings.ContainsFunc(address, func(r rune) bool { return separatesTargets(r) || !unicode.IsPrint(r) }):
		return fmt.Sprintf("target %q has a space, a separator or an invisible character; remove it", address)
	case !isScheme(scheme) && scheme != t.Config.Scheme:
		return fmt.Sprintf("the scheme %q of target %q is neither http nor https, so its scrapes fail", scheme, address)
	}
	return ""
}

func separatesTargets(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) }

func isScheme(s string) bool { return strings.EqualFold(s, "http") || strings.EqualFold(s, "https") }

// clientFile is a file that an HTTP client reads for each request or each new connection.
type clientFile struct {
	key, path string
	needed    bool // promtool requires it too
}

func clientFiles(c *config.HTTPClientConfig) []clientFile {
	files := []clientFile{
		{"tls_config.cert_file", c.TLSConfig.CertFile, true},
		{"tls_config.key_file", c.TLSConfig.KeyFile, true},
		{"tls_config.ca_file", c.TLSConfig.CAFile, false},
	}
	if a := c.Authorization; a != nil {
		files = append(files, clientFile{"credentials_file", a.CredentialsFile, true})
	}
	if a := c.BasicAuth; a != nil {
		files = append(files, clientFile{"basic_auth.username_file", a.UsernameFile, false}, clientFile{"basic_auth.password_file", a.PasswordFile, false})
	}
	if a := c.OAuth2; a != nil {
		files = append(files, clientFile{"oauth2.client_secret_file", a.ClientSecretFile, false})
	}
	return files
}
