package config

import (
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// Section is a section of the configuration file in Prometheus' format. It is kept as it was written. When it is
// marshaled, its secrets are hidden.
type Section struct{ node *yaml.Node }

// Limits for a section after its aliases are expanded.
const (
	maxSectionNodes = 1 << 20
	maxSectionDepth = 100
)

// UnmarshalYAML keeps the node. It rejects sections whose aliases contain themselves or expand to too much.
func (s *Section) UnmarshalYAML(n *yaml.Node) error {
	left := maxSectionNodes
	if !expands(n, maxSectionDepth, &left) {
		return lineError(n, "the section is nested too deep or its aliases expand to too much")
	}
	s.node = n
	return nil
}

// expands reports whether n fits the limits after its aliases are expanded. It subtracts the number of nodes from left.
func expands(n *yaml.Node, depth int, left *int) bool {
	n = resolve(n)
	if *left--; *left < 0 || depth == 0 {
		return false
	}
	for _, item := range n.Content {
		if !expands(item, depth-1, left) {
			return false
		}
	}
	return true
}

// IsZero reports whether the section is missing, for omitempty.
func (s Section) IsZero() bool { return s.node == nil || s.node.Tag == "!!null" }

// MarshalYAML returns a copy of the section without its secrets.
func (s Section) MarshalYAML() (any, error) {
	if s.IsZero() {
		return nil, nil
	}
	return yamlfile.Redact(s.node), nil
}

// wellFormed returns an error if the section does not have the kind that its key requires.
func (s Section) wellFormed(key string, kind yaml.Kind) error {
	if s.IsZero() {
		return nil
	}
	n := resolve(s.node)
	if n.Kind != kind {
		return lineError(n, "%s must be %s", key, kindName(kind))
	}
	if kind != yaml.SequenceNode {
		return nil
	}
	for _, item := range n.Content {
		if resolve(item).Kind != yaml.MappingNode {
			return lineError(item, "each entry of %s must be %s", key, kindName(yaml.MappingNode))
		}
	}
	return nil
}

func kindName(k yaml.Kind) string {
	if k == yaml.MappingNode {
		return "a mapping (key: value)"
	}
	return "a list"
}

func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// FileError has all errors of a configuration file.
type FileError struct{ errs []error }

// Error returns all errors in one line, each with file and line.
func (e *FileError) Error() string {
	texts := make([]string, len(e.errs))
	for i, err := range e.errs {
		texts[i] = err.Error()
	}
	return strings.Join(texts, "; ")
}

// Unwrap returns the single errors.
func (e *FileError) Unwrap() []error { return e.errs }

// fileError adds the path of the file to each of the errors that are joined in err.
func fileError(path string, err error) error {
	e := &FileError{}
	for _, one := range yamlfile.List(err) {
		if !yamlfile.HasPath(one) {
			one = yamlfile.Lines(one)
		}
		e.errs = append(e.errs, yamlfile.List(yamlfile.In(path, one))...)
	}
	return e
}
