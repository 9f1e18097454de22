package selectors

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

// placeholder stands for a variable. It is valid as a part of any name and value.
const placeholder = "__variable__"

const variablePattern = `\$\w+|\$\{[^}]+\}|\[\[\w+\]\]`

var (
	variable = regexp.MustCompile(variablePattern)
	// duration matches a variable in a range or an offset, and number one of Grafana's that is a number.
	duration = regexp.MustCompile(`([\[:]\s*|offset\s+)(?:` + variablePattern + `)[smh]?(\s*[\]:)]|\s|$)`)
	number   = regexp.MustCompile(`\$\{?__\w+_(?:ms|s)\b\}?`)
	// firstScalar and lastScalar match a placeholder that may be an argument of a function, and matcher one that may be a matcher.
	firstScalar = regexp.MustCompile(`((?:topk|bottomk|limitk|limit_ratio|quantile|quantile_over_time)\s*(?:(?:by|without)\s*\([^()]*\)\s*)?\(\s*)` + placeholder + `(\s*,)`)
	lastScalar  = regexp.MustCompile(`([)\]}]\s*,\s*)` + placeholder + `(\s*\))`)
	matcher     = regexp.MustCompile(`(\{(?:[^{}]*,)?\s*)` + placeholder + `(\s*[,}])`)
	// variableQuery matches those functions of Grafana's variables that have PromQL in them.
	variableQuery = regexp.MustCompile(`(?s)^\s*(?:label_values\((.+),[^,]+\)|query_result\((.+)\))\s*$`)
)

// InDashboard returns the selectors in a Grafana dashboard, without the matchers that depend on variables. It also returns the
// panels and variables with a query that it could not parse, which may be one for another data source.
func InDashboard(text []byte, p parser.Parser) (uses []Use, skipped []string, err error) {
	dashboard, err := decode(text)
	if err != nil {
		return nil, nil, err
	}
	seen := map[[2]string]bool{}
	visit(dashboard, "", func(where, query string) {
		expr, err := p.ParseExpr(withoutVariables(query))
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
	if err := json.Unmarshal(text, &dashboard); err != nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			err = fmt.Errorf("line %d: %w", 1+bytes.Count(text[:syntax.Offset], []byte("\n")), err)
		}
		return nil, fmt.Errorf("not a dashboard: %w", err)
	}
	return dashboard, nil
}

// DashboardReads returns the distinct Reads of a Grafana dashboard, for any values of its variables. parse may reject any query.
func DashboardReads(text []byte, parse func(string) (parser.Expr, error)) ([]Read, error) {
	dashboard, err := decode(text)
	all := map[Read]bool{}
	visit(dashboard, "", func(_, query string) {
		var reads []Read
		if expr, err := parse(withoutVariables(query)); err == nil {
			eachSelector(expr, func(ms []*labels.Matcher) { reads = AppendReads(reads, forAnyValues(ms)) })
		} else {
			reads = Mentions(query)
		}
		for _, r := range reads {
			all[Read{strings.Clone(r.Metric), r.Pattern}] = true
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

// withoutVariables replaces each variable of a query with something that is valid in its place.
func withoutVariables(query string) string {
	for range 2 { // The two durations of a subquery share the colon.
		query = duration.ReplaceAllString(query, "${1}5m$2")
	}
	query = variable.ReplaceAllString(number.ReplaceAllString(query, "1"), placeholder)
	query = lastScalar.ReplaceAllString(firstScalar.ReplaceAllString(query, "${1}1$2"), "${1}1$2")
	for range 3 { // A selector may have several.
		query = matcher.ReplaceAllString(query, "${1}"+placeholder+"=''$2")
	}
	return query
}

// visit calls found for each query in a part of a dashboard, with its variable or the nearest title above it.
func visit(part any, title string, found func(where, query string)) {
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
			found(fmt.Sprintf("panel %q", title), query)
		}
		if name, ok := part["name"].(string); ok && part["type"] == "query" {
			query, _ := part["query"].(string)
			if object, ok := part["query"].(map[string]any); ok {
				query, _ = object["query"].(string)
			}
			if m := variableQuery.FindStringSubmatch(query); m != nil {
				found(fmt.Sprintf("variable %q", name), m[1]+m[2])
			}
		}
		for _, key := range slices.Sorted(maps.Keys(part)) {
			visit(part[key], title, found)
		}
	}
}
