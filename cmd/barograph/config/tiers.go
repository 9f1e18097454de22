package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// widths are those that windows may have, in ascending order.
var widths = [...]Duration{Duration(5 * time.Minute), Duration(15 * time.Minute), Duration(time.Hour)}

// Resolutions returns 0 for raw samples, followed by the widths that windows may have.
func Resolutions() []time.Duration {
	all := []time.Duration{0}
	for _, w := range widths {
		all = append(all, time.Duration(w))
	}
	return all
}

// Tiers is how long old samples are kept as windows, by their widths.
type Tiers [len(widths)]Tier

// Tier is how long windows of one width are kept.
type Tier struct {
	Retention Duration
	// Given distinguishes 0, which deletes the windows that exist, from no setting, which keeps them.
	Given bool
}

// IsZero reports whether nothing is set.
func (t Tiers) IsZero() bool { return t == Tiers{} }

func (t Tiers) String() string { return RetentionTimes{Tiers: t}.String() }

// set sets the retention of a width.
func (t *Tiers) set(width, keep string) error {
	d, err := yamlfile.ParseDuration(width)
	i := slices.Index(widths[:], Duration(d))
	if err != nil || i < 0 {
		return fmt.Errorf("the resolution %q is not supported; use 5m, 15m or 1h", width)
	}
	if t[i].Given {
		return fmt.Errorf("the retention of %s is set twice", widths[i])
	}
	t[i].Given = true
	return t[i].Retention.Set(keep)
}

// UnmarshalYAML reads a mapping of widths to durations; an error names the line.
func (t *Tiers) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind != yaml.MappingNode {
		return lineError(n, "tiers are written as {5m: 1y}")
	}
	*t = Tiers{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		if err := t.set(n.Content[i].Value, n.Content[i+1].Value); err != nil {
			return lineError(n.Content[i], "%w", err)
		}
	}
	return nil
}

// MarshalYAML prints the mapping.
func (t Tiers) MarshalYAML() (any, error) {
	n := &yaml.Node{Kind: yaml.MappingNode}
	for i, tier := range t {
		if tier.Given {
			n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: widths[i].String()}, &yaml.Node{Kind: yaml.ScalarNode, Value: tier.Retention.String()})
		}
	}
	return n, nil
}

// validate checks that each tier is kept for longer than the one before, the first of which are raw samples.
func (t Tiers) validate(raw Duration) error {
	last, of := raw, "raw samples"
	for i, tier := range t {
		if tier.Retention == 0 {
			continue
		}
		if tier.Retention <= last {
			return fmt.Errorf("windows of %s are kept for %s, which is not longer than the %s of %s", widths[i], tier.Retention, last, of)
		}
		last, of = tier.Retention, "windows of "+widths[i].String()
	}
	return nil
}

// Options returns the tiers for package storage.
func (t Tiers) Options() (tiers []storage.Tier) {
	for i, tier := range t {
		if tier.Given {
			tiers = append(tiers, storage.Tier{Width: time.Duration(widths[i]), Retention: time.Duration(tier.Retention)})
		}
	}
	return tiers
}

// Longest returns how long samples are kept in any form.
func (r Retention) Longest() time.Duration { return r.Times().Longest() }

// Longest returns how long samples are kept in any form.
func (r RetentionTimes) Longest() time.Duration {
	longest := r.Raw
	for _, tier := range r.Tiers {
		longest = max(longest, tier.Retention)
	}
	return time.Duration(longest)
}

// RetentionTimes is the value of --storage.retention: how long raw samples are kept and, after commas, windows: 30d,5m:1y.
type RetentionTimes struct {
	Raw   Duration
	Tiers Tiers
}

// Set reads a flag's value.
func (r *RetentionTimes) Set(s string) error {
	var read RetentionTimes
	for part := range strings.SplitSeq(s, ",") {
		part = strings.TrimSpace(part)
		width, keep, isTier := strings.Cut(part, ":")
		var err error
		switch {
		case isTier:
			err = read.Tiers.set(strings.TrimSpace(width), strings.TrimSpace(keep))
		case read.Raw != 0 && part != "":
			err = errors.New("the retention of raw samples is set twice; that of windows is written as 5m:1y")
		default:
			err = read.Raw.Set(part)
		}
		if err != nil {
			return err
		}
	}
	*r = read
	return nil
}

// asYAML returns the value of barograph.retention that has the same meaning. There must be a tier.
func (r RetentionTimes) asYAML() string {
	tiers := "tiers: {" + strings.NewReplacer(":", ": ", ",", ", ").Replace(r.Tiers.String()) + "}"
	if r.Raw == 0 {
		return "{" + tiers + "}"
	}
	return fmt.Sprintf("{time: %s, %s}", r.Raw, tiers)
}

func (r RetentionTimes) String() string {
	var parts []string
	if r.Raw != 0 {
		parts = append(parts, r.Raw.String())
	}
	for i, tier := range r.Tiers {
		if tier.Given {
			parts = append(parts, widths[i].String()+":"+tier.Retention.String())
		}
	}
	return strings.Join(parts, ",")
}

// MarshalText returns the result of String.
func (r RetentionTimes) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText is Set.
func (r *RetentionTimes) UnmarshalText(text []byte) error { return r.Set(string(text)) }

// retentionFlag is --storage.retention. It notes whether the retention of raw samples is given as 0, which RetentionTimes
// can't tell from a missing one.
type retentionFlag struct {
	*RetentionTimes
	zero *bool
}

// Set reads the flag's value.
func (f retentionFlag) Set(s string) error {
	err := f.RetentionTimes.Set(s)
	hasRaw := slices.ContainsFunc(split([]string{s}), func(part string) bool { return !strings.Contains(part, ":") })
	*f.zero = hasRaw && f.Raw == 0
	return err
}

// Times returns the retention in the form of --storage.retention.
func (r Retention) Times() RetentionTimes { return RetentionTimes{r.Time, r.Tiers} }
