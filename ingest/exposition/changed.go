package exposition

import (
	"bytes"
	"math"
	"slices"

	"github.com/barograph-db/barograph/ingest"
)

// changed reads a text that differs from the last one, and saves it for the next Read. It compares each line with the
// line that came next in the last text, and looks up lines that differ. ok is false if it can't read the text, which
// may still be valid.
func (r *Reader) changed(f format, body []byte) (ok bool) {
	if f == protoFormat {
		return r.changedProto(body)
	}
	if len(body) > math.MaxUint32 || bytes.IndexByte(body, 0) >= 0 { // Prometheus' parsers stop at a zero byte.
		return false
	}
	var end []byte
	if f == openMetrics {
		if body, end = cutEnd(body); end == nil {
			return false
		}
	}
	if !r.size.add(2 * len(body)) { // This covers the comments and labels of this text and the last one.
		return false
	}
	r.known.need(r)
	r.spare.begin(f)
	r.makeRoom(body)
	c := cursor{r: r, last: &r.text, next: &r.spare, body: body}
	if r.text.format != f {
		c.last = &text{}
	}
	for c.at < len(body) {
		if !c.line() {
			return false
		}
	}
	r.spare.comments = append(r.spare.comments, end...)
	r.remember()
	return true
}

// makeRoom sizes the empty columns for a text, since growing them line by line would leave four times their size as garbage.
func (r *Reader) makeRoom(body []byte) {
	// Most of a changed text is usually the same. The lines of a large first text are counted, but only as many as fit into
	// the memory that the estimate has for the text: they may all be empty.
	lines := len(r.text.lines)
	if lines == 0 && len(body) > maxScratch {
		lines = min(bytes.Count(body, []byte("\n")), 2*len(body)/steadyLineBytes)
	}

	t := &r.spare
	t.lines, t.series, t.textKeys = slices.Grow(t.lines, lines), slices.Grow(t.series, lines), slices.Grow(t.textKeys, lines)
}

// remember makes spare the text that the next one is compared with.
func (r *Reader) remember() {
	r.text, r.spare = r.spare, r.text
	for i, s := range r.text.series {
		if s != nil {
			s.line = uint32(i)
		}
	}
}

// cutEnd cuts off the end marker of an OpenMetrics text. end is nil if there is none.
func cutEnd(body []byte) (rest, end []byte) {
	rest = bytes.TrimSuffix(body, []byte("\n"))
	rest, ok := bytes.CutSuffix(rest, []byte("# EOF"))
	if !ok || len(rest) > 0 && rest[len(rest)-1] != '\n' {
		return nil, nil
	}
	return rest, body[len(rest):]
}

// cursor is the current position in a text.
type cursor struct {
	r          *Reader
	last, next *text
	body       []byte
	at         int
	expected   int // the line of the last text that should come next
}

// lineStart is the part of a line before its value.
type lineStart struct {
	comments []byte
	block    *block // nil if there are no comments

	series  *Series // nil if it is dropped
	textKey ingest.Key
	length  uint32 // of the series' text
}

// line reads up to the next value and the value itself, or the comments at the end of the text.
func (c *cursor) line() bool {
	var start lineStart
	if c.repeated(&start) {
		return c.value(&start)
	}

	from := c.at
	b, ok := c.comments()
	if !ok {
		return false
	}
	start.comments, start.block = c.body[from:c.at], b
	if c.at == len(c.body) {
		c.next.comments = append(c.next.comments, start.comments...)
		return true
	}
	return c.series(&start) && c.value(&start)
}

// repeated reports whether the text continues with the expected line. If so, it skips to the value and sets start.
func (c *cursor) repeated(start *lineStart) bool {
	last, i := c.last, c.expected
	if i >= len(last.lines) {
		return false
	}
	valueAt, ok := c.r.matchLine(last, i, c.body, c.at)
	if !ok {
		return false
	}

	l := &last.lines[i]
	if l.block > 0 {
		start.comments, start.block = last.commentsOf(i), last.blocks[l.block-1]
		c.r.apply(start.block)
	}
	if c.r.kind != l.kind {
		return false
	}

	start.series, start.textKey, start.length = last.series[i], last.textKeys[i], l.length
	c.at = valueAt
	c.expected++
	return true
}

