package yamlfile

import (
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	yamlv2 "go.yaml.in/yaml/v2"
	"go.yaml.in/yaml/v3"
)

// Prometheus' types decode themselves with version 2 of the YAML library, which supports strict decoding of inlined
// structs, but only from text. The configuration file is parsed with version 3. So a section is written as text again,
// and the lines in errors are mapped back to the file.

// Limits of a section after expanding its aliases.
const (
	maxNodes = 1 << 20
	maxDepth = 100
)

// Expand returns a copy of a section without aliases, merged keys, comments and braces, so that each key gets its own
// line. The nodes keep their original line numbers.
func Expand(n *yaml.Node) (*yaml.Node, error) {
	left := maxNodes
	c := spread(n, maxDepth, &left)
	if left < 0 {
		return nil, &Error{Line: n.Line, Text: "the section is nested too deep or its aliases expand to too much"}
	}
	return c, nil
}

// spread copies a node without aliases. It decreases left for each node; a negative number means too many.
func spread(n *yaml.Node, depth int, left *int) *yaml.Node {
	for n.Kind == yaml.AliasNode && n.Alias != nil {
		n = n.Alias
	}
	c := &yaml.Node{Kind: n.Kind, Tag: n.Tag, Value: n.Value, Style: safeStyle(n), Line: n.Line}
	if depth == 0 {
		*left = -1
	}
	if *left--; *left < 0 {
		return c
	}
	for _, item := range n.Content {
		c.Content = append(c.Content, spread(item, depth-1, left))
	}
	if n.Kind == yaml.MappingNode {
		c.Content = merged(c.Content)
	}
	return c
}

// merged adds the keys under <<, unless the mapping has them itself.
func merged(pairs []*yaml.Node) []*yaml.Node {
	var own, others []*yaml.Node
	given := map[string]bool{}
	for i := 0; i+1 < len(pairs); i += 2 {
		if pairs[i].Tag != "!!merge" {
			own = append(own, pairs[i], pairs[i+1])
			given[pairs[i].Value] = true
			continue
		}
		from := []*yaml.Node{pairs[i+1]}
		if pairs[i+1].Kind == yaml.SequenceNode {
			from = pairs[i+1].Content
		}
		if slices.ContainsFunc(from, func(f *yaml.Node) bool { return f.Kind != yaml.MappingNode }) {
			own = append(own, pairs[i], pairs[i+1]) // The decoder rejects it.
			continue
		}
		for _, f := range from {
			others = append(others, f.Content...)
		}
	}
	for i := 0; i+1 < len(others); i += 2 {
		if !given[others[i].Value] {
			own = append(own, others[i], others[i+1])
			given[others[i].Value] = true
		}
	}
	return own
}

// Strict decodes a node from Expand into one of Prometheus' types. Unknown keys are errors. The returned error joins
// all errors, each an *Error with its line.
func Strict(n *yaml.Node, out any) error {
	err := strict(n, out)
	if errs := Errors(err); slices.ContainsFunc(errs, func(e *Error) bool { return e.Line == 0 }) {
		err = errors.Join(narrowed(n, reflect.TypeOf(out).Elem(), errs)...)
	}
	return err
}

// strict is like Strict, but it stops at the first error of a type that decodes itself, and reports no line for it.
func strict(n *yaml.Node, out any) error {
	text, err := yaml.Marshal(n)
	if err != nil {
		return err
	}
	err = yamlv2.UnmarshalStrict(text, out)
	var types *yamlv2.TypeError
	if !errors.As(err, &types) {
		return err
	}
	lines := map[int]int{}
	var again yaml.Node
	if yaml.Unmarshal(text, &again) == nil && len(again.Content) == 1 {
		match(again.Content[0], n, lines)
	}
	errs := make([]error, len(types.Errors))
	for i, text := range types.Errors {
		errs[i] = inPlace(text, n, lines)
	}
	return errors.Join(errs...)
}

// match maps the lines of one tree to those of another with the same structure.
func match(from, to *yaml.Node, lines map[int]int) {
	if _, ok := lines[from.Line]; !ok {
		lines[from.Line] = to.Line
	}
	for i := range min(len(from.Content), len(to.Content)) {
		match(from.Content[i], to.Content[i], lines)
	}
}

var (
	unknownField = regexp.MustCompile(`^field (.+) not found in type `)
	setTwice     = regexp.MustCompile(`^(?:field|key) (.+) already set in `)
)

// inPlace returns an error of the library with its line in the file, in plain English.
func inPlace(text string, n *yaml.Node, lines map[int]int) error {
	e := &Error{Line: n.Line, Text: text}
	if m := lineAndText.FindStringSubmatch(text); m != nil {
		e.Text = m[2]
		if line, err := strconv.Atoi(m[1]); err == nil && lines[line] > 0 {
			e.Line = lines[line]
		}
	}
	e.Text = plainStrict(e.Text)
	return e
}

// plainStrict is like Plain, for errors of strict decoding with version 2 of the library.
func plainStrict(text string) string {
	if m := unknownField.FindStringSubmatch(text); m != nil {
		return "unknown key " + strconv.Quote(m[1])
	}
	if m := setTwice.FindStringSubmatch(text); m != nil {
		return "key " + strconv.Quote(m[1]) + " is given twice"
	}
	return Plain(text)
}

// narrowed finds the lines of errors without one: it decodes each key of a mapping separately, and each entry of the
// lists below. An error that only the whole mapping has gets the mapping's first line.
func narrowed(n *yaml.Node, typ reflect.Type, whole []*Error) (errs []error) {
	if n.Kind == yaml.SequenceNode && typ.Kind() == reflect.Slice {
		for _, item := range n.Content {
			errs = append(errs, alone(item, typ.Elem())...)
		}
	} else if n.Kind == yaml.MappingNode {
		for i := 0; i+1 < len(n.Content); i += 2 {
			key, value := n.Content[i], n.Content[i+1]
			if value.Kind != yaml.SequenceNode {
				errs = append(errs, alone(pair(key.Line, key, value), typ)...)
				continue
			}
			for _, item := range value.Content {
				errs = append(errs, alone(pair(item.Line, key, &yaml.Node{Kind: yaml.SequenceNode, Content: []*yaml.Node{item}}), typ)...)
			}
		}
	}
	if len(errs) > 0 {
		return errs
	}
	for _, e := range whole {
		errs = append(errs, about(n, e))
	}
	return errs
}

// pair is a mapping with one key.
func pair(line int, key, value *yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Line: line, Content: []*yaml.Node{key, value}}
}

// alone returns the errors of decoding a part separately.
func alone(n *yaml.Node, typ reflect.Type) (errs []error) {
	for _, e := range Errors(strict(n, reflect.New(typ).Interface())) {
		errs = append(errs, about(n, e))
	}
	return errs
}

// about sets the line of an error without one: that of the value that it quotes, such as a duration, or else that of
// the part.
func about(n *yaml.Node, e *Error) error {
	if e.Line > 0 {
		return e
	}
	at := n
	var find func(*yaml.Node)
	find = func(n *yaml.Node) {
		if n.Kind == yaml.ScalarNode && n.Value != "" && strings.HasSuffix(e.Text, strconv.Quote(n.Value)) {
			at = n
		}
		for _, item := range n.Content {
			find(item)
		}
	}
	find(n)
	e = &Error{Line: at.Line, Text: e.Text}
	if _, wrong := ParseDuration(at.Value); at != n && strings.Contains(e.Text, "duration") && wrong != nil {
		e.Text = wrong.Error()
	}
	return e
}
