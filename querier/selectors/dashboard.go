package selectors

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/storage/base/textfile"
)

// variableQuery matches those queries of Grafana's variables that have PromQL in them: three functions, and a plain selector.
var variableQuery = regexp.MustCompile(`(?s)^\s*(?:label_values\((.+),[^,]+\)|(?:query_result|label_names)\((.+)\)|([\w:]+\s*(?:\{.*\})?))\s*$`)

// InDashboard returns the selectors in a Grafana dashboard, without the matchers that depend on variables. It also returns the
// panels and variables with a query that it could not parse, which may be one for another data source.
func InDashboard(text []byte, p parser.Parser) (uses []Use, skipped []string, err error) {
	dashboard, err := decode(text)
	if err != nil {
		return nil, nil, err
	}
	seen, numeric := map[[2]string]bool{}, numericVariables(dashboard)
	visit(dashboard, "", func(q Query) {
		where, query := q.Where, q.Text
		expr, err := p.ParseExpr(withoutVariables(query, numeric))
		if err != nil {
			skipped = append(skipped, where)
			return
		}
		for _, matchers := range parser.ExtractSelectors(expr) {
			matchers = slices.DeleteFunc(slices.Clone(matchers), func(m *labels.Matcher) bool { return strings.Contains(m.Name+m.Value, placeholder) })
			if u := (Use{where, matchers}); u.Metric() != "" && !seen[[2]string{where, u.Selector()}] {
				uses, seen[[2]string{where, u.Selector()}] = append(uses, u), true
			}
		}
	})
	return uses, slices.Compact(skipped), nil
}

func decode(text []byte) (dashboard map[string]any, err error) {
	if err := textfile.UnmarshalJSON(text, &dashboard); err != nil {
		return nil, fmt.Errorf("not a dashboard: %w", err)
	}
	return dashboard, nil
}

// DashboardReads returns the distinct Reads of a Grafana dashboard, for any values of its variables. parse may reject any query.
func DashboardReads(text []byte, parse func(string) (parser.Expr, error)) ([]Read, error) {
	dashboard, err := decode(text)
	all, numeric := map[Read]bool{}, numericVariables(dashboard)
	visit(dashboard, "", func(q Query) {
		query := q.Text
		var reads []Read
		add := func(text string) bool {
			expr, err := parse(text)
			if err == nil {
				eachSelector(expr, func(ms []*labels.Matcher) { reads = AppendReads(reads, forAnyValues(ms)) })
			}
			return err == nil
		}
		if general := withoutVariables(query, numeric); !add(general) {
			reads = Mentions(query)
			for _, selector := range namePatterns(general) {
				if !add(selector) {
					reads = append(reads, Read{Pattern: Everything})
				}
			}
		}
		for _, r := range reads {
			all[Read{Metric: strings.Clone(r.Metric), Pattern: r.Pattern}] = true
		}
	})
	return slices.Collect(maps.Keys(all)), err
}

// forAnyValues leaves out the matchers with variables. In the name of a metric, a variable stands for any text.
func forAnyValues(ms []*labels.Matcher) (general []*labels.Matcher) {
	for _, m := range ms {
		switch {
		case !strings.Contains(m.Name+m.Value, placeholder):
			general = append(general, m)
		case m.Name == model.MetricNameLabel && (m.Type == labels.MatchEqual || m.Type == labels.MatchRegexp):
			pattern := m.Value
			if m.Type == labels.MatchEqual {
				pattern = regexp.QuoteMeta(pattern)
			}
			if wider, err := labels.NewMatcher(labels.MatchRegexp, m.Name, strings.ReplaceAll(pattern, placeholder, ".*")); err == nil {
				general = append(general, wider)
			}
		}
	}
	return general
}

// visit calls found for each query in a part of a dashboard, with its variable or the nearest title above it.
func visit(part any, title string, found func(Query)) {
	switch part := part.(type) {
	case []any:
		for _, item := range part {
			visit(item, title, found)
		}
	case map[string]any:
		if own, ok := part["title"].(string); ok {
			title = own
		}
		if query, _ := part["expr"].(string); strings.TrimSpace(query) != "" {
			instant := part["instant"] == true && part["range"] != true
			found(Query{Where: fmt.Sprintf("panel %q", title), Text: query, Graph: !instant})
		}
		if name, ok := part["name"].(string); ok && part["type"] == "query" {
			query, _ := part["query"].(string)
			if object, ok := part["query"].(map[string]any); ok {
				query, _ = object["query"].(string)
			}
			if m := variableQuery.FindStringSubmatch(query); m != nil {
				found(Query{Where: fmt.Sprintf("variable %q", name), Text: m[1] + m[2] + m[3]})
			}
		}
		for _, key := range slices.Sorted(maps.Keys(part)) {
			visit(part[key], title, found)
		}
	}
}
