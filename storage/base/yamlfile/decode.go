package yamlfile

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	yamlv2 "go.yaml.in/yaml/v2"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/redact"
)

// Decode decodes a node of the file into out, a pointer. Unknown keys are errors. The returned error joins all errors,
// each an *Error with its line.
func (f *File) Decode(n *yaml.Node, out any) error {
	typ := reflect.TypeOf(out).Elem()
	c := &check{file: f, seen: map[visit]bool{}}
	c.value(n, typ, "")
	err := n.Decode(out)
	if err == nil {
		return errors.Join(c.errs...)
	}
	// The library stops at the first error of a type that decodes itself, and reports no line for it.
	c = &check{file: f, seen: map[visit]bool{}, values: true}
	c.value(n, typ, "")
	if len(c.errs) == 0 {
		c.failed(n, err)
	}
	return errors.Join(c.errs...)
}

// check compares a tree with the type that it is decoded into.
type check struct {
	file   *File
	values bool // also decode each value separately
	seen   map[visit]bool
	errs   []error
}

// maxErrors is the number of errors after which a check ends. Each may quote a long line.
const maxErrors = 100

// visit is a node with its type. Aliases may lead to the same one many times, or form a cycle.
type visit struct {
	n   *yaml.Node
	typ reflect.Type
}

// add records an error about a key, once.
func (c *check) add(n *yaml.Node, format string, args ...any) {
	if v := (visit{n: n}); c.seen[v] {
		return
	} else {
		c.seen[v] = true
	}
	c.errs = append(c.errs, &Error{Line: n.Line, Text: fmt.Sprintf(format, args...)})
}

type oldUnmarshaler interface {
	UnmarshalYAML(unmarshal func(any) error) error
}

var (
	unmarshalerType    = reflect.TypeFor[yaml.Unmarshaler]()
	oldUnmarshalerType = reflect.TypeFor[oldUnmarshaler]()
)

// value checks a node; path has the keys above it.
func (c *check) value(n *yaml.Node, typ reflect.Type, path string) {
	if len(c.errs) >= maxErrors {
		return
	}
	for n.Kind == yaml.AliasNode && n.Alias != nil {
		n = n.Alias
	}
	for typ.Kind() == reflect.Pointer {
		typ = typ.Elem()
	}
	if v := (visit{n, typ}); n.ShortTag() == "!!null" || c.seen[v] {
		return
	} else {
		c.seen[v] = true
	}
	ptr := reflect.PointerTo(typ)
	own := ptr.Implements(unmarshalerType) || ptr.Implements(oldUnmarshalerType)
	switch kind := typ.Kind(); {
	case own || typ == reflect.TypeFor[yaml.Node]():
		c.leaf(n, typ)
	case n.Kind == yaml.MappingNode && kind == reflect.Struct:
		c.fields(n, typ, path)
	case n.Kind == yaml.MappingNode && kind == reflect.Map:
		c.pairs(n, func(_, value *yaml.Node) { c.value(value, typ.Elem(), path) })
	case n.Kind == yaml.SequenceNode && kind == reflect.Slice:
		for _, item := range n.Content {
			c.value(item, typ.Elem(), path)
		}
	default:
		c.leaf(n, typ)
	}
}

// addKeys adds the keys of a struct, with their types.
func addKeys(known map[string]reflect.Type, typ reflect.Type) {
	for field := range typ.Fields() {
		name, flags, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		if name == "" {
			name = strings.ToLower(field.Name)
		}
		switch {
		case flags == "inline" && field.Type.Kind() == reflect.Struct:
			addKeys(known, field.Type)
		case field.IsExported() && name != "-":
			known[name] = field.Type
		}
	}
}

// fields checks the keys of a mapping that is decoded into a struct.
func (c *check) fields(n *yaml.Node, typ reflect.Type, path string) {
	known := map[string]reflect.Type{}
	addKeys(known, typ)
	c.pairs(n, func(key, value *yaml.Node) {
		typ, ok := known[key.Value]
		shown := key.Value
		if name, _, cut := strings.Cut(shown, ":"); cut && SecretKey(name) { // A space is missing before the value.
			shown = name + ":" + redact.Mark
		}
		switch below := strings.TrimPrefix(path+"."+key.Value, "."); {
		case ok:
			c.value(value, typ, below)
		case path == "":
			c.add(key, "unknown key %q", shown)
		default:
			c.add(key, "unknown key %q in %s", shown, path)
		}
	})
}

// pairs calls do for the keys of a mapping, including merged ones.
func (c *check) pairs(n *yaml.Node, do func(key, value *yaml.Node)) {
	first := map[string]int{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		if key.ShortTag() == "!!merge" {
			c.merged(value, do)
			continue
		}
		if line := first[key.Value]; line > 0 && key.Kind == yaml.ScalarNode {
			c.add(key, "key %q is given twice, first in line %d", key.Value, line)
			continue
		}
		first[key.Value] = key.Line
		do(key, value)
	}
}

func (c *check) merged(n *yaml.Node, do func(key, value *yaml.Node)) {
	if n.Kind == yaml.AliasNode && n.Alias != nil {
		n = n.Alias
	}
	if v := (visit{n: n}); c.seen[v] {
		return
	} else {
		c.seen[v] = true
	}
	switch n.Kind {
	case yaml.MappingNode:
		c.pairs(n, do)
	case yaml.SequenceNode:
		for _, item := range n.Content {
			c.merged(item, do)
		}
	}
}

