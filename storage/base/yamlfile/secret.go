package yamlfile

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/base/redact"
)

// secretWords are parts of keys whose values may be secrets. The list hides too much rather than too little: values of
// headers and parameters often have tokens.
var secretWords = []string{
	"password", "passwd", "secret", "token", "credential", "private", "apikey", "api_key",
	"access_key", "authorization", "headers", "header", "params", "basic_auth_users",
}

// SecretKey reports whether the value of the key may be a secret. The name of a file with a secret is not one.
func SecretKey(key string) bool {
	key = strings.ToLower(key)
	if strings.HasSuffix(key, "_file") || strings.HasSuffix(key, "_files") || strings.HasSuffix(key, "_url") {
		return false
	}
	if key == "key" || key == "pass" || strings.HasSuffix(key, "_key") {
		return true
	}
	for _, w := range secretWords {
		if strings.Contains(key, w) {
			return true
		}
	}
	return false
}

// maxQuoted is how many characters of a line an error quotes.
const maxQuoted = 120

// quoted returns an error that quotes its line, unless the line may have a secret.
func (f *File) quoted(line int, why string) *Error {
	plain := f.line(line)
	if !utf8.ValidString(plain) {
		plain, _ = charmap.Windows1252.NewDecoder().String(plain) // This encoding has a character for each byte.
	}
	text := excerpt.HeadRunes(strings.TrimSpace(plain), maxQuoted, "…")
	if text == "" || f.secret(line) {
		return &Error{Line: line, Text: why}
	}
	if strings.Contains(text, "`") {
		return &Error{Line: line, Text: fmt.Sprintf("%q: %s", text, why)}
	}
	return &Error{Line: line, Text: "`" + text + "`: " + why}
}

// secret reports whether a line may have a secret: because of a word in it, or because of a key above it.
func (f *File) secret(line int) bool {
	text := f.line(line)
	if redact.Text(text) != text {
		return true
	}
	text = strings.ToLower(text)
	word := func(r rune) bool { return r != '_' && (r < 'a' || r > 'z') }
	for w := range strings.FieldsFuncSeq(text, word) {
		if SecretKey(w) {
			return true
		}
	}
	for left := indentOf(text); left > 0; {
		if line = f.before(line); line == 0 {
			break
		}
		if above := f.line(line); indentOf(above) < left {
			left = indentOf(above)
			name, _, _ := strings.Cut(strings.TrimLeft(above, " -"), ":")
			if SecretKey(name) {
				return true
			}
		}
	}
	return false
}
