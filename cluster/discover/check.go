package discover

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/file"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/barograph-db/barograph/storage/base/textfile"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// Validate returns an error for a setting that the library accepts, but would panic on once the discovery runs.
func Validate(c discovery.Config) error {
	// Target files are polled at an interval of our own, and aws_sd_configs takes 0 for its default.
	settings := reflect.Indirect(reflect.ValueOf(c))
	if settings.Kind() != reflect.Struct || c.Name() == "file" || c.Name() == "aws" {
		return nil
	}

	// Build tags decide which types of configurations exist, so they can't be named here.
	if interval := settings.FieldByName("RefreshInterval"); interval.CanInt() && interval.Int() <= 0 {
		return errors.New("refresh_interval is empty or 0; give it a duration, or remove it")
	}
	return nil
}

// Check checks the targets that can be found without the network: static ones and those in files. It calls check for
// each set of groups. A running node logs such errors, and keeps the targets that it found before. If no file matches a
// name or pattern, or a file is not UTF-8, this is a warning.
func Check(configs discovery.Configs, check func([]*targetgroup.Group) error) (warnings []string, err error) {
	var errs []error
	for _, c := range configs {
		switch c := c.(type) {
		case discovery.StaticConfig:
			errs = append(errs, check(c))
		case *file.SDConfig:
			for _, pattern := range c.Files {
				found, err := match(pattern)
				if err != nil && !errors.Is(err, errNoFile) {
					errs = append(errs, yamlfile.In(pattern, err))
				} else if len(found) == 0 {
					warnings = append(warnings, fmt.Sprintf("file_sd_configs: %s: %s", pattern, errNoFile))
				}
				for _, path := range found {
					w, err := checkFile(path, check)
					warnings, errs = append(warnings, w...), append(errs, yamlfile.In(path, err))
				}
			}
		}
	}
	return warnings, errors.Join(errs...)
}

func checkFile(path string, check func([]*targetgroup.Group) error) (warnings []string, err error) {
	text, err := textfile.Read(path, maxTargetFile)
	if err != nil {
		return nil, err
	}
	documents, err := parseTargets(path, text)
	if err != nil {
		return nil, err
	}
	if err := checkEncoding(path, text); err != nil {
		warnings = append(warnings, err.Error())
	}
	var errs []error
	for _, d := range documents {
		if d.err == nil {
			d.err = check(d.groups)
		}
		errs = append(errs, d.err)
	}
	return warnings, errors.Join(errs...)
}
