package workload

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/base/textfile"
)

type dashboard struct {
	panel
	Dashboard  *dashboard // Grafana's API wraps a dashboard in an object.
	Templating struct {
		List []struct {
			Name, Type string
			Current    struct{ Value any }
		}
	}
}

// panel is a panel, or something that contains panels.
type panel struct {
	Title, Interval string
	Panels, Rows    []panel
	Targets         []struct {
		Expr, Interval string
		Instant, Hide  bool
	}
}

func parseDashboard(text []byte, examples map[string]string) ([]Query, error) {
	d := &dashboard{}
	if err := textfile.UnmarshalJSON(text, d); err != nil {
		return nil, fmt.Errorf("not a Grafana dashboard: %w", err)
	}
	d = cmp.Or(d.Dashboard, d)

	v := variables{examples: examples, saved: map[string]string{}}
	for _, variable := range d.Templating.List {
		value := variable.Current.Value
		if list, ok := value.([]any); ok && len(list) > 0 {
			value = list[0]
		}
		saved, _ := value.(string)
		switch {
		case saved == "$__all":
			saved = ".*"
		case variable.Type == "interval" && (saved == "" || strings.HasPrefix(saved, "$__auto")):
			saved = globalVariable("__rate_interval", defaultStep)
		}
		v.saved[variable.Name] = saved
	}
	return d.appendQueries(nil, v), nil
}

func (p panel) appendQueries(all []Query, v variables) []Query {
	for _, target := range p.Targets {
		if target.Hide || strings.TrimSpace(target.Expr) == "" {
			continue
		}
		q := Query{Kind: Graph, Name: p.Title, Expr: target.Expr, Step: defaultStep}
		if target.Instant {
			q.Kind = Table
		}
		if interval, err := model.ParseDuration(cmp.Or(target.Interval, p.Interval)); err == nil {
			q.Step = max(q.Step, time.Duration(interval))
		}
		all = append(all, v.resolve(q))
	}

	for _, inner := range slices.Concat(p.Rows, p.Panels) {
		all = inner.appendQueries(all, v)
	}
	return all
}
