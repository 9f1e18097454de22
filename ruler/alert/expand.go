package alert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"sync"
	texttemplate "text/template"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/template"

	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/series"
)

// TemplateLimits limits the expansion of the template of one label or annotation.
type TemplateLimits struct {
	Bytes   int                // of the output, and of any string; default 1 MiB
	Steps   int                // loop iterations and template calls; default 10,000
	Timeout time.Duration      // default 10 seconds
	Regex   series.RegexLimits // of each regular expression
}

// EnsureDefaults replaces zero values.
func (l *TemplateLimits) EnsureDefaults() {
	if l.Bytes == 0 {
		l.Bytes = 1 << 20
	}
	if l.Steps == 0 {
		l.Steps = 10_000
	}
	if l.Timeout == 0 {
		l.Timeout = 10 * time.Second
	}
}

// Expander turns the result of an expression into alerts by expanding Prometheus' templates, with limits.
type Expander struct {
	External labels.Labels
	URL      *url.URL
	// Query answers queries in templates, at a time in Unix milliseconds.
	Query func(ctx context.Context, expr string, at int64) (promql.Vector, error)
	// Passes reports whether an error of Query is temporary.
	Passes func(error) bool
	Limits TemplateLimits
	Logger *slog.Logger
}

// defs are the variables available to templates, as in Prometheus.
const defs = "{{$labels := .Labels}}{{$externalLabels := .ExternalLabels}}{{$externalURL := .ExternalURL}}{{$value := .Value}}"

const (
	// alertBytes is the memory for an alert without its texts.
	alertBytes = 500
	// labelCopies is how often an alert's labels are in memory: in the alert, in its two series, and in their keys.
	labelCopies = 5
	// A parsed template takes templateBytes for its functions, and treeGrowth times the length of its text.
	templateBytes, treeGrowth = 12 << 10, 20
	// maxKeptBytes limits the parsed templates that an expansion keeps. Further ones are parsed for each alert.
	maxKeptBytes = 1 << 20
	// maxErrorLength limits the error that replaces a template, in bytes.
	maxErrorLength = 2000
)

// Found returns the alerts that a rule's expression found. A template that fails is replaced by its error, as in Prometheus.
// The alerts stay counted in memory.
//
// After a temporary error of a query in a template, Found returns the error and sends no more queries. If a label needs the
// query, no alerts are returned, since they would have other labels than before; an annotation gets the text of the error.
// Likewise, no alerts are returned if their labels do not fit into memory, and alerts without annotations if these do not.
func (e *Expander) Found(ctx context.Context, memory *Memory, r *rules.Rule, at int64, vector promql.Vector) (_ []Found, lacking error) {
	if len(vector) == 0 {
		return nil, nil // The usual case: no template to parse.
	}
	x := &expansion{Expander: e, memory: memory, rule: r, at: at, name: "__alert_" + r.Name, external: e.External.Map(), templates: map[string]*prepared{}}
	out, before := make([]Found, len(vector)), memory.Held()
	lb := labels.NewBuilder(labels.EmptyLabels())
	for i := range vector { // All labels first: an annotation's failed query must not affect them.
		lb.Reset(vector[i].Metric)
		lb.Del(model.MetricNameLabel, series.TemporalityLabel)
		err := memory.Take(alertBytes + labelCopies*(int64(vector[i].Metric.ByteSize())+int64(len(r.Name))))
		if err == nil {
			err = x.all(ctx, r.Labels, &vector[i], labelCopies, func(name, value string) { lb.Set(name, value) })
		}
		if err = cmp.Or(x.lacking, err); err != nil {
			memory.ShrinkTo(before)
			return nil, err
		}
		lb.Del(model.MetricTypeLabel, model.MetricUnitLabel) // They describe a metric, and may also come from the rule's labels.
		lb.Set(labels.AlertName, r.Name)
		out[i] = Found{Labels: lb.Labels(), Value: vector[i].F}
	}
	before = memory.Held()
	for i := range vector {
		ab := labels.NewScratchBuilder(r.Annotations.Len())
		if err := x.all(ctx, r.Annotations, &vector[i], 1, ab.Add); err != nil {
			for k := range i {
				out[k].Annotations = labels.EmptyLabels()
			}
			memory.ShrinkTo(before)
			return out, fmt.Errorf("the alerts have no annotations: %w", err)
		}
		out[i].Annotations = ab.Labels()
	}
	return out, x.lacking
}

// expansion is one call of Found.
type expansion struct {
	*Expander
	memory    *Memory
	rule      *rules.Rule
	at        int64
	name      string
	external  map[string]string
	templates map[string]*prepared // by their text
	keptBytes int                  // of those that are parsed
	lacking   error                // a temporary error of a query

	// The functions of parsed templates refer to these, which belong to the template that is being expanded.
	ctx   context.Context
	meter meter
}

// prepared is a guarded template, or the error of parsing it.
type prepared struct {
	text   string
	keep   bool // There is room for parsed.
	parsed *texttemplate.Template
	err    error
	logged bool // A failure is logged once for all alerts.
}

