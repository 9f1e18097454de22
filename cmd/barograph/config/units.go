package config

import (
	"fmt"
	"strconv"
	"time"

	"github.com/alecthomas/units"
	"github.com/prometheus/common/model"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// Duration is a duration in the format of Prometheus' configuration: 15s, 1h30m, 30d.
type Duration time.Duration

// UnmarshalYAML reads Prometheus' format. An error has the line.
func (d *Duration) UnmarshalYAML(n *yaml.Node) error {
	err := d.Set(n.Value)
	if err == nil {
		return nil
	}
	if times := (RetentionTimes{}); times.Set(n.Value) == nil && !times.Tiers.IsZero() {
		return lineError(n, "%q is the form of the flag --storage.retention: in a file, write barograph.retention as %s", n.Value, times.asYAML())
	}
	return lineError(n, "%w", err)
}

// MarshalYAML returns Prometheus' format.
func (d Duration) MarshalYAML() (any, error) { return d.String(), nil }

// Set parses the value of a flag.
func (d *Duration) Set(s string) error {
	v, err := yamlfile.ParseDuration(s)
	if err != nil {
		return err
	}
	*d = Duration(v)
	return nil
}

func (d Duration) String() string { return model.Duration(d).String() }

// OptionalDuration is the value of a flag that distinguishes 0 from a missing value.
type OptionalDuration struct {
	Duration
	Given bool
}

// Set parses the value of a flag.
func (d *OptionalDuration) Set(s string) error {
	d.Given = true
	return d.Duration.Set(s)
}

// String returns "" for a missing value.
func (d OptionalDuration) String() string {
	if !d.Given {
		return ""
	}
	return d.Duration.String()
}

// Or returns the duration, or a default if it is missing.
func (d OptionalDuration) Or(fallback time.Duration) time.Duration {
	if !d.Given {
		return fallback
	}
	return time.Duration(d.Duration)
}

// Bytes is a size in powers of 1024: 512MB, 2GiB. For some fields 0 means that there is no limit.
type Bytes int64

// UnmarshalYAML reads a number of bytes with or without a unit. An error has the line.
func (b *Bytes) UnmarshalYAML(n *yaml.Node) error {
	if err := b.Set(n.Value); err != nil {
		return lineError(n, "%w", err)
	}
	return nil
}

// MarshalYAML returns the size with its unit.
func (b Bytes) MarshalYAML() (any, error) { return b.inOneUnit(), nil }

// inOneUnit returns the size in a form that Set reads: 1536MiB, where String returns 1GiB512MiB.
func (b Bytes) inOneUnit() string {
	names := []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"}
	for b != 0 && b%1024 == 0 {
		b, names = b/1024, names[1:]
	}
	return strconv.FormatInt(int64(b), 10) + names[0]
}

// Set parses the value of a flag.
func (b *Bytes) Set(s string) error {
	v, err := yamlfile.ParseSize(s)
	if err != nil {
		return err
	}
	*b = Bytes(v)
	return nil
}

func (b Bytes) String() string { return units.Base2Bytes(b).String() }

// SizeLimit is a size; a negative one means that there is no limit.
type SizeLimit int64

// UnmarshalYAML reads a size, or a negative number.
func (l *SizeLimit) UnmarshalYAML(n *yaml.Node) error {
	if v, err := strconv.ParseInt(n.Value, 10, 64); err == nil && v < 0 {
		*l = -1
		return nil
	}
	return (*Bytes)(l).UnmarshalYAML(n)
}

// MarshalYAML returns the size with its unit.
func (l SizeLimit) MarshalYAML() (any, error) {
	if l < 0 {
		return int64(l), nil
	}
	return Bytes(l).MarshalYAML()
}

// OptionalBytes is a size that distinguishes 0 from a missing value.
type OptionalBytes struct {
	Bytes
	Given bool
}

// UnmarshalYAML reads a size.
func (r *OptionalBytes) UnmarshalYAML(n *yaml.Node) error {
	r.Given = true
	return r.Bytes.UnmarshalYAML(n)
}

// Set parses the value of a flag.
func (r *OptionalBytes) Set(s string) error {
	r.Given = true
	return r.Bytes.Set(s)
}

// IsZero reports whether the value is missing.
func (r OptionalBytes) IsZero() bool { return !r.Given }

// limit returns the size in the form of options: 0 is the default, and a negative size means that there is none.
func (r OptionalBytes) limit() int64 {
	if r.Given && r.Bytes == 0 {
		return -1
	}
	return int64(r.Bytes)
}

// lineError returns an error of the YAML decoder's type, which the decoder joins with its other errors.
func lineError(n *yaml.Node, format string, args ...any) error {
	return &yaml.TypeError{Errors: []string{fmt.Errorf("line %d: "+format, append([]any{n.Line}, args...)...).Error()}}
}
