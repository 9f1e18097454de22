package notify

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/prometheus/prometheus/model/relabel"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cluster/discover"
	"github.com/barograph-db/barograph/cluster/discover/kinds"
	"github.com/barograph-db/barograph/storage/base/redact"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// Config is the section `alerting` of prometheus.yml.
type Config struct {
	// AlertRelabelConfigs change or drop alerts before they are sent to any Alertmanager.
	AlertRelabelConfigs []*relabel.Config
	// Alertmanagers are sets of Alertmanagers with common settings.
	Alertmanagers []*SetConfig
	// Missing are the kinds of service discovery that this build lacks. Their sets still use their other kinds.
	Missing []kinds.Missing
}

// SetConfig says how to find and reach a set of Alertmanagers.
type SetConfig struct {
	Discovery  discovery.Configs       `yaml:"-"`
	HTTPClient config.HTTPClientConfig `yaml:",inline"`
	// Scheme is http or https; a target's label __scheme__ overrides it.
	Scheme string `yaml:"scheme,omitempty"`
	// PathPrefix is put before /api/v2/alerts.
	PathPrefix string `yaml:"path_prefix,omitempty"`
	// Timeout of a request.
	Timeout model.Duration `yaml:"timeout,omitempty"`
	// APIVersion is v2, the only one that is supported.
	APIVersion string `yaml:"api_version"`
	// RelabelConfigs change or drop targets.
	RelabelConfigs []*relabel.Config `yaml:"relabel_configs,omitempty"`
	// AlertRelabelConfigs change or drop alerts for these Alertmanagers.
	AlertRelabelConfigs []*relabel.Config `yaml:"alert_relabel_configs,omitempty"`
}

const apiVersion = "v2"

// UnmarshalYAML is called by libraries that read YAML.
func (c *SetConfig) UnmarshalYAML(unmarshal func(any) error) error {
	*c = SetConfig{
		HTTPClient: config.DefaultHTTPClientConfig,
		Scheme:     "http",
		Timeout:    model.Duration(10 * time.Second),
		APIVersion: apiVersion,
	}
	return discovery.UnmarshalYAMLWithInlineConfigs(c, unmarshal)
}

