package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	promconfig "github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/querier/regions"
	"github.com/barograph-db/barograph/storage/base/secretfile"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// defaultRegion is the name of a region without --cluster.region.
const defaultRegion = "default"

// Region is an entry of barograph.regions. docs/operations/sites/regions.md explains it.
type Region struct {
	Name       string                      `yaml:"name"`
	URLs       []string                    `yaml:"urls"`
	Copies     []string                    `yaml:"copies"`
	Timeout    model.Duration              `yaml:"timeout"`
	HTTPClient promconfig.HTTPClientConfig `yaml:",inline"`
}

// UnmarshalYAML is called by the library that reads YAML.
func (c *Region) UnmarshalYAML(unmarshal func(any) error) error {
	type plain Region
	*c = Region{HTTPClient: promconfig.DefaultHTTPClientConfig}
	return unmarshal((*plain)(c))
}

func (c *Region) validate() error {
	if c.Name == "" || c.Name == regions.All || strings.ContainsAny(c.Name, ",/ ") || !utf8.ValidString(c.Name) {
		return fmt.Errorf("name %q is not the --cluster.region of a region: it must not be empty or %q, or have commas, slashes or spaces", c.Name, regions.All)
	}
	if len(c.URLs) == 0 {
		return fmt.Errorf("region %q has no urls", c.Name)
	}
	if err := checkURLs(slices.Concat(c.URLs, c.Copies)); err != nil {
		return fmt.Errorf("region %q: %w", c.Name, err)
	}
	return c.HTTPClient.Validate()
}

// checkURLs checks the URLs of a region's nodes.
func checkURLs(urls []string) error {
	for _, text := range urls {
		u, err := url.Parse(text)
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.RawQuery != "" || u.Fragment != "" {
			return errors.New("a URL is not like https://HOST:11013") // It may have a password.
		}
	}
	return nil
}

// RegionLabel returns the label that names the region of each series.
func (f *File) RegionLabel() string { return cmp.Or(f.Barograph.RegionLabel, "region") }

// readRegions reads barograph.regions.
func (f *File) readRegions() error {
	b := &f.Barograph
	if label := f.RegionLabel(); !model.UTF8Validation.IsValidLabelName(label) || strings.HasPrefix(label, "__") {
		return fmt.Errorf("barograph.region_label: %q is not a valid label", label)
	}
	if b.Regions.IsZero() {
		return nil
	}
	if err := b.Regions.wellFormed("barograph.regions", yaml.SequenceNode); err != nil {
		return err
	}
	n, err := yamlfile.Expand(b.Regions.node)
	if err != nil {
		return err
	}
	var errs []error
	for _, item := range n.Content {
		c := &Region{}
		if err := yamlfile.Strict(item, c); err != nil {
			errs = append(errs, err)
			continue
		}
		err := c.validate()
		if err == nil && slices.ContainsFunc(f.regions, func(o *Region) bool { return o.Name == c.Name }) {
			err = fmt.Errorf("region %q is given twice", c.Name)
		}
		if err != nil {
			errs = append(errs, yamlfile.At(item, "barograph.regions: %s", err))
			continue
		}
		c.HTTPClient.SetDirectory(f.own.dir)
		f.regions = append(f.regions, c)
	}
	return errors.Join(errs...)
}

// checkRegions returns warnings about files that the clients for regions need and that do not exist.
func (f *File) checkRegions() (warnings []string) {
	for _, c := range f.regions {
		warnings = append(warnings, missingFiles(fmt.Sprintf("region %q", c.Name), &c.HTTPClient)...)
	}
	if f.follow != nil {
		warnings = append(warnings, missingFiles("barograph.follow", &f.follow.HTTPClient)...)
	}
	return warnings
}

func missingFiles(of string, h *promconfig.HTTPClientConfig) (warnings []string) {
	for _, f := range secretfile.Files(h) {
		if _, err := os.Stat(f.Path); err != nil {
			warnings = append(warnings, fmt.Sprintf("%s: %s: %s", of, f.Key, err))
		}
	}
	return warnings
}

// Regions returns barograph.regions.
func (f *File) Regions() []*Region { return f.regions }

// RegionName returns the name of the node's region.
func (c *Flags) RegionName() string { return cmp.Or(c.Cluster.Region, defaultRegion) }
