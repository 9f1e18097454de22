package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"sort"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

var atLine = regexp.MustCompile(`(?s)^(?:yaml: )?(?:line \d+: )?(.*)$`)

// problemOf returns the library's error text without its line.
func problemOf(err error) string { return atLine.FindStringSubmatch(err.Error())[1] }

// openEnded is the library's text for a quote that is still open at the end of the file.
const openEnded = "found unexpected end of stream"

// explain returns a helpful error for an invalid text. read is how many bytes the parser has read.
func (f *File) explain(problem string, read int) *Error {
	if i := invalid(f.text); i >= 0 {
		return f.encoding(i)
	}
	at := f.failing(problem, min(1+sort.SearchInts(f.ends, read), len(f.ends)))
	if problem == openEnded {
		return f.quoted(at, "a quote that is opened here is not closed")
	}
	if at > 1 && f.problem(at-1) == openEnded {
		return f.quoted(f.failing(openEnded, at-1), fmt.Sprintf("a quote that is opened here ends in line %d only", at))
	}
	before := f.before(at)
	for _, line := range []int{at, before} {
		if why := slip(f.line(line)); why != "" {
			return f.quoted(line, why)
		}
	}
	if strings.HasPrefix(problem, "did not find expected ',' or") || problem == "did not find expected node content" {
		if _, quote := brackets(f.line(at)); quote != 0 {
			return f.quoted(at, insideQuotes(quote))
		}
		return f.quoted(f.opening(at), "a bracket that is opened here is not closed, or a comma is missing after an entry")
	}
	for _, line := range []int{at, before} {
		if why := f.indentation(line); why != "" {
			return f.quoted(line, why)
		}
	}
	switch {
	case problem == "did not find expected alphabetic or numeric character", strings.HasPrefix(problem, "unknown anchor"):
		return f.quoted(at, "text that begins with * or & needs quotes around it")
	case problem == "found unknown escape character":
		return f.quoted(at, `a \ in double quotes must be written \\: put the value in single quotes, or double it`)
	case problem == "mapping values are not allowed in this context" && bareWord.MatchString(f.line(before)):
		return f.quoted(before, "a colon is missing at the end")
	case problem == "could not find expected ':'" && bareWord.MatchString(f.line(at)):
		return f.quoted(at, "a colon is missing at the end")
	}
	return f.quoted(at, problem)
}

// bareWord matches a line with a single word, or a list entry with one.
var bareWord = regexp.MustCompile(`^\s*(?:- +)?\w+\s*$`)

// opening returns the line of the bracket that is still open at a line; the line itself if there is none.
func (f *File) opening(line int) int {
	open := 0
	for i := line; i > 0; i = f.before(i) {
		more, _ := brackets(f.line(i))
		if open += more; open > 0 {
			return i
		}
	}
	return line
}

// brackets returns how many more brackets a line opens than it closes, and a quote that is followed directly by text.
func brackets(line string) (open int, quote byte) {
	last := byte(' ') // before the character, ignoring spaces
	for i := 0; i < len(line); i++ {
		c := line[i]
		switch {
		case c == ' ':
			continue
		case c == '#' && (i == 0 || line[i-1] == ' '):
			return open, quote
		case c == '[', c == '{':
			open++
		case c == ']', c == '}':
			open--
		case (c == '"' || c == '\'') && strings.IndexByte(" [{,:-", last) >= 0:
			end := closing(line[i:])
			if end == 0 {
				return open, quote
			}
			i += end
			if rest := strings.TrimSpace(line[i+1:]); quote == 0 && rest != "" && strings.IndexByte(",:]}#", rest[0]) < 0 {
				quote = c
			}
		}
		last = c
	}
	return open, quote
}

// problem returns the library's error for the first lines of the text; "" if they are valid.
func (f *File) problem(lines int) string {
	if _, err := parse(bytes.NewReader(f.text[:f.ends[lines-1]])); err != nil {
		return problemOf(err)
	}
	return ""
}

