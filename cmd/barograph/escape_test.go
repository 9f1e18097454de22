package main

import (
	"net/http"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
)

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
