package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
)

// relabelStep has the labels of a target after one rule.
type relabelStep struct {
	Rule   *relabel.Config `json:"rule"`
	Output labels.Labels   `json:"output"`
	Keep   bool            `json:"keep"`
}

// maxTargetLabels is far more than service discovery finds. Rules such as labelmap take quadratic time.
const maxTargetLabels = 5000

func (a *API) relabelSteps(r request) (response, error) {
	text := r.value("labels")
	if text == "" && r.value("scrapePool") != "" {
		return response{}, fail(badData, errors.New("no labels parameter provided"))
	}
	_, rules, err := a.poolConfig(r)
	if err != nil {
		return response{}, err
	}
	var ls labels.Labels
	if err := json.Unmarshal([]byte(text), &ls); err != nil {
		return response{}, failf(badData, "error parsing labels: %w", err)
	}
	if ls.Len() > maxTargetLabels {
		return response{}, failf(badData, "%d labels, at most %d are accepted", ls.Len(), maxTargetLabels)
	}
	b, keep := labels.NewBuilder(ls), true
	steps := make([]relabelStep, len(rules))
	for i, rule := range rules {
		steps[i].Rule = rule
		if keep = keep && relabel.ProcessBuilder(b, rule); keep {
			steps[i].Output, steps[i].Keep = b.Labels(), true
		}
	}
	return response{data: map[string][]relabelStep{"steps": steps}}, nil
}

// explain sets which rule dropped each target.
func (s *Targets) explain(dropped []droppedTarget) {
	if s.Config == nil {
		return
	}
	pools := map[string][]*relabel.Config{}
	for i := range dropped {
		t := &dropped[i]
		rules, ok := pools[t.ScrapePool]
		if !ok {
			_, rules, _ = s.Config(t.ScrapePool) // After a reload the pool may be gone.
			pools[t.ScrapePool] = rules
		}
		t.DroppedBy = droppedBy(t.DiscoveredLabels, rules)
	}
}

// droppedBy describes the rule that drops a target with these labels, and the labels' values; "" if none does.
func droppedBy(discovered labels.Labels, rules []*relabel.Config) string {
	b := labels.NewBuilder(discovered)
	for i, rule := range rules {
		names, values := make([]string, len(rule.SourceLabels)), make([]string, len(rule.SourceLabels))
		for k, name := range rule.SourceLabels {
			names[k], values[k] = string(name), b.Get(string(name))
		}
		target := b.Get(rule.TargetLabel)
		if relabel.ProcessBuilder(b, rule) {
			continue
		}
		source, value := strings.Join(names, rule.Separator), strings.Join(values, rule.Separator)
		switch rule.Action {
		case relabel.Keep:
			return fmt.Sprintf("relabel_configs, rule %d keeps only %s =~ %q; here it is %q", i+1, source, rule.Regex, value)
		case relabel.Drop:
			return fmt.Sprintf("relabel_configs, rule %d drops %s =~ %q; here it is %q", i+1, source, rule.Regex, value)
		case relabel.KeepEqual:
			return fmt.Sprintf("relabel_configs, rule %d keeps only targets whose %s equals %s; here they are %q and %q", i+1, source, rule.TargetLabel, value, target)
		}
		return fmt.Sprintf("relabel_configs, rule %d drops targets whose %s equals %s; here both are %q", i+1, source, rule.TargetLabel, value)
	}
	return ""
}