// leaf checks a node without parts that could be checked separately.
func (c *check) leaf(n *yaml.Node, typ reflect.Type) {
	if !c.values {
		return
	}
	if err := n.Decode(reflect.New(typ).Interface()); err != nil {
		c.failed(n, err)
	}
}

var (
	cannot  = regexp.MustCompile("(?s)^cannot unmarshal (!!\\w+)(?: `(.*)`)? into (.+)$")
	numbers = regexp.MustCompile(`^u?int\d*$`)
)

// failed records an error from decoding a node.
func (c *check) failed(n *yaml.Node, err error) {
	for _, at := range Errors(err) {
		if at.Line == 0 {
			at.Line = n.Line
		}
		if m := cannot.FindStringSubmatch(at.Text); m != nil {
			at = c.misfit(n, at, wanted(m[3]))
		} else if durationError.MatchString(at.Text) {
			if _, err := ParseDuration(n.Value); err != nil {
				at.Text = err.Error()
			}
		}
		c.errs = append(c.errs, at)
	}
}

// Errors returns the errors that are joined in err, with their line numbers: errors of this package, of the YAML
// library, and other texts such as "line 3: ...". Names of files are lost.
func Errors(err error) (all []*Error) {
	for _, e := range List(err) {
		var (
			own    *Error
			types  *yaml.TypeError
			strict *yamlv2.TypeError
		)
		texts := []string{e.Error()}
		switch {
		case errors.As(e, &own):
			all = append(all, own)
			continue
		case errors.As(e, &types):
			texts = types.Errors
		case errors.As(e, &strict):
			texts = strict.Errors
		}
		for _, text := range texts {
			at := &Error{Text: strings.TrimPrefix(text, "yaml: ")}
			if m := lineAndText.FindStringSubmatch(text); m != nil {
				at.Line, _ = strconv.Atoi(m[1])
				at.Text = m[2]
			}
			if strict != nil {
				at.Text = plainStrict(at.Text)
			}
			all = append(all, at)
		}
	}
	return all
}

var (
	lineAndText   = regexp.MustCompile(`(?s)^(?:yaml: )?line (\d+): (.*)$`)
	durationError = regexp.MustCompile(`^(not a valid duration string|unknown unit .* in duration|duration out of range|empty duration string)`)
)

// Plain rewrites an error of the YAML library about a value's type in plain English. It returns other texts unchanged.
func Plain(text string) string {
	m := cannot.FindStringSubmatch(text)
	switch {
	case m == nil:
		return text
	case m[1] == "!!map":
		return wanted(m[3]) + " belongs here, not " + mapping
	case m[1] == "!!seq":
		return wanted(m[3]) + " belongs here, not a list"
	}
	return fmt.Sprintf("%q is not %s", m[2], wanted(m[3]))
}

const mapping = "a mapping (key: value)"

// wanted describes a Go type for the author of a YAML file.
func wanted(typ string) string {
	switch {
	case numbers.MatchString(typ):
		return "a whole number"
	case strings.HasPrefix(typ, "float"):
		return "a number"
	case typ == "bool":
		return "true or false"
	case typ == "string":
		return "text"
	case strings.HasPrefix(typ, "[]"):
		return "a list"
	}
	return mapping
}

// misfit returns an error for a value of the wrong type, with the cause if the line shows it.
func (c *check) misfit(n *yaml.Node, at *Error, want string) *Error {
	is := fmt.Sprintf("%q is not %s", n.Value, want)
	bare := yaml.Node{Kind: yaml.ScalarNode, Value: n.Value}
	switch {
	case n.Kind == yaml.ScalarNode && n.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0 && bare.ShortTag() != "!!str":
		is = fmt.Sprintf("expected %s; remove the quotes around %s", want, n.Value)
	case n.Kind == yaml.MappingNode && at.Line == n.Line:
		is = want + " belongs here, not " + mapping
	case n.Kind == yaml.SequenceNode && at.Line == n.Line:
		is = want + " belongs here, not a list"
	case at.Line != n.Line, SecretKey(strings.TrimLeft(strings.Split(c.file.line(n.Line), ":")[0], " -")):
		is = want + " belongs here"
	}
	why := ""
	if line := c.file.line(at.Line); n.Kind == yaml.ScalarNode && want == mapping {
		why = slip(line)
	} else if n.Style&yaml.FlowStyle != 0 && want == "text" {
		why = "a value that begins with { or [ needs quotes around it"
	}
	if why != "" {
		return c.file.quoted(at.Line, why)
	}
	at.Text = is
	return at
}

// Lines joins the errors that Errors returns.
func Lines(err error) error {
	var errs []error
	for _, e := range Errors(err) {
		errs = append(errs, e)
	}
	return errors.Join(errs...)
}

// Find follows keys from a node down, and returns the last node that exists; nil if the first key is missing.
func Find(n *yaml.Node, keys ...string) (found *yaml.Node) {
	for _, key := range keys {
		for n != nil && n.Kind == yaml.AliasNode {
			n = n.Alias
		}
		if n == nil || n.Kind != yaml.MappingNode {
			return found
		}
		i := 0
		for i < len(n.Content) && n.Content[i].Value != key {
			i += 2
		}
		if i >= len(n.Content) {
			return found
		}
		found, n = n.Content[i], n.Content[i+1]
	}
	return found
}
