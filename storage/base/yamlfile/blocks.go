package yamlfile

import (
	"strings"

	"go.yaml.in/yaml/v3"
)

// The library writes some strings as block scalars that it can't read again, or that it reads with other line breaks.

// NeedsQuotes reports whether a string must be written in double quotes, where yaml.Marshal would write a block.
func NeedsQuotes(s string) bool {
	const whiteSpace, rareBreaks = " \t\n", "\u0085\u2028\u2029"
	return strings.Contains(s, "\n") && (strings.ContainsAny(s[:1], whiteSpace) || strings.ContainsAny(s, rareBreaks))
}

// MarshalQuoted is like yaml.Marshal, but writes all strings with line breaks in double quotes.
func MarshalQuoted(v any) ([]byte, error) {
	// The library writes no blocks within braces, and Expand removes those.
	var braced yaml.Node
	if err := braced.Encode(struct {
		Value any `yaml:"value,flow"`
	}{v}); err != nil {
		return nil, err
	}
	expanded, err := Expand(braced.Content[1])
	if err != nil {
		return nil, err
	}
	return yaml.Marshal(expanded)
}

// safeStyle returns the style in which a node is written without braces, and so that it is read as it is.
func safeStyle(n *yaml.Node) yaml.Style {
	const blocks = yaml.LiteralStyle | yaml.FoldedStyle
	style := n.Style &^ yaml.FlowStyle
	isBlock, isMultiline := style&blocks != 0, strings.Contains(n.Value, "\n")
	switch {
	case NeedsQuotes(n.Value), isBlock && !isMultiline:
		return style&yaml.TaggedStyle | yaml.DoubleQuotedStyle
	case isBlock: // A folded one would gain line breaks around its indented lines.
		return style&yaml.TaggedStyle | yaml.LiteralStyle
	}
	return style
}
