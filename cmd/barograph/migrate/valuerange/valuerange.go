package valuerange

import (
	"fmt"
	"unicode/utf8"
)

// LowestRune is the first character of a range in a pattern. VictoriaMetrics 1.79 garbles those below it. A boundary must have only
// higher ones, so that whatever is below one boundary is also below the next.
const LowestRune = 3

// Below returns a regular expression for the strings that sort before a boundary, which must not be empty. Such a string is empty,
// or begins with a lower character, or begins with the same character and has a rest that sorts before the boundary's.
func Below(boundary string) string {
	first, size := utf8.DecodeRuneInString(boundary)
	pattern := fmt.Sprintf(`[\x{%x}-\x{%x}](?s:.*)`, LowestRune, first-1)
	if rest := boundary[size:]; rest != "" {
		pattern += fmt.Sprintf(`|\x{%x}%s`, first, Below(rest))
	}
	return "(?:" + pattern + ")?"
}
