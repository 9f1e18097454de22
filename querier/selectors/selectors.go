package selectors

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

// A Use is a selector in a rule or a panel.
type Use struct {
	// Where names the rule or the panel.
	Where    string
	Matchers []*labels.Matcher
}

// In returns the distinct selectors of an expression.
func In(where string, expr parser.Expr) (uses []Use) {
	seen := map[string]bool{}
	for _, matchers := range parser.ExtractSelectors(expr) {
		if u := (Use{where, matchers}); !seen[u.Selector()] {
			uses, seen[u.Selector()] = append(uses, u), true
		}
	}
	return uses
}

// Metric returns the metric that the selector names, if there is one.
func (u Use) Metric() string {
	for _, m := range u.Matchers {
		if m.Name == model.MetricNameLabel && m.Type == labels.MatchEqual {
			return m.Value
		}
	}
	return ""
}

// Selector returns the selector as PromQL.
func (u Use) Selector() string {
	s := parser.VectorSelector{LabelMatchers: u.Matchers}
	if name := u.Metric(); model.LegacyValidation.IsValidMetricName(name) {
		s.Name = name
	}
	return s.String()
}

// ofServer matches the metrics of a Prometheus server, as opposed to those of its operator and of exporters.
var ofServer = regexp.MustCompile(`^prometheus_(agent|api|build|config_last|engine|http|notifications|ready|remote|rule|sd|target|template|treecache|tsdb|wal|web)(_|$)`)

var integer = regexp.MustCompile(`^-?\d+$`)

// Pitfall says why the selector will match nothing in Barograph although it may in Prometheus. It returns "" for most.
func (u Use) Pitfall() string {
	if ofServer.MatchString(u.Metric()) {
		return fmt.Sprintf("%s is a metric of Prometheus itself, which Barograph does not have; its own are called barograph_*.", u.Metric())
	}
	if strings.HasPrefix(u.Metric(), "alertmanager_") {
		return fmt.Sprintf("%s exists only if you scrape an outside Alertmanager; the metrics of the built-in one are called barograph_alertmanager_*.", u.Metric())
	}
	for _, m := range u.Matchers {
		if m.Name != model.BucketLabel && m.Name != model.QuantileLabel {
			continue
		}
		values := []string{m.Value}
		if m.Type == labels.MatchRegexp {
			values = strings.Split(m.Value, "|")
		} else if m.Type != labels.MatchEqual {
			continue
		}
		for _, v := range values {
			if integer.MatchString(v) && !m.Matches(v+".0") {
				return fmt.Sprintf(`%s does not match scraped series, which have %s="%s.0"; write %[2]s=~"%[3]s(\\.0)?".`, m, m.Name, v)
			}
		}
	}
	return ""
}

// Written is a set of the metrics that rules write. Their selectors are not checked, since they match only once the rules have run.
type Written map[string]bool

// NewWritten returns the metrics of alerts. The caller adds the names of recording rules.
func NewWritten() Written { return Written{"ALERTS": true, "ALERTS_FOR_STATE": true} }