func (c *SetConfig) validate() error {
	switch c.APIVersion {
	case apiVersion:
	case "v1":
		return errors.New("api_version v1 was removed in Alertmanager 0.27; use v2, which Alertmanager 0.16 and newer support")
	default:
		return fmt.Errorf("api_version %q is unknown; use %s", c.APIVersion, apiVersion)
	}
	if c.Scheme = strings.ToLower(c.Scheme); !isScheme(c.Scheme) {
		return fmt.Errorf("scheme %q is neither http nor https", c.Scheme)
	}
	if c.Timeout <= 0 {
		return errors.New("timeout must be above zero")
	}
	if err := c.HTTPClient.Validate(); err != nil {
		return err
	}
	for _, d := range c.Discovery {
		if err := discover.Validate(d); err != nil {
			return fmt.Errorf("%s_sd_configs: %w", d.Name(), err)
		}
	}
	if err := validateRelabel("relabel_configs", c.RelabelConfigs); err != nil {
		return err
	}
	if err := validateRelabel("alert_relabel_configs", c.AlertRelabelConfigs); err != nil {
		return err
	}
	if len(c.RelabelConfigs) > 0 {
		return nil // Relabelling may turn anything into an address.
	}
	for _, d := range c.Discovery {
		static, _ := d.(discovery.StaticConfig)
		for _, g := range static {
			for _, t := range g.Targets {
				if err := checkAddress(string(t[model.AddressLabel])); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// isScheme ignores case, as Prometheus does.
func isScheme(s string) bool { return strings.EqualFold(s, "http") || strings.EqualFold(s, "https") }

// checkAddress rejects URLs with an explanation.
func checkAddress(addr string) error {
	if addr == "" || strings.Contains(addr, "/") {
		return fmt.Errorf("target %q is not HOST:PORT; the keys scheme and path_prefix set the rest of the URL", redact.Address(addr))
	}
	return nil
}

func validateRelabel(key string, configs []*relabel.Config) error {
	for i, rc := range configs {
		if rc == nil {
			return fmt.Errorf("%s: entry %d is empty", key, i+1)
		}
		if err := rc.Validate(model.UTF8Validation); err != nil {
			return fmt.Errorf("%s: entry %d: %w", key, i+1, err)
		}
	}
	return nil
}

// Parse reads the section, which may be nil. File names in it are relative to dir. The error joins all errors, each an
// *yamlfile.Error with its line.
func Parse(section *yaml.Node, dir string) (*Config, error) {
	c := &Config{}
	if section == nil || section.Kind == 0 || section.Tag == "!!null" {
		return c, nil
	}
	n, err := yamlfile.Expand(section)
	if err != nil {
		return nil, err
	}
	if n.Kind != yaml.MappingNode {
		return nil, yamlfile.At(n, "alerting must be a mapping (key: value)")
	}
	var errs []error
	seen := map[string]bool{}
	for i := 0; i < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		switch {
		case seen[key.Value]:
			errs = append(errs, yamlfile.At(key, "key %q is given twice", key.Value))
		case key.Value == "alert_relabel_configs":
			errs = append(errs, c.readRelabel(value))
		case key.Value == "alertmanagers":
			errs = append(errs, c.readSets(value))
		default:
			errs = append(errs, yamlfile.At(key, "unknown key %q in alerting", key.Value))
		}
		seen[key.Value] = true
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	for _, s := range c.Alertmanagers {
		s.Discovery.SetDirectory(dir)
		s.HTTPClient.SetDirectory(dir)
	}
	return c, nil
}

func (c *Config) readRelabel(n *yaml.Node) error {
	if err := yamlfile.Strict(n, &c.AlertRelabelConfigs); err != nil {
		return err
	}
	if err := validateRelabel("alert_relabel_configs", c.AlertRelabelConfigs); err != nil {
		return yamlfile.At(n, "%s", err)
	}
	return nil
}

// readSets reads each set separately, so that errors of libraries without a line get the line of the set.
func (c *Config) readSets(n *yaml.Node) error {
	if n.Tag == "!!null" {
		return nil
	}
	if n.Kind != yaml.SequenceNode {
		return yamlfile.At(n, "alertmanagers must be a list")
	}
	var errs []error
	for _, item := range n.Content {
		if item.Kind != yaml.MappingNode {
			errs = append(errs, yamlfile.At(item, "each entry of alertmanagers must be a mapping (key: value)"))
			continue
		}
		if err := supported(item); err != nil {
			errs = append(errs, err)
			continue
		}
		c.Missing = append(c.Missing, kinds.Strip(item)...)
		s := &SetConfig{}
		err := yamlfile.Strict(item, s)
		if err == nil {
			if err = s.validate(); err != nil {
				err = yamlfile.At(item, "%s", err)
			}
		}
		errs = append(errs, err)
		c.Alertmanagers = append(c.Alertmanagers, s)
	}
	return errors.Join(errs...)
}

// supported returns an error for keys of a set that Prometheus has and Barograph lacks.
func supported(set *yaml.Node) error {
	var errs []error
	for i := 0; i < len(set.Content); i += 2 {
		if key := set.Content[i]; key.Value == "sigv4" {
			errs = append(errs, yamlfile.At(key, "sigv4 is not supported"))
		}
	}
	return errors.Join(errs...)
}

// CheckFiles returns errors in the Alertmanagers that the configuration and the files of file_sd_configs name, and warnings
// about missing files.
func (c *Config) CheckFiles() (warnings []string, err error) {
	var errs []error
	for _, set := range c.Alertmanagers {
		w, err := discover.Check(set.Discovery, func(groups []*targetgroup.Group) error { return errors.Join(set.targets(groups).invalid...) })
		warnings = append(warnings, w...)
		errs = append(errs, err)
	}
	return warnings, errors.Join(errs...)
}
