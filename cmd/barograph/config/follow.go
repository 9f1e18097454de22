package config

import (
	"errors"
	"fmt"
	"time"

	promconfig "github.com/prometheus/common/config"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// Follow is barograph.follow. docs/operations/sites/regions.md explains it.
type Follow struct {
	URLs       []string                    `yaml:"urls"`
	Every      string                      `yaml:"every"`
	Rate       string                      `yaml:"rate"`
	Mode       string                      `yaml:"mode,omitempty"`
	StartAs    string                      `yaml:"start_as,omitempty"`
	Archive    bool                        `yaml:"archive,omitempty"`
	HTTPClient promconfig.HTTPClientConfig `yaml:",inline"`

	every Duration
	rate  Bytes
}

const (
	defaultFollowInterval                = "1m"
	defaultFollowRate                    = "5MiB"
	minFollowInterval, maxFollowInterval = time.Second, time.Hour
)

// Follow returns barograph.follow, or nil if the file names no other site.
func (f *File) Follow() *Follow { return f.follow }

// StartsAsPrimary reports whether the site becomes the primary if it has no recorded role, and finds no other primary.
func (c *Follow) StartsAsPrimary() bool { return c.StartAs == "primary" }

// IsActive reports whether the site scrapes, accepts writes and evaluates rules in either role. c may be nil.
func (c *Follow) IsActive() bool { return c != nil && c.Mode == "active" }

// Interval returns the time between two requests for changes.
func (c *Follow) Interval() time.Duration { return time.Duration(c.every) }

// BytesPerSecond returns the rate limit for older samples.
func (c *Follow) BytesPerSecond() int64 { return int64(c.rate) }

// UnmarshalYAML is called by the library that reads YAML.
func (c *Follow) UnmarshalYAML(unmarshal func(any) error) error {
	type plain Follow
	*c = Follow{Every: defaultFollowInterval, Rate: defaultFollowRate, HTTPClient: promconfig.DefaultHTTPClientConfig}
	return unmarshal((*plain)(c))
}

func (c *Follow) validate() error {
	if len(c.URLs) == 0 {
		return errors.New("there are no urls")
	}
	if err := checkURLs(c.URLs); err != nil {
		return err
	}
	if err := c.every.Set(c.Every); err != nil {
		return fmt.Errorf("every: %w", err)
	}
	if every := time.Duration(c.every); every < minFollowInterval || every > maxFollowInterval {
		return fmt.Errorf("every: %s is not between %s and %s", c.every, Duration(minFollowInterval), Duration(maxFollowInterval))
	}
	if err := c.rate.Set(c.Rate); err != nil {
		return fmt.Errorf("rate: %w", err)
	}
	if c.rate <= 0 {
		return errors.New("rate: it must be more than 0")
	}
	switch {
	case c.Mode != "" && c.Mode != "standby" && !c.IsActive():
		return fmt.Errorf("mode: %.40q is neither standby nor active", c.Mode)
	case c.IsActive() && c.Archive:
		return errors.New("an archive cannot have mode: active")
	case c.IsActive() && c.StartAs != "" && c.StartAs != "secondary" && !c.StartsAsPrimary():
		return fmt.Errorf("start_as: %.40q is neither primary nor secondary", c.StartAs)
	case !c.IsActive() && c.StartAs != "" && c.StartAs != "standby" && !c.StartsAsPrimary():
		return fmt.Errorf("start_as: %.40q is neither primary nor standby", c.StartAs)
	case c.Archive && c.StartsAsPrimary():
		return errors.New("an archive cannot have start_as: primary")
	}
	return c.HTTPClient.Validate()
}

// readFollow reads barograph.follow.
func (f *File) readFollow() error {
	s := &f.Barograph.Follow
	if s.IsZero() {
		return nil
	}
	if err := s.wellFormed("barograph.follow", yaml.MappingNode); err != nil {
		return err
	}
	n, err := yamlfile.Expand(s.node)
	if err != nil {
		return err
	}
	c := &Follow{}
	if err := yamlfile.Strict(n, c); err != nil {
		return err
	}
	if err := c.validate(); err != nil {
		return yamlfile.At(n, "barograph.follow: %s", err)
	}
	c.HTTPClient.SetDirectory(f.own.dir)
	f.follow = c
	return nil
}