// failing returns the line that makes the text invalid: the last line of the shortest beginning with the same error.
func (f *File) failing(problem string, most int) int {
	step := 1
	for most-step >= 1 && f.problem(most-step) == problem {
		most -= step
		step *= 2
	}
	least := max(most-step, 0) // this many lines have no such problem
	return least + 1 + sort.Search(most-least-1, func(i int) bool { return f.problem(least+1+i) == problem })
}

// before returns the last line before another that is neither empty nor a comment.
func (f *File) before(line int) int {
	for line--; line > 0; line-- {
		if text := strings.TrimSpace(f.line(line)); text != "" && text[0] != '#' {
			break
		}
	}
	return line
}

// invalid returns the position of the first byte that is not UTF-8, or of the first character that YAML forbids; -1 if
// there is none.
func invalid(text []byte) int {
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRune(text[i:])
		if r == utf8.RuneError && size == 1 || r < ' ' && !strings.ContainsRune("\t\n\r", r) || r == 0x7f {
			return i
		}
		i += size
	}
	return -1
}

func (f *File) encoding(at int) *Error {
	line := 1 + sort.SearchInts(f.ends, at+1)
	b := f.text[at]
	if b < 0x80 {
		return &Error{Line: line, Text: fmt.Sprintf("the control character %U is not allowed in YAML", rune(b))}
	}
	return f.quoted(line, fmt.Sprintf("the byte 0x%X is not UTF-8 (in Windows-1252 it is %q): save the file as UTF-8", b, charmap.Windows1252.DecodeByte(b)))
}

// key matches the beginning of a line with a key, which may start a list entry.
var key = regexp.MustCompile(`^[\s-]*(?:"[^"]*"|'[^']*'|[^\s"'#{\[-][^:]*):(?:[ \t]+|$)`)

// noSpace matches a key without a space after its colon. Addresses don't match.
var noSpace = regexp.MustCompile(`^\s*(?:- +[A-Za-z_]+:[^\s\d/:]|[A-Za-z_]+:[^\s/:]).*$`)

// slip returns a common mistake in a single line, if there is one.
func slip(line string) string {
	text := strings.TrimSpace(line)
	if strings.HasPrefix(text, "```") || strings.HasPrefix(text, "~~~") {
		return "this is Markdown around the YAML: leave it out"
	}
	if indent := line[:len(line)-len(strings.TrimLeft(line, " \t"))]; strings.Contains(indent, "\t") {
		return "the line is indented by a tab, and YAML takes spaces only"
	}
	at := key.FindStringIndex(line)
	if r, found := oddSpace(line); found && at == nil {
		return fmt.Sprintf("there is a %s where YAML takes a plain space", r)
	}
	if at == nil && noSpace.MatchString(line) {
		return "a space is missing after the colon"
	}
	value := strings.TrimLeft(text, "- ")
	if at != nil {
		value = strings.TrimSpace(line[at[1]:])
	}
	return valueSlip(value, at != nil)
}

// valueSlip is like slip, for the value of a key or a list entry.
func valueSlip(value string, keyed bool) string {
	if value == "" {
		return ""
	}
	switch c := value[0]; {
	case strings.HasPrefix(value, "{{"):
		return "a value that begins with {{ needs quotes around it"
	case c == '"' || c == '\'':
		if end := closing(value); end > 0 {
			if rest := strings.TrimSpace(value[end+1:]); rest != "" && rest[0] != '#' && rest[0] != ',' && rest[0] != ':' {
				return insideQuotes(c)
			}
		}
		return ""
	case strings.IndexByte("@`%*&!,]}", c) >= 0,
		strings.IndexByte("|>", c) >= 0 && !regexp.MustCompile(`^[|>][-+\d]*\s*(#.*)?$`).MatchString(value),
		c == '{' && !strings.HasSuffix(value, "}") && strings.Contains(value, "}"), c == '[' && !strings.HasSuffix(value, "]") && strings.Contains(value, "]"):
		return fmt.Sprintf("a value that begins with %c needs quotes around it", c)
	case keyed && c != '{' && c != '[' && (strings.Contains(value, ": ") || strings.HasSuffix(value, ":")):
		return "a value with a colon and a space in it needs quotes around it"
	}
	return ""
}

