package selectors

import (
	"regexp"
	"strings"
)

// placeholder stands for a variable. It is valid as a part of any name and value.
const placeholder = "__variable__"

const (
	variablePattern = `\$(\w+)|\$\{(\w+)[^}]*\}|\[\[(\w+)(?::\w+)?\]\]`
	stringPattern   = `"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|` + "`[^`]*`"
)

var (
	variable = regexp.MustCompile(variablePattern)
	// captureGroup matches what looks like a variable, but is an argument of label_replace.
	captureGroup = regexp.MustCompile(`^\$(?:\d+|\{\d+\})$`)
	// token matches a string, or a word that may contain variables.
	token = regexp.MustCompile(stringPattern + `|(?:[\w:]|` + variablePattern + `)+`)
	// numbers matches the values of a variable that only has numbers or durations.
	numbers = regexp.MustCompile(`^\s*-?\.?\d[\w.]*(?:\s*,\s*-?\.?\d[\w.]*)*\s*$`)
	// durations matches a range or an offset, and duration a variable in it, with its unit.
	durations = regexp.MustCompile(`\[[\w\s:]+\]|\boffset\s+-?\w+`)
	duration  = regexp.MustCompile(`\w*` + placeholder + `\w*`)
	// firstScalar and lastScalar match a placeholder that may be an argument of a function, and matcher one that may be a matcher.
	firstScalar = regexp.MustCompile(`((?:topk|bottomk|limitk|limit_ratio|quantile|quantile_over_time)\s*(?:(?:by|without)\s*\([^()]*\)\s*)?\(\s*)` + placeholder + `(\s*,)`)
	lastScalar  = regexp.MustCompile(`([)\]}]\s*,\s*)` + placeholder + `(\s*\))`)
	matcher     = regexp.MustCompile(`(\{(?:[^{}]*,)?\s*)` + placeholder + `(\s*[,}])`)
)

// numericVariables returns the names of a dashboard's variables that hold numbers, and so can't stand for a metric.
func numericVariables(dashboard map[string]any) map[string]bool {
	numeric := map[string]bool{}
	templating, _ := dashboard["templating"].(map[string]any)
	list, _ := templating["list"].([]any)
	for _, item := range list {
		v, _ := item.(map[string]any)
		name, _ := v["name"].(string)
		values, _ := v["query"].(string)
		if current, ok := v["current"].(map[string]any); ok && (values == "" || v["type"] == "query") {
			values, _ = current["value"].(string)
		}
		numeric[name] = numbers.MatchString(values)
	}
	return numeric
}

// withoutVariables replaces each variable of a query with something that is valid in its place.
func withoutVariables(query string, numeric map[string]bool) string {
	query = token.ReplaceAllStringFunc(query, func(text string) string {
		if m := variable.FindStringSubmatch(text); m != nil && m[0] == text {
			if name := m[1] + m[2] + m[3]; numeric[name] || strings.HasPrefix(name, "__") { // Grafana's own are times and durations.
				return "1"
			}
		}
		return variable.ReplaceAllStringFunc(text, func(reference string) string {
			if captureGroup.MatchString(reference) {
				return reference
			}
			return placeholder
		})
	})
	query = durations.ReplaceAllStringFunc(query, func(text string) string { return duration.ReplaceAllString(text, "5m") })
	query = lastScalar.ReplaceAllString(firstScalar.ReplaceAllString(query, "${1}1$2"), "${1}1$2")
	for range 3 { // A selector may have several.
		query = matcher.ReplaceAllString(query, "${1}"+placeholder+"=''$2")
	}
	return query
}

var (
	nameMatcher = regexp.MustCompile(`__name__\s*=~?\s*(?:` + stringPattern + `)`)
	// nameless matches the parts of a query in which no word is a metric: strings, matchers and lists of labels.
	nameless = regexp.MustCompile(stringPattern + `|\{(?:` + stringPattern + `|[^}])*\}|\b(?:by|without|on|ignoring)\s*\([^)]*\)`)
	// variableName matches a word with a placeholder. If the second group matches too, the word is a function or an operator.
	variableName = regexp.MustCompile(`([\w:]*` + placeholder + `[\w:]*)(\s*[(\d])?`)
)

// namePatterns returns a selector for each pattern of metric names in a result of withoutVariables that can't be parsed.
func namePatterns(query string) (selectors []string) {
	for _, m := range nameMatcher.FindAllString(query, -1) {
		selectors = append(selectors, "{"+m+"}")
	}
	for _, m := range variableName.FindAllStringSubmatch(nameless.ReplaceAllString(query, " "), -1) {
		if m[2] == "" {
			selectors = append(selectors, m[1])
		}
	}
	return selectors
}