// all expands templates for a sample, and takes the memory for so many copies of the results. It fails only for lack of memory
// or time.
func (x *expansion) all(ctx context.Context, templates labels.Labels, s *promql.Sample, copies int, set func(name, value string)) (err error) {
	data := sync.OnceValue(func() any { return template.AlertTemplateData(s.Metric.Map(), x.external, x.URL.String(), *s) })
	templates.Range(func(l labels.Label) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return
		}
		value := l.Value
		if strings.Contains(value, "{{") {
			if value, err = x.expand(ctx, l.Value, s, data()); err != nil {
				return
			}
		}
		// The series of an alert have the template itself in place of an empty label.
		if err = x.memory.Take(int64(copies * (len(l.Name) + cmp.Or(len(value), len(l.Value))))); err == nil {
			set(l.Name, value)
		}
	})
	return err
}

// expand returns the output of a template, or the text of its error. It fails only for lack of memory.
func (x *expansion) expand(ctx context.Context, text string, s *promql.Sample, data any) (string, error) {
	p := x.templates[text]
	if p == nil {
		p = &prepared{}
		p.text, p.err = x.prepare(text)
		if err := x.memory.Take(int64(len(p.text) + maxErrorLength)); err != nil {
			return "", err
		}
		if bytes := templateBytes + treeGrowth*len(p.text); x.keptBytes+bytes <= maxKeptBytes {
			x.keptBytes += bytes
			p.keep = true
		}
		x.templates[text] = p
	}
	defer x.memory.ShrinkTo(x.memory.Held())
	ctx, cancel := context.WithTimeout(ctx, x.Limits.Timeout)
	defer cancel()
	x.ctx = ctx
	x.meter = meter{limits: x.Limits, done: ctx.Done(), memory: x.memory}
	m := &x.meter
	result, err := "", cmp.Or(p.err, m.admit(*s))
	if err == nil {
		result, err = x.execute(p, data)
	}
	if err == nil || m.refused != nil {
		return result, m.refused
	}
	why := shorten(err.Error())
	if x.lacking == nil && !p.logged { // The caller logs temporary errors.
		p.logged = true
		x.Logger.Warn("Could not expand a template of an alert", "alert", rules.Shorten(x.rule.Name), "err", why)
	}
	return failurePrefix + why + failureSuffix, nil
}

// These surround the error that replaces a template, as in Prometheus.
const failurePrefix, failureSuffix = "<error expanding template: ", ">"

// TemplateError describes the first label or annotation of the alerts whose template has failed, if there is one.
func TemplateError(alerts []*Alert) (text string) {
	check := func(kind string, expanded labels.Labels) {
		expanded.Range(func(l labels.Label) {
			why, failed := strings.CutPrefix(l.Value, failurePrefix)
			if failed && text == "" {
				text = fmt.Sprintf("the template of the %s %s has failed: %s", kind, l.Name, strings.TrimSuffix(why, failureSuffix))
			}
		})
	}
	for i := 0; i < len(alerts) && text == ""; i++ {
		check("label", alerts[i].Labels)
		check("annotation", alerts[i].Annotations)
	}
	return text
}

// prepare returns the guarded text of a template.
func (x *expansion) prepare(text string) (_ string, err error) {
	defer x.recoverPanic(&err)

	guarded, err := guard(x.name, defs+text)
	if err != nil {
		return "", x.parseError(err)
	}
	return guarded, nil
}

// recoverPanic turns a panic into an error, since a user's template must not end the process. It has to be deferred.
func (x *expansion) recoverPanic(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("panic expanding template %s: %v", x.name, cause)
	}
}

func (x *expansion) parseError(err error) error {
	return errors.New(shorten("error parsing template " + x.name + ": " + err.Error()))
}

// execute runs a template with Prometheus' functions, options and error messages.
func (x *expansion) execute(p *prepared, data any) (_ string, err error) {
	defer x.recoverPanic(&err)

	parsed := p.parsed
	if parsed == nil {
		functions := functionsOf(template.NewTemplateExpander(x.ctx, "", x.name, nil, model.Time(x.at), x.query, x.URL, nil))
		parsed, err = texttemplate.New(x.name).Option("missingkey=zero").Funcs(functions).Funcs(x.meter.funcs()).Parse(p.text)
		if err != nil {
			p.err = x.parseError(err)
			return "", p.err
		}
		if p.keep {
			p.parsed = parsed
		}
	}

	var out strings.Builder
	if err := parsed.Execute(&out, data); err != nil {
		return "", fmt.Errorf("error executing template %s: %w", x.name, err)
	}
	return out.String(), nil
}

// shorten leaves out the middle of a long error, which quotes the template.
func shorten(text string) string {
	return excerpt.Ends(text, maxErrorLength/2, maxErrorLength/2, " ... ")
}

// query answers a query of the current template. Its argument is the context of the first alert, which may have ended.
func (x *expansion) query(_ context.Context, expr string, t time.Time) (promql.Vector, error) {
	if x.lacking != nil {
		return nil, x.lacking
	}
	found, err := x.Query(x.ctx, expr, t.UnixMilli())
	if err != nil {
		if x.Passes(err) {
			x.lacking = err
		}
		return nil, err
	}
	return found, x.meter.admit(found...)
}
