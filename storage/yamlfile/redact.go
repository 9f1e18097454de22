package yamlfile

import (
	"net/url"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Redacted replaces a secret.
const Redacted = "<secret>"

// Redact returns a copy of a YAML tree without its secrets. It expands aliases, so the caller must have limited these.
func Redact(n *yaml.Node) *yaml.Node { return redact(n, false) }

// redact returns a copy of a YAML tree. It hides all values below a key that may have a secret, and the user names and
// passwords of URLs. It expands aliases, so that no anchor still has a secret.
func redact(n *yaml.Node, hide bool) *yaml.Node {
	n = aliased(n)
	c := &yaml.Node{Kind: n.Kind, Tag: n.Tag, Value: n.Value, Style: n.Style}
	switch n.Kind {
	case yaml.ScalarNode:
		if hide && n.Tag != "!!null" && n.Tag != "!!bool" {
			c.Tag, c.Value, c.Style = "!!str", Redacted, 0
		} else {
			c.Value = redactURL(n.Value)
		}
	case yaml.MappingNode:
		for i := 0; i+1 < len(n.Content); i += 2 {
			key := n.Content[i]
			c.Content = append(c.Content, redact(key, false), redact(n.Content[i+1], hide || SecretKey(key.Value)))
		}
	default:
		for _, item := range n.Content {
			c.Content = append(c.Content, redact(item, hide))
		}
	}
	return c
}

func redactURL(s string) string {
	if !strings.Contains(s, "://") || !strings.Contains(s, "@") {
		return s
	}
	u, err := url.Parse(s)
	if err != nil {
		return Redacted
	}
	if u.User == nil {
		return s
	}
	u.User = url.User("xxxxx")
	return u.String()
}

func aliased(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}