func insideQuotes(c byte) string {
	if c == '\'' {
		return "there is text after the closing quote: put the whole value in double quotes, or write '' for a quote inside"
	}
	return `there is text after the closing quote: put the whole value in single quotes, or write \" for a quote inside`
}

// closing returns where the quote ends that a text begins with; 0 if there is none.
func closing(text string) int {
	for i := 1; i < len(text); i++ {
		switch {
		case text[0] == '"' && text[i] == '\\':
			i++
		case text[i] != text[0]:
		case text[0] == '\'' && i+1 < len(text) && text[i+1] == '\'':
			i++
		default:
			return i
		}
	}
	return 0
}

// NameOddSpaces adds to the errors of another decoder that their lines have a character which only looks like a space.
func NameOddSpaces(text []byte, err error) error {
	lines := strings.Split(string(text), "\n")
	var all []error
	for _, e := range Errors(err) {
		if e.Line > 0 && e.Line <= len(lines) {
			if name, found := oddSpace(lines[e.Line-1]); found {
				e.Text += "; the line has a " + name
			}
		}
		all = append(all, e)
	}
	return errors.Join(all...)
}

// oddSpace finds an invisible or space-like character that YAML does not accept as a space.
func oddSpace(line string) (name string, found bool) {
	for _, r := range line {
		switch {
		case r == '\u00a0':
			return "no-break space (U+00A0)", true
		case r > 0x7f && unicode.IsSpace(r), unicode.Is(unicode.Cf, r):
			return fmt.Sprintf("character that can't be seen (%U)", r), true
		}
	}
	return "", false
}

func indentOf(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }

// indentation returns the error in a line's indentation, if that is the problem.
func (f *File) indentation(line int) string {
	own := indentOf(f.line(line))
	above := f.before(line)
	if above == 0 {
		return ""
	}
	if at := key.FindStringIndex(f.line(above)); own > contentOf(f.line(above)) && at != nil && strings.TrimSpace(f.line(above)[at[1]:]) != "" {
		return fmt.Sprintf("the line is indented by %d, and the one above, which has a value already, by %d", own, contentOf(f.line(above)))
	}
	if strings.HasPrefix(strings.TrimSpace(f.line(line)), "- ") {
		if above := f.entryAbove(line); above >= 0 && above != own {
			return fmt.Sprintf("this entry of a list is indented by %d, and those above by %d", own, above)
		}
	}
	// The open blocks are those of earlier lines with less and less indentation.
	less, more, left := -1, -1, 1<<30
	for i := above; i > 0 && left > 0; i = f.before(i) {
		text := f.line(i)
		for _, column := range []int{contentOf(text), indentOf(text)} {
			switch {
			case column >= left:
				continue
			case column == own:
				return ""
			case column > own:
				more = column
			case less < 0:
				less = column
			}
			left = column
		}
	}
	if less < 0 || more < 0 {
		return ""
	}
	return fmt.Sprintf("the line is indented by %d, and those above that it may belong to by %d or %d", own, less, more)
}

// entryAbove returns the indentation of the last list entry that a line may follow; -1 if there is none.
func (f *File) entryAbove(line int) int {
	for i := f.before(line); i > 0; i = f.before(i) {
		if text := f.line(i); strings.HasPrefix(strings.TrimSpace(text), "- ") {
			return indentOf(text)
		}
	}
	return -1
}

// contentOf returns the column where a line's content begins, after the dashes of list entries.
func contentOf(line string) int { return len(line) - len(strings.TrimLeft(line, " -")) }
