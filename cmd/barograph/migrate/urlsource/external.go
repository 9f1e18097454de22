package urlsource

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/httpretry"
)

// findExternalLabels finds the labels that remote read adds, and which of them are also stored.
func (s *Source) findExternalLabels(ctx context.Context) (err error) {
	if s.external, err = s.readExternalLabels(ctx); err != nil || s.external.IsEmpty() {
		return err
	}
	return s.getData(ctx, "/api/v1/labels", nil, &s.labelNames)
}

// readExternalLabels asks the source for its external labels. Mimir and Cortex have none, and no configuration to ask for.
func (s *Source) readExternalLabels(ctx context.Context) (labels.Labels, error) {
	var status struct{ YAML string }
	err := s.getData(ctx, "/api/v1/status/config", nil, &status)
	if httpretry.Status(err) == http.StatusNotFound {
		return labels.EmptyLabels(), nil
	}
	if err != nil {
		return labels.EmptyLabels(), err
	}

	var config struct {
		Global struct {
			ExternalLabels map[string]string `yaml:"external_labels"`
		}
	}
	if err := yaml.Unmarshal([]byte(status.YAML), &config); err != nil {
		return labels.EmptyLabels(), fmt.Errorf("parse its configuration: %w", err)
	}
	external := config.Global.ExternalLabels
	maps.DeleteFunc(external, func(_, value string) bool { return value == "" })
	return labels.FromMap(external), nil
}

// KeepLabels leaves some of the RemovedLabels on the series. It must be called before they are read.
func (s *Source) KeepLabels(names []string) {
	s.kept, s.external = s.external.MatchLabels(true, names...), labels.NewBuilder(s.external).Del(names...).Labels()
	s.selections = s.selectionsOf(s.opts.Selectors)
}

// LabelValues returns the values of a label among the stored series that satisfy the matchers, if there are any.
func (s *Source) LabelValues(ctx context.Context, name string, matchers []*labels.Matcher) (values []string, err error) {
	params := url.Values{}
	if len(matchers) > 0 {
		params.Set("match[]", Selector(matchers))
	}
	err = s.getData(ctx, "/api/v1/label/"+name+"/values", params, &values)
	return values, err
}

// selectionsOf returns the selections for some selectors, from whose series the external labels are removed.
func (s *Source) selectionsOf(selectors [][]*labels.Matcher) []selection {
	var all []selection
	for _, matchers := range selectors {
		all = append(all, selection{matchers: matchers})
	}
	s.external.Range(func(external labels.Label) {
		var next []selection
		for _, sel := range all {
			next = append(next, sel.separate(external, slices.Contains(s.labelNames, external.Name))...)
		}
		all = next
	})
	return all
}

// separate marks an external label for removal. If some series have a label of that name themselves, a response does not show
// which, so those become a selection of their own.
func (s selection) separate(external labels.Label, alsoStored bool) []selection {
	lacking := selection{matchers: s.matchers, external: append(slices.Clip(s.external), external.Name)}
	if !alsoStored {
		return []selection{lacking}
	}

	// Prometheus takes an equality with the external value to mean the series that lack the label.
	having := s.with(labels.MustNewMatcher(labels.MatchNotEqual, external.Name, ""))
	for i, m := range having.matchers {
		if m.Type == labels.MatchEqual && m.Name == external.Name && m.Value == external.Value {
			having.matchers[i] = labels.MustNewMatcher(labels.MatchRegexp, m.Name, regexp.QuoteMeta(m.Value))
		}
	}
	return []selection{lacking.with(labels.MustNewMatcher(labels.MatchEqual, external.Name, "")), having}
}

// withoutExternal returns the labels of a series of the selection as the source has stored them.
func (s selection) withoutExternal(ls labels.Labels) labels.Labels {
	if len(s.external) == 0 {
		return ls
	}
	return labels.NewBuilder(ls).Del(s.external...).Labels()
}
