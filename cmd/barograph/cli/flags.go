package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

// FeatureFlag defines the flag --enable-feature for commands that read rules as a node does.
func FeatureFlag(clause *kingpin.CmdClause) *[]string {
	return clause.Flag("enable-feature", "Comma-separated feature flags that are enabled on the nodes. Can be repeated.").
		PlaceHolder("LIST").Strings()
}

// ParseSelectors reads the values of --match.
func ParseSelectors(texts []string) (selectors [][]*labels.Matcher, _ error) {
	for _, text := range texts {
		matchers, err := parser.NewParser(parser.Options{}).ParseMetricSelector(text)
		if err != nil {
			return nil, fmt.Errorf(`--match: %q is not a series selector (like up{job="node"}): %w`, text, err)
		}
		selectors = append(selectors, matchers)
	}
	return selectors, nil
}

// CheckDroppedLabels validates the values of --drop-label.
func CheckDroppedLabels(names []string) error {
	for _, name := range names {
		if name == model.MetricNameLabel {
			return errors.New("--drop-label: the metric name cannot be dropped")
		}
		if name == "" || strings.ContainsAny(name, "=,") {
			return fmt.Errorf("--drop-label: %q is not a label name; repeat the flag for each name", name)
		}
	}
	return nil
}

// ParseAddedLabels reads the values of --label.
func ParseAddedLabels(texts []string) (none labels.Labels, _ error) {
	added := map[string]string{}
	for _, l := range texts {
		name, value, _ := strings.Cut(l, "=")
		switch {
		case !model.UTF8Validation.IsValidLabelName(name) || value == "" || !model.LabelValue(value).IsValid():
			return none, fmt.Errorf("--label: %q is not name=value", l)
		case name == model.MetricNameLabel:
			return none, errors.New("--label: the metric name cannot be replaced")
		case added[name] != "":
			return none, fmt.Errorf("--label: %q is given twice", name)
		}
		added[name] = value
	}
	return labels.FromMap(added), nil
}
