package workload

import (
	"cmp"
	"regexp"
	"strconv"
	"time"

	"github.com/prometheus/common/model"
)

// referencePattern matches Grafana's three notations. A name never begins with a digit, unlike the $1 of label_replace.
const referencePattern = `\$([a-zA-Z_]\w*)|\$\{([a-zA-Z_]\w*)(?::[^}]*)?\}|\[\[(\w+)(?::\w+)?\]\]`

var (
	reference = regexp.MustCompile(referencePattern)
	// variableMatcher matches a positive label matcher whose whole value is a variable.
	variableMatcher = regexp.MustCompile(`(\w+)\s*(=~?)\s*["'](?:` + referencePattern + `)["']`)
)

// variables choose values for the variables of a dashboard.
type variables struct {
	examples map[string]string // values in the data, by label name
	saved    map[string]string // values in the dashboard's file, by variable name
}

// resolve replaces the variables in the query of a panel.
func (v variables) resolve(q Query) Query {
	// In a matcher, the label says more about a variable than its name does: instance="$node".
	q.Expr = variableMatcher.ReplaceAllStringFunc(q.Expr, func(matcher string) string {
		parts := variableMatcher.FindStringSubmatch(matcher)
		label, operator := parts[1], parts[2]
		value := v.examples[label]
		// The examples for job and instance only suit the metrics of node_exporter, so select all where that is possible.
		if operator == "=~" && (value == "" || label == "job" || label == "instance") {
			value = ".*"
		}
		if value == "" {
			return matcher
		}
		return label + operator + strconv.Quote(value)
	})

	q.Expr = reference.ReplaceAllStringFunc(q.Expr, func(text string) string {
		parts := reference.FindStringSubmatch(text)
		name := cmp.Or(parts[1:]...)
		return cmp.Or(globalVariable(name, q.Step), v.examples[name], v.saved[name], text)
	})
	return q
}

// globalVariable returns the value of one of Grafana's own variables, or "" for any other name.
func globalVariable(name string, step time.Duration) string {
	switch name {
	case "__interval":
		return model.Duration(step).String()
	case "__interval_ms":
		return strconv.FormatInt(step.Milliseconds(), 10)
	case "__rate_interval":
		return model.Duration(4 * step).String()
	case "__range":
		return model.Duration(GraphRange).String()
	case "__range_s":
		return strconv.Itoa(int(GraphRange.Seconds()))
	case "__range_ms":
		return strconv.FormatInt(GraphRange.Milliseconds(), 10)
	}
	return ""
}
