package cli

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/printable"
)

func TestEscape(t *testing.T) {
	for text, want := range map[string]string{
		"":                           "",
		`Zürich 東京 C:\temp "a"`:      `Zürich 東京 C:\temp "a"`,
		"👩\u200d💻 \ufffd":            "👩\u200d💻 \ufffd",
		"a\tb\r\n":                   `a\tb\r\n`,
		"a\x1b[31mb\x1b]0;title\a":   `a\x1b[31mb\x1b]0;title\x07`,
		"\x00\b\x7f\u009b2J":         `\x00\x08\u007f\u009b2J`,
		"\u202eab\u2066c\u200f":      `\u202eab\u2066c\u200f`,
		"a\u200bb\ufeff\u2028\u00ad": `a\u200bb\ufeff\u2028\u00ad`,
		"Z\xfcrich\x9b":              `Z\xfcrich\x9b`,
	} {
		require.Equal(t, want, Escape(text))
	}
}

// No character changes the meaning of JSON when it is escaped.
func TestEscapedJSON(t *testing.T) {
	var all, printed strings.Builder
	for r := range rune(0x11000) {
		all.WriteRune(r)
	}
	require.NoError(t, PrintJSON(printable.Writer{To: &printed}, all.String()))
	require.False(t, strings.ContainsFunc(printed.String(), controlsTerminal))
	var got string
	require.NoError(t, json.Unmarshal([]byte(printed.String()), &got))
	require.Equal(t, all.String(), got)
}

func controlsTerminal(r rune) bool {
	return r != '\n' && unicode.In(r, unicode.Cc, unicode.Bidi_Control)
}
