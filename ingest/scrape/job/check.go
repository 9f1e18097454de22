package job

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"unicode"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/barograph-db/barograph/cluster/discover"
	"github.com/barograph-db/barograph/storage/base/secretfile"
)

// requiredFiles are the keys of a job's HTTP client whose files promtool requires.
var requiredFiles = []string{"tls_config.cert_file", "tls_config.key_file", "authorization.credentials_file"}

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
	for _, f := range secretfile.Files(&c.HTTPClient) {
		_, err := os.Stat(f.Path)
		switch {
		case err == nil:
		case slices.Contains(requiredFiles, f.Key):
			errs = append(errs, fmt.Errorf("%s: %w", f.Key, err))
		default:
			warnings = append(warnings, fmt.Sprintf("%s: %s", f.Key, err))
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
