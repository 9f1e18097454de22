package exposition

import (
	"bytes"
	"math"
	"slices"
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
	if !r.size.add(2 * len(body)) { // for this text and the last one
		return false
	}
	r.known.need(r)
	r.spare.begin(f)
	r.spare.bytes = slices.Grow(r.spare.bytes, len(body))
	c := cursor{r: r, last: &r.text, next: &r.spare, body: body}
	if r.text.format != f {
		c.last = &text{}
	}
	for c.at < len(body) {
		if !c.line() {
			return false
		}
	}
	r.spare.bytes = append(r.spare.bytes, end...)
	r.remember()
	return true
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

// line reads up to the next value and the value itself, or the comments at the end of the text.
func (c *cursor) line() bool {
	from := c.at
	s, b, ok := c.repeated()
	if !ok {
		c.at = from
		if b, ok = c.comments(); !ok {
			return false
		}
		if c.at == len(c.body) {
			c.next.bytes = append(c.next.bytes, c.body[from:]...)
			return true
		}
		if s, ok = c.series(); !ok {
			return false
		}
	}
	return c.value(from, s, b)
}

// repeated reports whether the text continues with the expected line, and skips it.
func (c *cursor) repeated() (s *Series, b *block, ok bool) {
	if c.expected >= len(c.last.lines) {
		return nil, nil, false
	}
	l := &c.last.lines[c.expected]
	was := c.last.bytes[c.last.starts(c.expected):l.end]
	if !bytes.HasPrefix(c.body[c.at:], was) {
		return nil, nil, false
	}
	if l.block > 0 {
		b = c.last.blocks[l.block-1]
		c.r.apply(b)
	}
	if c.r.kind != l.kind {
		return nil, nil, false
	}
	s = c.last.series[c.expected]
	c.at += len(was)
	c.expected++
	return s, b, true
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

// series reads the text of a series and the blanks after it.
func (c *cursor) series() (s *Series, ok bool) {
	end := seriesEnd(c.body, c.at)
	if end == 0 {
		return nil, false
	}
	if s, ok = c.r.lookup(c.next.format, c.body[c.at:end]); !ok {
		return nil, false
	}
	if s != nil && int(s.line) < len(c.last.series) && c.last.series[s.line] == s {
		c.expected = int(s.line) + 1
	} else if s == nil && c.expected < len(c.last.series) && c.last.series[c.expected] == nil {
		c.expected++ // Dropped series are often next to each other.
	}
	switch {
	case c.next.format == promText:
		end = blanks(c.body, end)
	case end < len(c.body) && c.body[end] == ' ':
		end++
	default:
		return nil, false
	}
	c.at = end
	return s, true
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

// value reads a value and the rest of its line, which begins at from.
func (c *cursor) value(from int, s *Series, b *block) bool {
	r, next := c.r, c.next
	l := line{kind: r.kind}
	next.bytes = append(next.bytes, c.body[from:c.at]...)
	l.end = uint32(len(next.bytes))
	if b != nil {
		next.blocks = append(next.blocks, b)
		l.block = uint32(len(next.blocks))
	}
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
