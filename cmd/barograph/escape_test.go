package main

import (
	"encoding/json"
	"net/http"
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
		require.Equal(t, want, escape(text))
	}
}

// No character changes the meaning of JSON when it is escaped.
func TestEscapedJSON(t *testing.T) {
	var all, printed strings.Builder
	for r := range rune(0x11000) {
		all.WriteRune(r)
	}
	require.NoError(t, printJSON(printable.Writer{To: &printed}, all.String()))
	require.False(t, strings.ContainsFunc(printed.String(), controlsTerminal))
	var got string
	require.NoError(t, json.Unmarshal([]byte(printed.String()), &got))
	require.Equal(t, all.String(), got)
}

func controlsTerminal(r rune) bool {
	return r != '\n' && unicode.In(r, unicode.Cc, unicode.Bidi_Control)
}

// Tables, notes and errors are escaped. Raw CSV that goes to a file or a pipe has the exact values.
func TestCommandsEscape(t *testing.T) {
	const inJSON, raw, escaped = `a\u001b]0;b\u0007\u202ec`, "a\x1b]0;b\a\u202ec", `a\x1b]0;b\x07\u202ec`
	result := answering(t, http.StatusOK, `{"status":"success","warnings":["`+inJSON+`\nforged"],"data":{"resultType":"vector",`+
		`"result":[{"metric":{"l":"`+inJSON+`"},"value":[1,"1"]}]}}`, func(*http.Request) {})
	empty := answering(t, http.StatusOK, `{"status":"success","data":{"resultType":"vector","result":[],`+
		`"selectors":[{"text":"No match.","values":["`+inJSON+`"]}]}}`, func(*http.Request) {})
	failure := answering(t, http.StatusBadRequest, `{"status":"error","errorType":"bad_data","error":"`+inJSON+`"}`, func(*http.Request) {})
	for _, args := range [][]string{
		{"query", "instant", "--url=" + result, "m"},
		{"query", "instant", "--url=" + empty, "m"},
		{"query", "instant", "--url=" + failure, "m"},
		{"check", "config", raw},
		{raw},
	} {
		_, out, errOut := do(args...)
		require.False(t, strings.ContainsFunc(out+errOut, controlsTerminal), "%q: %q", args, out+errOut)
		require.Contains(t, out+errOut, `a\x1b]0;b`, "%q", args)
	}
	_, out, errOut := do("query", "instant", "--url="+result, "--format=csv-raw", "m")
	require.Contains(t, out, raw)
	require.Equal(t, "barograph: warning: "+escaped+`\nforged`+"\n", errOut)
}
