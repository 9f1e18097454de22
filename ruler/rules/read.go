package rules

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql/parser"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// rulefmt.Parse reads only the first document of a file, and its errors about groups and missing keys have no line. So the
// groups are found here, and rulefmt checks each rule separately.

// group is a parsed group and its position.
type group struct {
	rulefmt.RuleGroup
	at    *yaml.Node
	rules []yaml.Node
}

// readFile returns the groups of all documents of a file.
func readFile(data []byte, o Options) ([]group, error) {
	file, err := open(data, o)
	if err != nil {
		return nil, err
	}
	var (
		groups []group
		errs   []error
	)
	for _, doc := range file.Documents {
		var parsed rulefmt.RuleGroups
		if err := file.Decode(doc, &parsed); err != nil {
			errs = append(errs, err)
			continue
		}
		var nodes struct {
			Groups []yaml.Node `yaml:"groups"`
		}
		_ = doc.Decode(&nodes) // It was decoded before.
		nodes.Groups = withoutNulls(nodes.Groups)
		for i, g := range parsed.Groups {
			groups = append(groups, located(g, &nodes.Groups[i]))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	if len(groups) > o.MaxGroups {
		return nil, fmt.Errorf("%d groups; the limit is %d", len(groups), o.MaxGroups)
	}
	first := map[string]*yaml.Node{}
	for _, g := range groups {
		if other := first[g.Name]; other != nil {
			errs = append(errs, yamlfile.At(g.at, "groupname: %q is repeated in the same file, first in line %d", g.Name, other.Line))
		} else {
			first[g.Name] = g.at
		}
		errs = append(errs, g.check(o))
	}
	return groups, errors.Join(errs...)
}

// readSingle returns a group without a file around it.
func readSingle(data []byte, o Options) (group, error) {
	file, doc, err := openSingle(data, o)
	if err != nil {
		return group{}, err
	}
	g, err := decodeSingle(file, doc)
	if err != nil {
		return group{}, err
	}
	return g, g.check(o)
}

func openSingle(data []byte, o Options) (*yamlfile.File, *yaml.Node, error) {
	file, err := open(data, o)
	if err != nil {
		return nil, nil, err
	}
	doc, err := file.Single()
	if err == nil && doc == nil {
		err = errors.New("the text is empty; it must have a rule group")
	}
	return file, doc, err
}

func decodeSingle(file *yamlfile.File, doc *yaml.Node) (group, error) {
	var parsed rulefmt.RuleGroup
	if err := file.Decode(doc, &parsed); err != nil {
		return group{}, err
	}
	return located(parsed, doc), nil
}

func open(data []byte, o Options) (*yamlfile.File, error) {
	if len(data) > o.MaxBytes {
		return nil, fmt.Errorf("%d bytes; the limit is %d", len(data), o.MaxBytes)
	}
	return yamlfile.Parse(data)
}

func located(g rulefmt.RuleGroup, at *yaml.Node) group {
	var nodes struct {
		Rules []yaml.Node `yaml:"rules"`
	}
	_ = at.Decode(&nodes) // It was decoded before.
	return group{RuleGroup: g, at: at, rules: withoutNulls(nodes.Rules)}
}

// withoutNulls removes the empty entries of a list. The library leaves them out when it decodes the list into structs, so
// Prometheus ignores them too.
func withoutNulls(list []yaml.Node) []yaml.Node {
	return slices.DeleteFunc(list, func(n yaml.Node) bool { return n.ShortTag() == "!!null" })
}

// maxInvalidRules is the number of invalid rules after which the rest of a group is not checked.
const maxInvalidRules = 100

// check returns the errors in a group.
func (g *group) check(o Options) error {
	var errs []error
	add := func(at *yaml.Node, format string, args ...any) { errs = append(errs, yamlfile.At(at, format, args...)) }
	switch {
	case g.Name == "":
		add(g.at, "the group has no name")
	case g.Interval < 0:
		add(g.at, "group %.200q: the interval %s is negative", g.Name, g.Interval)
	case g.Limit < 0:
		add(g.at, "group %.200q: the limit %d is negative", g.Name, g.Limit)
	case len(g.Rules) > o.MaxRules:
		add(g.at, "group %.200q: %d rules; the limit is %d", g.Name, len(g.Rules), o.MaxRules)
	}
	for name, value := range g.Labels {
		if !o.Names.IsValidLabelName(name) || name == model.MetricNameLabel {
			add(g.at, "group %.200q: invalid label name: %s", g.Name, name)
		}
		if !model.LabelValue(value).IsValid() {
			add(g.at, "group %.200q: invalid label value: %s", g.Name, value)
		}
	}
	errs = append(errs, g.checkTemplates(g.at, "", g.Labels, o))
	for i, invalid := 0, 0; i < len(g.Rules) && invalid < maxInvalidRules; i++ {
		if err := g.checkRule(i, o); err != nil {
			errs = append(errs, err)
			invalid++
		}
	}
	return errors.Join(errs...)
}

// checkTemplates limits the length of templates.
func (g *group) checkTemplates(at *yaml.Node, rule string, templates map[string]string, o Options) error {
	for name, t := range templates {
		if len(t) > o.MaxTemplate {
			return yamlfile.At(at, "group %.200q%s: the template of %q has %d bytes; the limit is %d", g.Name, rule, name, len(t), o.MaxTemplate)
		}
	}
	return nil
}

// position matches the positions that rulefmt puts before an error: that of a node, 0:0 if there is none, and sometimes a
// second one.
var position = regexp.MustCompile(`(?s)^(\d+):(\d+): (?:\d+:\d+: )?(.*)$`)

// checkRule returns rulefmt's errors for a rule, each with its position.
func (g *group) checkRule(i int, o Options) error {
	var (
		r    = &g.Rules[i]
		at   = &g.rules[i]
		rule = fmt.Sprintf(", rule %d", i+1)
		node rulefmt.RuleNode
	)
	_ = at.Decode(&node) // It was decoded before.
	errs := []error{g.checkTemplates(at, rule, r.Labels, o), g.checkTemplates(at, rule, r.Annotations, o)}
	if err := errors.Join(errs...); err != nil {
		return err // Validate would parse the templates, recursively.
	}

	// Validate sets up a template for each label, even a constant one, which takes most of the time for loading alerting rules.
	doubtful := *r
	doubtful.Labels = maps.Clone(r.Labels)
	maps.DeleteFunc(doubtful.Labels, func(name, value string) bool {
		hasValidName := o.Names.IsValidLabelName(name) && name != model.MetricNameLabel
		return hasValidName && model.LabelValue(value).IsValid() && !strings.Contains(value, "{{")
	})
	for _, wrong := range doubtful.Validate(node, o.Names, o.Parser) {
		e := &yamlfile.Error{Line: at.Line, Column: at.Column, Text: wrong.Error()}
		if m := position.FindStringSubmatch(e.Text); m != nil {
			e.Text = m[3]
			if line, _ := strconv.Atoi(m[1]); line > 0 {
				e.Line = line
				e.Column, _ = strconv.Atoi(m[2])
			}
		} else if m := about.FindStringSubmatch(e.Text); m != nil {
			if key := yamlfile.Find(at, m[1]+"s", m[2]); key != nil {
				e.Line, e.Column = key.Line, key.Column
			}
		}
		var syntax parser.ParseErrors
		if errors.As(&wrong, &syntax) && node.Expr.Style&yaml.LiteralStyle != 0 {
			e.Line += 1 + strings.Count(syntax[0].Query[:syntax[0].PositionRange.Start], "\n") // The text begins on the line after the |.
			e.Column = 0
		}
		e.Text = fmt.Sprintf("group %.200q%s, %.200q: %s", g.Name, rule, r.Alert+r.Record, e.Text)
		errs = append(errs, e)
	}
	return errors.Join(errs...)
}

// about matches the beginning of rulefmt's errors about templates.
var about = regexp.MustCompile(`^(label|annotation) "([^"]*)": `)