// comments reads comments and empty lines.
func (c *cursor) comments() (b *block, ok bool) {
	from := c.at
	if c.at = commentsEnd(c.body, from); c.at == from {
		return nil, true
	}
	if !c.r.size.fits(metadataBytes * bytes.Count(c.body[from:c.at], []byte("\n"))) {
		return nil, false
	}
	if b = c.r.block(c.next.format, c.body[from:c.at]); b == nil {
		return nil, false
	}
	c.r.apply(b)
	return b, true
}

// commentsEnd returns the end of the comments and empty lines that begin at i.
func commentsEnd(b []byte, i int) int {
	for i < len(b) && (b[i] == '#' || b[i] == '\n') {
		i += bytes.IndexByte(b[i:], '\n') + 1
	}
	return i
}

// series reads the text of a series and the blanks after it, and adds the series to start.
func (c *cursor) series(start *lineStart) bool {
	end := seriesEnd(c.body, c.at)
	if end == 0 {
		return false
	}
	text := c.body[c.at:end]
	key := c.r.textKey(c.r.kind, text)
	s, ok := c.r.lookup(c.next.format, key, text)
	if !ok {
		return false
	}
	start.series, start.textKey, start.length = s, key, uint32(len(text))

	if s != nil && int(s.line) < len(c.last.series) && c.last.series[s.line] == s {
		c.expected = int(s.line) + 1
	} else if s == nil && c.expected < len(c.last.series) && c.last.series[c.expected] == nil {
		c.expected++ // Dropped series are often next to each other.
	}

	c.at, ok = valueStart(c.next.format, c.body, end) // The body ends with a newline, so the series' text ends before it.
	return ok
}

// seriesEnd returns the end of the series' text that begins at i, or 0 if there is no end.
func seriesEnd(b []byte, i int) int {
	from := i
	for ; i < len(b); i++ {
		switch b[i] {
		case ' ', '\t', '\n':
			if i == from {
				return 0
			}
			return i
		case '{':
			return bracesEnd(b, i+1)
		}
	}
	return 0
}

func bracesEnd(b []byte, i int) int {
	quoted := false
	for ; i < len(b); i++ {
		switch c := b[i]; {
		case c == '"':
			quoted = !quoted
		case c == '\\' && quoted:
			i++
		case c == '}' && !quoted:
			return i + 1
		}
	}
	return 0
}

// value reads a value and the rest of its line.
func (c *cursor) value(start *lineStart) bool {
	r, next, s := c.r, c.next, start.series
	l := line{length: start.length, kind: r.kind}
	if start.block != nil {
		next.comments = append(next.comments, start.comments...)
		next.blocks = append(next.blocks, start.block)
		l.block = uint32(len(next.blocks))
	}
	l.end = uint32(len(next.comments))

	v, end, ok := number(c.body, c.at)
	if !ok {
		return false
	}
	var rest rest
	if rest, c.at, ok = r.rest(next.format, c.body, end); !ok {
		return false
	}
	take, ok := r.note(&l, s, rest.time)
	if !ok {
		return false
	}
	if take {
		r.add(s, rest.time, 0, v)
		if rest.exemplar {
			r.addExemplars(s, rest.time, false, r.exemplars.take)
		}
	}
	next.lines, next.series = append(next.lines, l), append(next.series, s)
	next.textKeys = append(next.textKeys, start.textKey)
	return true
}

// note counts a sample of the text in spare, and reports whether to add it. ok is false if a limit is exceeded; parse
// then returns the error.
func (r *Reader) note(l *line, s *Series, t int64) (take, ok bool) {
	r.out.Exposed++
	if !r.size.addSample(s) {
		return false, false
	}
	if t != 0 {
		l.flags |= timed
	}
	if s == nil {
		l.flags |= left
		return false, true
	}
	r.out.Kept++
	if s.read == r.read && (t != 0 || s.time != 0) {
		r.spare.twice = true
	}
	if !r.first(s, t) {
		l.flags |= left
		return false, true
	}
	return true, r.room()
}
