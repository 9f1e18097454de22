package selectors

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

// builtinValues has values for Grafana's own variables: those of a graph of one hour, at a step of five minutes.
var builtinValues = map[string]string{
	"__interval": "5m", "__interval_ms": "300000",
	"__rate_interval": "5m", "__rate_interval_ms": "300000",
	"__range": "1h", "__range_s": "3600", "__range_ms": "3600000",
}

// A Query is a query of a dashboard.
type Query struct {
	// Where names the panel or the variable.
	Where string
	// Text is PromQL without variables. If Err is set, it is the query as the dashboard has it.
	Text string
	Err  error
	// Graph is set if Grafana evaluates it over a time range.
	Graph bool
}

// DashboardQueries returns the distinct queries of a Grafana dashboard in a form that can be evaluated. Matchers with a variable
// are left out, as if the user had chosen "All". Other variables get the value with which the dashboard was saved. Queries for
// data sources of other types than Prometheus are ignored.
func DashboardQueries(text []byte, p parser.Parser) ([]Query, error) {
	dashboard, err := decode(text)
	if err != nil {
		return nil, err
	}
	values, numeric := savedValues(dashboard), numericVariables(dashboard)
	removeOtherDataSources(dashboard)

	var queries []Query
	seen := map[string]int{} // by text, the index in queries
	visit(dashboard, "", func(q Query) {
		var resolved string
		if resolved, q.Err = resolve(withoutVariables(withValues(q.Text, values), numeric), p); q.Err == nil {
			q.Text = resolved
		}
		if i, ok := seen[q.Text]; ok {
			queries[i].Graph = queries[i].Graph || q.Graph
			return
		}
		seen[q.Text] = len(queries)
		queries = append(queries, q)
	})
	return queries, nil
}

// savedValues returns the variables that have exactly one value, including Grafana's own.
func savedValues(dashboard map[string]any) map[string]string {
	values := map[string]string{}
	templating, _ := dashboard["templating"].(map[string]any)
	list, _ := templating["list"].([]any)
	for _, item := range list {
		v, _ := item.(map[string]any)
		name, _ := v["name"].(string)
		current, _ := v["current"].(map[string]any)
		value, _ := current["value"].(string)
		if chosen, ok := current["value"].([]any); ok && len(chosen) == 1 {
			value, _ = chosen[0].(string)
		}
		if v["type"] == "constant" {
			value, _ = v["query"].(string)
		}
		if value != "" && !strings.HasPrefix(value, "$") { // "All" and "auto" are saved as variables.
			values[name] = value
		}
	}
	maps.Copy(values, builtinValues)
	return values
}

// withValues replaces the variables outside strings that have a value.
func withValues(query string, values map[string]string) string {
	return token.ReplaceAllStringFunc(query, func(text string) string {
		if strings.ContainsAny(text[:1], "\"'`") {
			return text
		}
		return variable.ReplaceAllStringFunc(text, func(reference string) string {
			m := variable.FindStringSubmatch(reference)
			if value, ok := values[m[1]+m[2]+m[3]]; ok {
				return value
			}
			return reference
		})
	})
}

// resolve removes the matchers with placeholders from a result of withoutVariables.
func resolve(query string, p parser.Parser) (string, error) {
	expr, err := p.ParseExpr(query)
	if err != nil {
		return "", errors.New("it is not PromQL, or depends too much on variables")
	}
	parser.Inspect(expr, func(node parser.Node, _ []parser.Node) error {
		if vs, ok := node.(*parser.VectorSelector); ok {
			vs.LabelMatchers = slices.DeleteFunc(vs.LabelMatchers, func(m *labels.Matcher) bool {
				return m.Name != model.MetricNameLabel && strings.Contains(m.Name+m.Value, placeholder)
			})
		}
		return nil
	})

	// The query is no longer valid if a selector has lost all its matchers.
	query = expr.String()
	if _, err := p.ParseExpr(query); err != nil || strings.Contains(query, placeholder) {
		return "", errors.New("it depends on a variable for which the dashboard has no single value")
	}
	return query, nil
}

// removeOtherDataSources deletes the queries of the panels, targets and variables whose data source is not a Prometheus.
func removeOtherDataSources(part any) {
	switch part := part.(type) {
	case []any:
		for _, item := range part {
			removeOtherDataSources(item)
		}
	case map[string]any:
		source, _ := part["datasource"].(map[string]any)
		kind, _ := source["type"].(string)
		// The type "datasource" is that of panels whose targets name their own.
		if kind != "" && kind != "datasource" && !strings.Contains(kind, "prometheus") && !strings.Contains(kind, "victoriametrics-metrics") {
			delete(part, "expr")
			delete(part, "query")
			delete(part, "targets")
		}
		for _, child := range part {
			removeOtherDataSources(child)
		}
	}
}
