package unittest

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"strconv"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/textfile"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// maxBytes limits the size of a test file.
const maxBytes = 16 << 20

// File is a test file.
type File struct {
	RuleFiles          []string       `yaml:"rule_files"` // paths or globs, relative to the file
	EvaluationInterval model.Duration `yaml:"evaluation_interval"`
	// GroupEvalOrder names groups that are evaluated in this order. Groups that are not listed rank with the first.
	GroupEvalOrder []string `yaml:"group_eval_order"`
	Tests          []Test   `yaml:"tests"`
	// FuzzyCompare ignores the smallest possible difference between floats.
	FuzzyCompare bool `yaml:"fuzzy_compare"`
}

// Test has input series and expected results.
type Test struct {
	Name           string         `yaml:"name"`
	Interval       model.Duration `yaml:"interval"` // between the values of the series
	InputSeries    []Series       `yaml:"input_series"`
	Alerts         []AlertTest    `yaml:"alert_rule_test"`
	Exprs          []ExprTest     `yaml:"promql_expr_test"`
	ExternalLabels labels.Labels  `yaml:"external_labels"`
	ExternalURL    string         `yaml:"external_url"`
	Start          Start          `yaml:"start_timestamp"`
}

// Series in the notation of promql's tests, such as "1+1x5 _ stale".
type Series struct {
	Series string `yaml:"series"`
	Values string `yaml:"values"`
}

// AlertTest lists all alerts of a name that must fire at a time.
type AlertTest struct {
	EvalTime  model.Duration `yaml:"eval_time"`
	Alertname string         `yaml:"alertname"`
	Expected  []Alert        `yaml:"exp_alerts"`
}

// Alert is an expected alert, without the label alertname.
type Alert struct {
	Labels      map[string]string `yaml:"exp_labels"`
	Annotations map[string]string `yaml:"exp_annotations"`
}

// ExprTest has the expected result of an expression at a time.
type ExprTest struct {
	Expr     string         `yaml:"expr"`
	EvalTime model.Duration `yaml:"eval_time"`
	Expected []Sample       `yaml:"exp_samples"`
}

// Sample is an expected sample: a value, or a histogram in the notation of promql's tests.
type Sample struct {
	Labels    string  `yaml:"labels"`
	Value     float64 `yaml:"value"`
	Histogram string  `yaml:"histogram"`
}

// Start is when a test begins: RFC 3339 or seconds since 1970, which is the default.
type Start struct{ time.Time }

// UnmarshalYAML reads a time.
func (s *Start) UnmarshalYAML(node *yaml.Node) error {
	var text string
	if err := node.Decode(&text); err != nil {
		return err
	}
	t, err := parseTime(text)
	s.Time = t
	return err
}

// Parse parses a test file and returns one File for each YAML document. Unknown keys are errors. The error joins all errors,
// with lines where they are known.
func Parse(data []byte) ([]*File, error) {
	text, err := yamlfile.Parse(data)
	if err != nil {
		return nil, err
	}
	var (
		files []*File
		errs  []error
	)
	for _, doc := range text.Documents {
		f := &File{}
		if err = text.Decode(doc, f); err == nil {
			err = f.complete(doc)
		}
		errs = append(errs, err)
		files = append(files, f)
	}
	return files, errors.Join(errs...)
}

// complete sets defaults, and returns errors in the rest.
func (f *File) complete(doc *yaml.Node) error {
	if f.EvaluationInterval == 0 {
		f.EvaluationInterval = model.Duration(time.Minute)
	}
	seen := map[string]bool{}
	for _, g := range f.GroupEvalOrder {
		if seen[g] {
			return fmt.Errorf("group name repeated in evaluation order: %s", g)
		}
		seen[g] = true
	}
	var nodes struct {
		Tests []struct {
			Alerts []yaml.Node `yaml:"alert_rule_test"`
		} `yaml:"tests"`
	}
	_ = doc.Decode(&nodes) // It was decoded before.
	for i := range f.Tests {
		t := &f.Tests[i]
		if t.Interval == 0 {
			t.Interval = f.EvaluationInterval
		}
		for j, a := range t.Alerts {
			if a.Alertname == "" {
				return yamlfile.At(&nodes.Tests[i].Alerts[j], "test %q: an item under alert_rule_test at %s has no alertname", t.title(i), a.EvalTime)
			}
		}
	}
	return nil
}

// title returns the test's name, or its number if it has none.
func (t *Test) title(i int) string {
	if t.Name == "" {
		return fmt.Sprintf("unnamed#%d", i)
	}
	return t.Name
}

func parseTime(text string) (time.Time, error) {
	if seconds, err := strconv.ParseFloat(text, 64); err == nil && math.Abs(seconds) < 1e12 {
		return time.UnixMilli(int64(math.Round(seconds * 1000))).UTC(), nil
	}
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return t, fmt.Errorf("start_timestamp: %q is neither RFC 3339 nor seconds since 1970", text)
	}
	return t, nil
}

// read reads a test file.
func read(path string) ([]*File, error) {
	data, err := textfile.Read(path, maxBytes)
	if err != nil {
		return nil, err
	}
	files, err := Parse(data)
	return files, yamlfile.In(path, err)
}

// ruleFiles returns the files that match the globs, and the globs without a match.
func (f *File) ruleFiles(dir string) (paths, none []string, err error) {
	for _, p := range f.RuleFiles {
		if p != "" && !filepath.IsAbs(p) {
			p = filepath.Join(dir, p)
		}
		found, err := filepath.Glob(p)
		if err != nil {
			return nil, nil, fmt.Errorf("rule_files: %q: %w", p, err)
		}
		if len(found) == 0 {
			none = append(none, p)
		}
		paths = append(paths, found...)
	}
	return paths, none, nil
}
