package otlp

import (
	"bytes"
	"encoding/json"
	"fmt"
	"unicode/utf8"
)

// tokens splits valid JSON into tokens, in place. The decoder of encoding/json would copy each of them, whatever its length.
type tokens struct {
	text []byte
	at   int
}

// token is a bracket, a brace, a string with its quotes, a number, true, false or null.
type token []byte

// next returns the next token. Since the text is valid, there is one until the outermost value has ended.
func (t *tokens) next() token {
	for separates(t.text[t.at]) {
		t.at++
	}
	from := t.at
	t.at++
	switch t.text[from] {
	case '{', '}', '[', ']':
	case '"':
		for ; t.text[t.at] != '"'; t.at++ {
			if t.text[t.at] == '\\' {
				t.at++
			}
		}
		t.at++
	default:
		for t.at < len(t.text) && !separates(t.text[t.at]) && t.text[t.at] != '}' && t.text[t.at] != ']' {
			t.at++
		}
	}
	return t.text[from:t.at]
}

func separates(c byte) bool { return c <= ' ' || c == ',' || c == ':' }

// skip skips a value.
func (t *tokens) skip() {
	for depth := 0; ; {
		switch t.next()[0] {
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		}
		if depth == 0 {
			return
		}
	}
}

// maxScalarBytes is the maximum length of a string or number that is used. All labels of a series together are shorter.
const maxScalarBytes = 2 << 20

// scalar returns the content of a string, or the text of a number, true or false.
func (t token) scalar() ([]byte, error) {
	switch {
	case t[0] == '{' || t[0] == '[' || t[0] == 'n':
		return nil, fmt.Errorf("got %s, want a single value", t)
	case len(t) > maxScalarBytes:
		return nil, fmt.Errorf("a value has %d bytes, the limit is %d", len(t), maxScalarBytes)
	case t[0] != '"':
		return t, nil
	case bytes.IndexByte(t, '\\') < 0 && utf8.Valid(t):
		return t[1 : len(t)-1], nil
	}
	var s string
	err := json.Unmarshal(t, &s)
	return []byte(s), err
}
