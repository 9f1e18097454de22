//go:build !race

package textfile

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestJSONErrorsNameThePositionAndTheCause(t *testing.T) {
	for text, want := range map[string]string{
		"":                      "line 1, column 1: the file is empty",
		`{"a": [1`:              "line 1, column 8: the file is truncated",
		"{\n  // a\n}":          "line 2, column 3: JSON does not allow comments",
		"{\"ü\": [1,\r\n 2, ]}": "line 2, column 5: JSON does not allow a comma before ']'",
		`{"ü": 'b'}`:            `line 1, column 7: JSON requires straight double quotes (")`,
		`{“a”: 1}`:              `line 1, column 2: JSON requires straight double quotes (")`,
		"{\u00a0}":              "line 1, column 2: unexpected character U+00A0",
	} {
		require.EqualError(t, UnmarshalJSON([]byte(text), new(any)), want, text)
	}

	var number int
	require.ErrorAs(t, UnmarshalJSON([]byte(`"a"`), &number), new(*json.UnmarshalTypeError))
	require.NoError(t, UnmarshalJSON([]byte("7"), &number))
	require.Equal(t, 7, number)
}

func TestCheckUTF8(t *testing.T) {
	require.NoError(t, CheckUTF8([]byte("Größe \ufffd")))
	require.ErrorContains(t, CheckUTF8([]byte("a\nGr\xf6\xdfe")), "line 2, column 3: the text is not valid UTF-8")
}
