package variants

import (
	"encoding/json"
	"fmt"
	"os"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// replacements take the place of each value. The last three have one type each, so that at least two differ from the value's.
var replacements = []string{"null", "'null'", "'~'", "''", "[]", "text", "-1", "{key: value}"}

// Reader is the code under test.
type Reader struct {
	// Use loads a text and, if it is valid, uses it as a node does. It returns the error of a rejected text.
	Use func(text []byte) error
	// Defaults are the global variables that decoding might change, as pointers. They are compared as JSON.
	Defaults []any
}

// Run passes the variants of each document in a file to the reader. The documents themselves must be accepted. A variant must be
// accepted or rejected without a panic, and leave the defaults as they are.
func Run(t *testing.T, path string, r Reader) {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	file, err := yamlfile.Parse(text)
	require.NoError(t, err)
	defaults, err := json.Marshal(r.Defaults)
	require.NoError(t, err)

	var tried, rejected int
	for _, doc := range file.Documents {
		require.NoError(t, r.Use(encode(t, doc)), "%s:%d", path, doc.Line)

		for _, value := range values(doc) {
			original := *value
			for _, replacement := range replacements {
				variant := fmt.Sprintf("%s:%d:%d replaced by %s", path, original.Line, original.Column, replacement)
				*value = decode(t, replacement)
				value.Anchor = original.Anchor

				tried++
				if !accepts(t, r, variant, encode(t, doc)) {
					rejected++
				}
				r.requireDefaults(t, variant, defaults)
			}
			*value = original
		}
	}
	require.NotZero(t, rejected, "the reader accepts anything")
	t.Logf("%s: %d variants, of which %d were rejected", path, tried, rejected)
}

// accepts reports whether the reader accepts a text. A panic fails the test, which goes on to find others.
func accepts(t *testing.T, r Reader, variant string, text []byte) bool {
	t.Helper()
	defer func() {
		if p := recover(); p != nil {
			t.Errorf("%s: panic: %v\n%s", variant, p, debug.Stack())
		}
	}()
	return r.Use(text) == nil
}

// requireDefaults ends the test if a default has changed, since all further variants would depend on it.
func (r Reader) requireDefaults(t *testing.T, variant string, want []byte) {
	t.Helper()
	var got []byte
	var err error
	require.NotPanics(t, func() { got, err = json.Marshal(r.Defaults) }, "%s has corrupted a default", variant)
	require.NoError(t, err, variant)
	require.Equal(t, string(want), string(got), "%s has changed a default", variant)
}

// values returns a node and all below it, except for the keys of mappings.
func values(n *yaml.Node) []*yaml.Node {
	all := []*yaml.Node{n}
	for i, child := range n.Content {
		if isKey := n.Kind == yaml.MappingNode && i%2 == 0; !isKey {
			all = append(all, values(child)...)
		}
	}
	return all
}

func decode(t *testing.T, text string) yaml.Node {
	var doc yaml.Node
	require.NoError(t, yaml.Unmarshal([]byte(text), &doc))
	return *doc.Content[0]
}

func encode(t *testing.T, doc *yaml.Node) []byte {
	text, err := yaml.Marshal(doc)
	require.NoError(t, err)
	return text
}
