package check

import (
	"bytes"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/base/textfile"
)

// maxLineBytes is the maximum length of a line, as for imports. No series that can be stored is longer.
const maxLineBytes = 1 << 20

// Tidy rewrites a text as people write it into one as client libraries do. It returns the lines that it has removed. Further
// calls do nothing.
func (b *Body) Tidy() (ingest.Rejections, error) {
	t := tidier{maxLabels: b.Limits.MaxLabels, take: b.Limits.Take}
	if b.Protobuf || b.tidied {
		return t.rejected, nil
	}

	text, err := toUTF8(b.Data, b.Limits.Take)
	if err == nil {
		b.Data, err = t.tidy(text)
	}
	b.tidied = true
	return t.rejected, err
}

// toUTF8 converts a text in UTF-16, which begins with a byte-order mark. take is called for its memory.
func toUTF8(text []byte, take func(int64) error) ([]byte, error) {
	if err := textfile.Check(text); err != nil {
		return nil, &ingest.Error{Reason: ingest.BadPush, Err: err}
	}
	if len(text) < 2 || text[0] < 0xfe {
		return text, nil
	}
	size := len(text)/2*3 + 2*bytes.MinRead
	if err := take(int64(size)); err != nil {
		return nil, err
	}
	out := bytes.NewBuffer(make([]byte, 0, size))
	if _, err := io.Copy(out, textfile.NewReader(bytes.NewReader(text))); err != nil {
		return nil, &ingest.Error{Reason: ingest.BadPush, Err: err}
	}
	return out.Bytes(), nil
}

// tidier rewrites a text so that the parsers of both the Pushgateway and Prometheus read it, and read it alike. The first takes
// indentation and types in capitals, which the second does not, and neither takes what editors and Windows add.
//
// It also removes lines that could never be stored and are expensive to parse: the Pushgateway's parser takes quadratic time
// for the labels of a line.
type tidier struct {
	maxLabels int // of a line; 0: no limit
	take      func(int64) error
	rejected  ingest.Rejections
	comment   []byte
}

// tidy returns the rewritten text, which is a copy only if a line has changed. Lines keep their numbers. A last line without a line
// feed stays an error, since the text may be cut off.
func (t *tidier) tidy(text []byte) ([]byte, error) {
	var out []byte // nil until a line changes
	at, number := 0, 0
	for whole := range bytes.Lines(text) {
		number++
		line, ended := bytes.CutSuffix(whole, []byte{'\n'})
		tidied := t.line(line, number, ended)
		if out == nil && !bytes.Equal(tidied, line) {
			size := len(text) + len(text)/len("#HELP a b\n") // A line gains at most a space, after #.
			if err := t.take(int64(size)); err != nil {
				return nil, err
			}
			out = append(make([]byte, 0, size), text[:at]...)
		}
		if at += len(whole); out != nil {
			out = append(append(out, tidied...), whole[len(line):]...)
		}
	}
	if out == nil {
		return text, nil
	}
	return out, nil
}

// line returns a rewritten line, which is valid until the next call.
func (t *tidier) line(line []byte, number int, ended bool) []byte {
	line = bytes.TrimPrefix(line, []byte("\ufeff")) // Also on later lines, in files that were concatenated.
	line = bytes.TrimRight(skipBlanks(line), "\r")
	switch {
	case len(line) == 0:
		return nil
	case line[0] == '#' && ended:
		t.comment = appendComment(t.comment[:0], line)
		return t.comment
	case !t.fits(line, number):
		if !ended {
			return line[:1]
		}
		return nil
	}
	for blank(line[len(line)-1]) {
		line = line[:len(line)-1]
	}
	return line
}

func blank(c byte) bool { return c == ' ' || c == '\t' }

func skipBlanks(text []byte) []byte {
	for len(text) > 0 && blank(text[0]) {
		text = text[1:]
	}
	return text
}

// fits reports whether a line with a sample is within the limits, and records it as rejected otherwise.
func (t *tidier) fits(line []byte, number int) bool {
	reject := func(why ingest.Reason, n int, unit string, limit int) bool {
		t.rejected.Add(why, ingest.Counts{Samples: 1}, func() string {
			return fmt.Sprintf("line %d has %d %s, the limit is %d", number, n, unit, limit)
		})
		return false
	}
	if t.maxLabels > 0 && bytes.Count(line, []byte{'='}) > t.maxLabels {
		if n, _ := countLabels(line); n > t.maxLabels {
			return reject(ingest.TooManyLabels, n, "labels", t.maxLabels)
		}
	}
	return len(line) <= maxLineBytes || reject(ingest.LineTooLong, len(line), "bytes", maxLineBytes)
}

// countLabels returns the number of labels in a line, and whether all its quotes are closed.
func countLabels(line []byte) (n int, closed bool) {
	quoted := false
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '"':
			quoted = !quoted
		case c == '\\' && quoted:
			i++
		case c == '=' && !quoted:
			n++
		}
	}
	return n, !quoted
}

// appendComment appends a HELP or TYPE line as client libraries write it, and nothing for a comment without any effect.
func appendComment(out, line []byte) []byte {
	keyword, rest := cutWord(line[1:])
	name, text := cutWord(rest)
	switch text = skipBlanks(text); {
	case len(text) == 0 || len(line) > maxLineBytes: // Metadata of that size is never stored.
		return out
	case string(keyword) == "TYPE":
		text = bytes.ToLower(bytes.TrimRight(text, " \t"))
	case string(keyword) != "HELP":
		return out
	case !utf8.Valid(text):
		text = bytes.ToValidUTF8(text, []byte("?"))
	}
	out = append(append(out, "# "...), keyword...)
	out = append(append(out, ' '), name...)
	return append(append(out, ' '), text...)
}

// cutWord returns the first word of a text, and what follows it. A word may contain blanks between quotes.
func cutWord(text []byte) (word, rest []byte) {
	text = skipBlanks(text)
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case c == '\\' && quoted:
			i++
		case blank(c) && !quoted:
			return text[:i], text[i:]
		}
	}
	return text, nil
}

// badName returns an error that names the first invalid character in the metric name of a line; nil if there is none. The
// parser takes such a character for the beginning of the value. With number 0 it checks all lines.
func badName(text []byte, number int) error {
	at := 0
	for line := range bytes.Lines(text) {
		if at++; number > 0 && at != number {
			continue
		}
		if line[0] == '#' {
			_, line = cutWord(line[1:])
		}
		word, _ := cutWord(bytes.TrimSuffix(line, []byte{'\n'}))
		word, _, _ = bytes.Cut(word, []byte{'{'})
		name := string(word)
		if end := nameEnd(name, true); end > 0 && end < len(name) && name[end] != '"' {
			c, _ := utf8.DecodeRuneInString(name[end:])
			what := fmt.Sprintf("%q", c)
			if c == '.' {
				what = `a dot (".")`
			}
			return fmt.Errorf("line %d: the metric name %q contains %s, but may only have letters, digits, underscores and colons", at, ingest.Clip(name), what)
		}
	}
	return nil
}
