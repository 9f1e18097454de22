package alertmanager

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	texttemplate "text/template"

	"github.com/prometheus/alertmanager/template"

	"github.com/barograph-db/barograph/ruler/alertmanager/robot"
)

// expander expands the templates of one message for a robot. The texts of alerts are escaped, so that only the template can mention
// someone. Functions whose results are harmless get the original texts back: links and comparisons need them.
type expander struct {
	templates *texttemplate.Template
	data      *template.Data
	// filter is the filterParameter of the original labels.
	filter string
	// unescaper is built when a template first needs it.
	unescaper func() *strings.Replacer
}

// newExpander escapes data in place.
func newExpander(templates *texttemplate.Template, data *template.Data) *expander {
	originals := map[string]string{}
	escape := func(text string) string {
		safe := robot.Escape(text)
		if safe != text {
			originals[safe] = text
		}
		return safe
	}
	filter := filterParameter(data, shortFilterBytes)
	escapeTexts(data, escape)

	return &expander{templates: templates, data: data, filter: filter, unescaper: sync.OnceValue(func() *strings.Replacer {
		// A template may have put a text into a longer one, and one text may begin with another.
		var pairs []string
		for _, safe := range slices.SortedFunc(maps.Keys(originals), func(a, b string) int { return cmp.Compare(len(b), len(a)) }) {
			if strings.TrimSpace(safe) != "" { // A lone line break must not claim all spaces.
				pairs = append(pairs, safe, originals[safe])
			}
		}
		return strings.NewReplacer(pairs...)
	})}
}

// expand expands a template for the first alerts.
func (e *expander) expand(text string, alerts int) (string, error) {
	set, err := e.templates.Clone()
	if err != nil {
		return "", err
	}
	t, err := set.New("").Option("missingkey=zero").Funcs(e.functions()).Parse(text)
	if err != nil {
		return "", err
	}

	some := *e.data
	some.Alerts = some.Alerts[:alerts]
	var out strings.Builder
	err = t.Execute(&out, &some)
	return out.String(), err
}

func (e *expander) functions() texttemplate.FuncMap {
	return texttemplate.FuncMap{
		"_filter":     func(any, int) string { return e.filter },
		"routeLabels": func(name string) string { return e.data.RouteLabels[robot.Escape(name)] },
		"urlquery":    func(args ...any) string { return texttemplate.URLQueryEscaper(e.originals(args...)...) },
		"match": func(pattern, text string) (bool, error) {
			return regexp.MatchString(pattern, e.unescaper().Replace(text))
		},
		"eq": e.equal,
		"ne": func(a, b any) (bool, error) {
			equal, err := e.equal(a, b)
			return !equal, err
		},
	}
}

func (e *expander) originals(args ...any) []any {
	for i, arg := range args {
		if text, ok := arg.(string); ok {
			args[i] = e.unescaper().Replace(text)
		}
	}
	return args
}

// builtinEqual calls the function eq of text/template, which is not exported.
var builtinEqual = sync.OnceValue(func() *texttemplate.Template {
	return texttemplate.Must(texttemplate.New("eq").Parse(`{{ eq (index . 0) (index . 1) }}`))
})

// equal reports whether a value equals any of some others.
func (e *expander) equal(value any, others ...any) (bool, error) {
	for _, other := range others {
		var out strings.Builder
		if err := builtinEqual().Execute(&out, e.originals(value, other)); err != nil {
			return false, err
		}
		if out.String() == "true" {
			return true, nil
		}
	}
	return false, nil
}
