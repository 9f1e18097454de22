package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// escape makes a value safe to print within one line or table cell. It replaces invalid UTF-8, and characters that
// control the terminal, reorder text or are invisible, with escape sequences such as \n, \x1b and \u202e.
func escape(s string) string { return escapeExcept(s, "") }

// escapeExcept is like escape, but leaves the characters in keep unchanged. Valid JSON keeps its meaning if keep has
// its white space, because the other characters that it may contain get sequences that JSON has too.
func escapeExcept(s, keep string) string {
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
// rule in page/src/app/escape.ts.
func unsafeRune(r rune) bool {
	switch {
	case r < utf8.RuneSelf:
		return unicode.IsControl(r)
	case r > 0xffff || unicode.Is(unicode.Join_Control, r):
		return false
	}
	return unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp)
}

// escapingWriter escapes everything that a command prints, except line feeds and tabs, so that no command can forget
// to. A Write must not end within a character.
type escapingWriter struct{ w io.Writer }

// Write implements io.Writer.
func (e escapingWriter) Write(p []byte) (int, error) {
	if _, err := io.WriteString(e.w, escapeExcept(string(p), "\n\t")); err != nil {
		return 0, err
	}
	return len(p), nil
}

// unescaped returns the stream behind w, for a command's own control sequences.
func unescaped(w io.Writer) io.Writer {
	if e, ok := w.(escapingWriter); ok {
		return e.w
	}
	return w
}

// writeData writes a document that other programs read, such as CSV. It is escaped only on a terminal.
func writeData(w io.Writer, data []byte) error {
	if !isTerminal(w) {
		w = unescaped(w)
	}
	_, err := w.Write(data)
	return err
}

// isTerminal reports whether w is a character device other than the null device.
func isTerminal(w io.Writer) bool {
	f, ok := unescaped(w).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
