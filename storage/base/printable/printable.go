package printable

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Escape replaces invalid UTF-8, and characters that control the terminal, reorder text or are invisible, with escape sequences such
// as \n, \x1b and \u202e. It leaves the characters in keep unchanged. Valid JSON keeps its meaning if keep has its white space,
// because the other characters that it may contain get sequences that JSON has too.
func Escape(s, keep string) string {
	var b strings.Builder
	copied := 0
	for i := 0; i < len(s); {
		r, size := utf8.DecodeRuneInString(s[i:])
		invalid := r == utf8.RuneError && size == 1
		if invalid || unsafeRune(r) && !strings.ContainsRune(keep, r) {
			b.WriteString(s[copied:i])
			switch short := strings.IndexRune("\t\n\r", r); {
			case short >= 0:
				b.WriteString([]string{`\t`, `\n`, `\r`}[short])
			case invalid || r < ' ':
				fmt.Fprintf(&b, `\x%02x`, s[i])
			default:
				fmt.Fprintf(&b, `\u%04x`, r)
			}
			copied = i + size
		}
		i += size
	}
	if copied == 0 {
		return s
	}
	return b.String() + s[copied:]
}

// unsafeRune reports whether r is a control character, a line separator or an invisible formatting character. Joiners
// and the formatting characters above U+FFFF are safe: some scripts and emoji need them. The web page has the same
// rule in cmd/barograph/web/page/src/app/escape.ts.
func unsafeRune(r rune) bool {
	switch {
	case r < utf8.RuneSelf:
		return unicode.IsControl(r)
	case r > 0xffff || unicode.Is(unicode.Join_Control, r):
		return false
	}
	return unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp)
}

// Writer escapes everything that it passes on to To, except line feeds and tabs. A Write must not end within a character.
type Writer struct{ To io.Writer }

// Write implements io.Writer.
func (w Writer) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.To, Escape(string(p), "\n\t")); err != nil {
		return 0, err
	}
	return len(p), nil
}
