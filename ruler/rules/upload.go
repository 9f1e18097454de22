package rules

import (
	"errors"
	"fmt"

	"github.com/prometheus/prometheus/model/rulefmt"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// Account limits the resources for parsing a group that a client has sent. A short text can be very expensive: aliases and the
// labels of a group are copied for each rule, and expressions are compiled.
type Account interface {
	// Take accounts for n bytes of memory, or returns an error.
	Take(n int64) error
	// CheckExpr returns an error if an expression exceeds the limits of queries. It ignores syntax errors.
	CheckExpr(expr string) error
}

type unlimited struct{}

func (unlimited) Take(int64) error       { return nil }
func (unlimited) CheckExpr(string) error { return nil }

const (
	// nodeBytes is the memory for a YAML node, with its tokens and its decoded value.
	nodeBytes = 250
	// textCopies is how often the text of a group is in memory until it is committed.
	textCopies = 8
	// maxKeys is the maximum number of keys in a mapping. The YAML library compares each with all others.
	maxKeys = 1000
)

// Single parses a group without a file around it, as in requests to the rule API. Unlike groups from files and stored groups, it
// comes from a client, so the cost of each step is checked before it is taken.
func Single(data []byte, o Options) (Text, error) {
	o.EnsureDefaults()
	account := o.Account
	if err := account.Take(ParsedBytes(data)); err != nil {
		return Text{}, err
	}
	file, doc, err := openSingle(data, o)
	if err != nil {
		return Text{}, err
	}
	e := expansion{limit: o.MaxBytes, account: account, open: map[*yaml.Node]bool{}}
	if err := e.visit(doc, false); err != nil {
		return Text{}, err
	}
	g, err := decodeSingle(file, doc)
	if err != nil {
		return Text{}, err
	}
	if o.LimitNames {
		if err := g.checkNames(); err != nil {
			return Text{}, err
		}
	}
	labelBytes := 0
	for name, value := range g.Labels {
		labelBytes += len(name) + len(value) + 2
	}
	for i, r := range g.Rules {
		if err := account.Take(int64(labelBytes)); err != nil {
			return Text{}, err
		}
		if err := account.CheckExpr(r.Expr); err != nil {
			return Text{}, fmt.Errorf("group %.200q, rule %d: %w", g.Name, i+1, err)
		}
	}
	if err := g.check(o); err != nil {
		return Text{}, err
	}
	return textOf(g.RuleGroup)
}

// Alert parses a single alerting rule that a client has sent, with the checks of Single.
func Alert(raw rulefmt.Rule, o Options) (*Rule, error) {
	o.EnsureDefaults()
	if len(raw.Labels) > maxKeys {
		return nil, fmt.Errorf("the rule has %d labels; the limit is %d", len(raw.Labels), maxKeys)
	}
	for _, templates := range []map[string]string{raw.Labels, raw.Annotations} {
		for name, t := range templates {
			if len(t) > o.MaxTemplate {
				return nil, fmt.Errorf("the template of %.200q has %d bytes; the limit is %d", name, len(t), o.MaxTemplate)
			}
			if err := o.Account.Take(textCopies * int64(len(name)+len(t))); err != nil {
				return nil, err
			}
		}
	}
	if err := o.Account.CheckExpr(raw.Expr); err != nil {
		return nil, err
	}
	var errs []error
	for _, wrong := range raw.Validate(rulefmt.RuleNode{}, o.Names, o.Parser) {
		errs = append(errs, wrong.Unwrap()) // Without the position in a file.
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	g, err := build("", rulefmt.RuleGroup{Rules: []rulefmt.Rule{raw}}, o)
	if err != nil {
		return nil, err
	}
	return &g.Rules[0], nil
}

// ParsedBytes returns the most memory that parsing and printing a YAML text takes, without its aliases.
func ParsedBytes(data []byte) int64 { return textCopies*int64(len(data)) + nodeBytes*maxNodes(data) }

// maxNodes returns an upper limit for the number of nodes in a YAML text, from the characters that may begin one.
func maxNodes(data []byte) (n int64) {
	for _, c := range data {
		switch c {
		case '-', '[':
			n++
		case ':', '?', ',', '{': // A key and a value.
			n += 2
		}
	}
	return n
}

// expansion measures a document as if its aliases were replaced.
type expansion struct {
	limit   int // bytes
	account Account
	bytes   int
	open    map[*yaml.Node]bool // the anchors that are being expanded
}

// visit measures a node. copied says that it was reached through an alias.
func (e *expansion) visit(n *yaml.Node, copied bool) error {
	if n.Kind == yaml.AliasNode {
		if e.open[n.Alias] {
			return yamlfile.At(n, "the anchor %.200q contains itself", n.Value)
		}
		e.open[n.Alias] = true
		defer delete(e.open, n.Alias)
		return e.visit(n.Alias, true)
	}
	if e.bytes += len(n.Value) + 1; e.bytes > e.limit {
		return fmt.Errorf("with its aliases replaced, the group has more than the limit of %d bytes", e.limit)
	}
	if copied {
		if err := e.account.Take(nodeBytes + textCopies*int64(len(n.Value))); err != nil {
			return err
		}
	}
	if n.Kind == yaml.MappingNode {
		if err := checkKeys(n); err != nil {
			return err
		}
	}
	for _, child := range n.Content {
		if err := e.visit(child, copied); err != nil {
			return err
		}
	}
	return nil
}

// checkKeys rejects a mapping that is expensive to decode. The YAML library makes an error for each pair of equal keys.
func checkKeys(mapping *yaml.Node) error {
	if n := len(mapping.Content) / 2; n > maxKeys {
		return yamlfile.At(mapping, "a mapping has %d keys; the limit is %d", n, maxKeys)
	}
	type key struct {
		kind yaml.Kind
		text string
	}
	first := map[key]int{}
	for i := 0; i < len(mapping.Content); i += 2 {
		n := mapping.Content[i]
		if line, twice := first[key{n.Kind, n.Value}]; twice {
			return &yamlfile.Error{Line: n.Line, Text: fmt.Sprintf("key %.200q is given twice, first in line %d", n.Value, line)}
		}
		first[key{n.Kind, n.Value}] = n.Line
	}
	return nil
}
