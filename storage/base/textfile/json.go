package textfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// A SyntaxError is a mistake at a position in a text. Lines and columns count from 1.
type SyntaxError struct {
	Line, Column int
	Cause        string
}

// Error returns the position and the cause.
func (e *SyntaxError) Error() string {
	return fmt.Sprintf("line %d, column %d: %s", e.Line, e.Column, e.Cause)
}

func errorAt(text []byte, offset int, cause string) *SyntaxError {
	before := text[:offset]
	line := before[bytes.LastIndexByte(before, '\n')+1:]
	return &SyntaxError{Line: 1 + bytes.Count(before, []byte("\n")), Column: 1 + utf8.RuneCount(line), Cause: cause}
}

// CheckUTF8 returns a *SyntaxError for the first byte that is not valid UTF-8. Package json would silently replace it.
func CheckUTF8(text []byte) error {
	for at := 0; at < len(text); {
		r, size := utf8.DecodeRune(text[at:])
		if r == utf8.RuneError && size == 1 {
			return errorAt(text, at, "the text is not valid UTF-8; save the file as UTF-8")
		}
		at += size
	}
	return nil
}

// UnmarshalJSON is json.Unmarshal, but returns a *SyntaxError with the likely cause if the text is not JSON.
func UnmarshalJSON(text []byte, v any) error {
	err := json.Unmarshal(text, v)
	syntax, ok := errors.AsType[*json.SyntaxError](err)
	if !ok {
		return err
	}

	_, size := utf8.DecodeLastRune(text[:syntax.Offset]) // The offset follows the offending character.
	at := int(syntax.Offset) - size
	offending, _ := utf8.DecodeRune(text[at:])
	cause := "invalid JSON: " + syntax.Error()
	switch {
	case len(bytes.TrimSpace(text)) == 0:
		cause = "the file is empty"
	case strings.Contains(cause, "unexpected end"):
		cause = "the file is truncated"
	case strings.Contains(cause, "in string"):
	case offending == '/' || offending == '#':
		cause = "JSON does not allow comments"
	case (offending == '}' || offending == ']') && bytes.HasSuffix(bytes.TrimSpace(text[:at]), []byte(",")):
		cause = fmt.Sprintf("JSON does not allow a comma before %q", offending)
	case strings.ContainsRune("'“”", offending):
		cause = `JSON requires straight double quotes (")`
	case offending >= utf8.RuneSelf:
		cause = fmt.Sprintf("unexpected character %#U", offending)
	}
	return errorAt(text, at, cause)
}
