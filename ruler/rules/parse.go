package rules

import (
	"maps"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql/parser"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// Options for parsing.
type Options struct {
	// Parser parses expressions, with the enabled features.
	Parser parser.Parser
	// Names is the validation scheme for names of metrics and labels; default UTF-8.
	Names model.ValidationScheme
	// Interval and QueryOffset are the defaults of groups; they default to 1 minute and 0.
	Interval, QueryOffset time.Duration

	// MaxBytes limits the size of a file or a group's text; default 4 MiB.
	MaxBytes int
	// MaxGroups limits the groups of a file; default 10,000.
	MaxGroups int
	// MaxRules limits the rules of a group; default 50,000.
	MaxRules int
	// MaxTemplate limits the template of a label or annotation, in bytes; default 64 KiB.
	MaxTemplate int
	// LimitNames makes Single refuse names beyond MaxNameBytes.
	LimitNames bool
	// Account limits the resources of Single; by default there are no limits.
	Account Account
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.Parser == nil {
		o.Parser = parser.NewParser(parser.Options{})
	}
	if o.Account == nil {
		o.Account = unlimited{}
	}
	if o.Names == model.UnsetValidation {
		o.Names = model.UTF8Validation
	}
	if o.Interval == 0 {
		o.Interval = time.Minute
	}
	for _, d := range []struct {
		v    *int
		most int
	}{{&o.MaxBytes, 4 << 20}, {&o.MaxGroups, 10_000}, {&o.MaxRules, 50_000}, {&o.MaxTemplate, 64 << 10}} {
		if *d.v == 0 {
			*d.v = d.most
		}
	}
}

// Text is one group in its stored form: its name, and the YAML of the group as in a rule file.
type Text struct {
	Name string
	YAML string
}

// File parses a rule file and returns its groups as texts that Parse accepts. The groups of all YAML documents count. The
// error joins all errors, with lines where they are known.
func File(data []byte, o Options) ([]Text, error) {
	o.EnsureDefaults()
	groups, err := readFile(data, o)
	if err != nil {
		return nil, err
	}
	texts := make([]Text, len(groups))
	for i, g := range groups {
		if texts[i], err = textOf(g.RuleGroup); err != nil {
			return nil, err
		}
	}
	return texts, nil
}

// Parse parses a text returned by File or Single.
func Parse(namespace string, t Text, o Options) (*Group, error) {
	o.EnsureDefaults()
	g, err := readSingle([]byte(t.YAML), o)
	if err != nil {
		return nil, err
	}
	return build(namespace, g.RuleGroup, o)
}

// Outline returns what can be shown of a group that Parse rejects: its rules have texts in place of expressions. It returns
// nil if the text is not a group.
func Outline(namespace string, t Text, o Options) *Group {
	o.EnsureDefaults()
	var raw rulefmt.RuleGroup
	if yaml.Unmarshal([]byte(t.YAML), &raw) != nil {
		raw = rulefmt.RuleGroup{}
	}
	raw.Name = t.Name
	g := outline(namespace, raw, o)
	identify(g.Rules)
	return g
}

func textOf(g rulefmt.RuleGroup) (Text, error) {
	marshal := yaml.Marshal // Nodes compare these texts, so the usual ones must be the same in all releases.
	if needsQuotes(g) {
		marshal = yamlfile.MarshalQuoted
	}
	text, err := marshal(g)
	return Text{Name: g.Name, YAML: string(text)}, err
}

// needsQuotes reports whether yaml.Marshal might garble a string of the group.
func needsQuotes(g rulefmt.RuleGroup) bool {
	inMap := func(m map[string]string) bool {
		for name, value := range m {
			if yamlfile.NeedsQuotes(name) || yamlfile.NeedsQuotes(value) {
				return true
			}
		}
		return false
	}
	inRule := func(r rulefmt.Rule) bool {
		return slices.ContainsFunc([]string{r.Record, r.Alert, r.Expr}, yamlfile.NeedsQuotes) || inMap(r.Labels) || inMap(r.Annotations)
	}
	return yamlfile.NeedsQuotes(g.Name) || inMap(g.Labels) || slices.ContainsFunc(g.Rules, inRule)
}

func build(namespace string, raw rulefmt.RuleGroup, o Options) (*Group, error) {
	g := outline(namespace, raw, o)
	for i, r := range raw.Rules {
		expr, err := o.Parser.ParseExpr(r.Expr)
		if err != nil {
			return nil, err
		}
		g.Rules[i].Expr, g.Rules[i].text = expr, expr.String()
		g.Rules[i].reads, g.Rules[i].needsAll = readsOf(&g.Rules[i]), needsAllSeries(expr)
		if g.Rules[i].Kind == Alerting {
			g.Rules[i].unfiltered = unfiltered(expr)
		}
	}
	identify(g.Rules)
	return g, nil
}

// outline returns the group without parsed expressions.
func outline(namespace string, raw rulefmt.RuleGroup, o Options) *Group {
	g := &Group{
		Namespace: namespace, Name: raw.Name, Interval: time.Duration(raw.Interval),
		QueryOffset: o.QueryOffset, Limit: raw.Limit, Rules: make([]Rule, len(raw.Rules)),
	}
	if g.Interval == 0 {
		g.Interval = o.Interval
	}
	if raw.QueryOffset != nil {
		g.QueryOffset = time.Duration(*raw.QueryOffset)
	}
	for i, r := range raw.Rules {
		all := maps.Clone(raw.Labels)
		if all == nil {
			all = map[string]string{}
		}
		maps.Copy(all, r.Labels)
		g.Rules[i] = Rule{
			Kind: Recording, Name: r.Record, text: r.Expr,
			Labels: labels.FromMap(all), Annotations: labels.FromMap(r.Annotations),
			For: time.Duration(r.For), KeepFiringFor: time.Duration(r.KeepFiringFor),
		}
		if r.Alert != "" {
			g.Rules[i].Kind, g.Rules[i].Name = Alerting, r.Alert
		}
	}
	return g
}
