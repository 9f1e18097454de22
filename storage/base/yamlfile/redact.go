package yamlfile

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/redact"
)

// Redact returns a copy of a YAML tree without its secrets. It expands aliases, so the caller must have limited these.
func Redact(n *yaml.Node) *yaml.Node {
	shown := RedactWith(n, func(_, value string) string { return redact.Text(value) })
	hideReplacements(shown)
	return shown
}

// RedactWith returns a copy of a YAML tree that hides all values below a key that may have a secret. Each other scalar is replaced by
// the result of show, which also gets the nearest key above it. Aliases are expanded, so that no anchor still has a secret.
func RedactWith(n *yaml.Node, show func(key, value string) string) *yaml.Node {
	return copyRedacted(n, "", false, show)
}

func copyRedacted(n *yaml.Node, key string, isSecret bool, show func(key, value string) string) *yaml.Node {
	n = aliased(n)
	c := &yaml.Node{Kind: n.Kind, Tag: n.Tag, Value: n.Value, Style: n.Style}
	switch n.Kind {
	case yaml.ScalarNode:
		if isSecret {
			hide(c)
		} else {
			c.Value = show(key, n.Value)
		}
	case yaml.MappingNode:
		for pair := range slices.Chunk(n.Content, 2) {
			name := pair[0].Value
			c.Content = append(c.Content, copyRedacted(pair[0], "", false, show), copyRedacted(pair[1], name, isSecret || SecretKey(name), show))
		}
	default:
		for _, item := range n.Content {
			c.Content = append(c.Content, copyRedacted(item, key, isSecret, show))
		}
	}
	return c
}

// hideReplacements hides the replacement of each relabeling rule that sets a label such as __param_token.
func hideReplacements(n *yaml.Node) {
	for _, child := range n.Content {
		hideReplacements(child)
	}

	target := valueOf(n, "target_label").Value
	if strings.HasPrefix(target, "__") && SecretKey(target) {
		hide(valueOf(n, "replacement"))
	}
}

// valueOf returns the value of a key, or an empty node if n is not a mapping with that key.
func valueOf(n *yaml.Node, key string) *yaml.Node {
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return n.Content[i+1]
		}
	}
	return &yaml.Node{}
}

func hide(scalar *yaml.Node) {
	if scalar.Tag != "!!null" && scalar.Tag != "!!bool" {
		scalar.Tag, scalar.Value, scalar.Style = "!!str", redact.Mark, 0
	}
}

func aliased(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}
