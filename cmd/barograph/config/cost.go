package config

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	receiveKey        = "receive_relabel_configs"
	retentionRulesKey = "barograph.retention.rules"
)

// RetentionSection is barograph.retention.
type RetentionSection struct {
	// Retention has its defaults filled in. Flags.RetentionSettings has what is written.
	Retention `yaml:",inline"`
	// Rules keep some series for less time. A reload changes them. File.RetentionRules has the result.
	Rules []RetentionRule `yaml:"rules,omitempty"`
}

// RetentionRule is an entry of barograph.retention.rules.
type RetentionRule struct {
	// Match is a series selector.
	Match string `yaml:"match"`
	// Keep is how long its series are kept, in whole days.
	Keep Duration `yaml:"keep"`
}

func (f *File) readRetentionRules() error {
	var errs []error
	parser := querier.NewParser(nil)
	for i, given := range f.Barograph.Retention.Rules {
		var rule expiry.Rule
		matchers, err := parser.ParseMetricSelector(given.Match)
		if err != nil {
			err = fmt.Errorf(`match must be a selector such as '{env="dev"}': %w`, err)
		} else {
			rule, err = expiry.NewRule(matchers, time.Duration(given.Keep))
		}
		if f.retentionRules = append(f.retentionRules, rule); err != nil {
			errs = append(errs, fmt.Errorf("%s: rule %d: %w", retentionRulesKey, i+1, err))
		}
	}
	if err := f.retentionRules.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("%s: %w", retentionRulesKey, err))
	}
	return errors.Join(errs...)
}

// nullEntries returns the numbers of the entries of a list that are null, from 1. Decoding into structs leaves these out.
func nullEntries(list []yaml.Node) (numbers []int) {
	for i := range list {
		if resolve(&list[i]).ShortTag() == "!!null" {
			numbers = append(numbers, i+1)
		}
	}
	return numbers
}

func (f *File) checkEmptyRetentionRules() error {
	var errs []error
	for _, number := range f.emptyRetentionRules {
		errs = append(errs, fileError(f.own.path, f.own.locate(fmt.Errorf("%s: rule %d is empty", retentionRulesKey, number))))
	}
	return errors.Join(errs...)
}

// RetentionRules returns barograph.retention.rules.
func (f *File) RetentionRules() expiry.Rules { return f.retentionRules }

// CheckRetentionRules returns an error if a rule would keep its series for longer than the general retention.
func (f *File) CheckRetentionRules(general time.Duration) error {
	for i, r := range f.retentionRules {
		if r.Keep() > general {
			return fileError(f.own.path, f.own.locate(fmt.Errorf("%s: rule %d keeps %s for %s, but all samples are deleted after %s; "+
				"rules can only shorten the retention, so raise --storage.retention or barograph.retention.time, and add a last rule for all other series",
				retentionRulesKey, i+1, r.Selector(), Duration(r.Keep()), Duration(general))))
		}
	}
	return nil
}

func (f *File) costWarnings() (all []string) {
	all = pitfalls(receiveKey, f.receive, relabeling.Received)
	for _, c := range f.jobs {
		all = append(all, pitfalls(fmt.Sprintf("job %q: relabel_configs", c.JobName), c.RelabelConfigs, relabeling.TargetsOrAlerts)...)
		all = append(all, pitfalls(fmt.Sprintf("job %q: metric_relabel_configs", c.JobName), c.MetricRelabelConfigs, relabeling.Series)...)
	}
	for _, c := range f.destinations {
		all = append(all, pitfalls("remote_write: write_relabel_configs", c.RelabelConfigs(), relabeling.Series)...)
	}
	if f.alerting != nil {
		all = append(all, pitfalls("alerting: alert_relabel_configs", f.alerting.AlertRelabelConfigs, relabeling.TargetsOrAlerts)...)
	}

	for _, number := range f.emptyRetentionRules {
		all = append(all, fmt.Sprintf("%s: rule %d is empty, and is ignored", retentionRulesKey, number))
	}
	for i, r := range f.retentionRules {
		if i < len(f.retentionRules)-1 && matchesAllUnawares(r) {
			all = append(all, fmt.Sprintf(`%s: rule %d matches all series, because %s also matches those without the label; ".+" requires a value`,
				retentionRulesKey, i+1, r.Selector()))
		}
		if f.retentionRules.Shadowed(i) {
			all = append(all, fmt.Sprintf("%s: rule %d has no effect, because an earlier rule matches all series of %s; the first rule that matches wins",
				retentionRulesKey, i+1, r.Selector()))
		}
	}
	return all
}

// matchesAllUnawares reports whether a rule matches all series, although it seems to select some by a label.
func matchesAllUnawares(r expiry.Rule) bool {
	byLabel := slices.ContainsFunc(r.Matchers, func(m *labels.Matcher) bool { return m.Name != model.MetricNameLabel })
	return byLabel && series.Implies(nil, r.Matchers)
}

// pitfalls returns a warning for each rule of a list that is probably a mistake.
func pitfalls(list string, rules []*relabel.Config, subject relabeling.Subject) (all []string) {
	for i, c := range rules {
		if why := relabeling.Pitfall(c, subject); why != "" {
			all = append(all, fmt.Sprintf("%s: rule %d %s", list, i+1, why))
		}
	}
	return all
}

func (f *File) readReceive() error {
	if f.Receive.IsZero() {
		return nil
	}
	list, err := yamlfile.Expand(f.Receive.node)
	if err == nil {
		err = yamlfile.Strict(list, &f.receive)
	}
	switch {
	case err != nil:
		return err
	case len(f.receive) > relabeling.MaxRules:
		return fmt.Errorf("%s: there are %d rules; the limit is %d", receiveKey, len(f.receive), relabeling.MaxRules)
	}
	var errs []error
	for i, c := range f.receive {
		if c == nil {
			errs = append(errs, lineError(list.Content[i], "%s: rule %d is empty", receiveKey, i+1))
		} else if err := c.Validate(f.Global.nameValidation()); err != nil {
			errs = append(errs, lineError(list.Content[i], "%s: rule %d: %s", receiveKey, i+1, err))
		}
	}
	return errors.Join(errs...)
}

// ReceiveRules returns receive_relabel_configs.
func (f *File) ReceiveRules() []*relabel.Config { return f.receive }

// Forwards reports whether an entry of remote_write may send series of a metric.
func (f *File) Forwards(name string) bool {
	for _, c := range f.destinations {
		if relabeling.DropsName(c.RelabelConfigs(), name) == relabeling.Kept {
			return true
		}
	}
	return len(f.invalidDestinations) > 0
}
