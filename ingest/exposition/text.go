package exposition

import (
	"bytes"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ingest"
)

// Exporters send the same lines in the same order, and only the values change. So a text is compared with the previous
// one, up to each value:
//
//	# HELP a …⏎# TYPE a gauge⏎a{b="1"} 5⏎a{b="2"} 7⏎# EOF⏎
//	└──────────── line 0 ────────────┘ └─ line 1 ─┘ └ tail ┘
//
// Then only numbers are parsed. If the texts differ, each piece of the text is looked up (changed.go).
//
// Most of a text is the text of its series, whose labels the Reader has already. So that part of a line is not kept, and
// is compared by its length and its hash.

// text is what a Reader remembers of the last text of a source.
type text struct {
	format   format
	comments []byte // the comments of all lines, and the tail
	lines    []line
	series   []*Series    // series of each line; nil if it is dropped
	textKeys []ingest.Key // textKey of the series in each line; empty for protobuf
	blocks   []*block     // blocks of comments before lines
	keys     []protoKey
	twice    bool // a series has several samples, some with timestamps, so timestamps may be equal
}

// line is everything before a value: comments, the series, and blanks.
type line struct {
	end    uint32 // end of its comments in text.comments; they begin at the end of the previous line's
	block  uint32 // index in text.blocks plus 1; 0: there are no comments
	length uint32 // of the series' text
	kind   metricType
	flags  lineFlags
}

type lineFlags uint8

const (
	left  lineFlags = 1 << iota // the sample is dropped, or is the second of its series
	timed                       // the sample has a timestamp that is not ignored
)

// metricType has the metric types that affect labels.
type metricType uint8

const (
	otherType     metricType = iota
	histogramType            // the label le is a number
	summaryType              // the label quantile is a number
)

func typeOf(t string) metricType {
	switch model.MetricType(t) {
	case model.MetricTypeHistogram:
		return histogramType
	case model.MetricTypeSummary:
		return summaryType
	}
	return otherType
}

func (t *text) begin(f format) {
	clear(t.series)
	clear(t.blocks)
	*t = text{
		format: f, comments: t.comments[:0], lines: t.lines[:0], series: t.series[:0],
		textKeys: t.textKeys[:0], blocks: t.blocks[:0], keys: t.keys[:0],
	}
}

// commentsStart returns where the comments of line i begin. The tail begins after the last line.
func (t *text) commentsStart(i int) uint32 {
	if i == 0 {
		return 0
	}
	return t.lines[i-1].end
}

// commentsOf returns the comments of line i.
func (t *text) commentsOf(i int) []byte { return t.comments[t.commentsStart(i):t.lines[i].end] }

// matchLine reports whether body continues at a position with line i of t, and returns the position of its value.
func (r *Reader) matchLine(t *text, i int, body []byte, at int) (valueAt int, ok bool) {
	l := &t.lines[i]
	if l.block > 0 {
		comments := t.commentsOf(i)
		if !bytes.HasPrefix(body[at:], comments) {
			return 0, false
		}
		at += len(comments)
	}

	end := at + int(l.length)
	if end >= len(body) || r.textKey(l.kind, body[at:end]) != t.textKeys[i] {
		return 0, false
	}
	return valueStart(t.format, body, end)
}

// valueStart skips the blanks after the text of a series, which ends at a position before the end of body. ok is false if
// the format requires blanks there, and there are none.
func valueStart(f format, body []byte, end int) (valueAt int, ok bool) {
	if f == openMetrics {
		return end + 1, body[end] == ' '
	}
	valueAt = blanks(body, end)
	return valueAt, valueAt > end || body[end-1] == '}'
}

// same reads a text if it differs from the last one only in its values, and reports whether it does.
func (r *Reader) same(body []byte) bool {
	t, o := &r.text, &r.out
	switch {
	case t.twice:
		return false
	case t.format == protoFormat:
		return r.sameProto(body)
	}
	values := o.Values
	at := 0
	for i := range t.lines {
		l := &t.lines[i]
		valueAt, ok := r.matchLine(t, i, body, at)
		if !ok {
			return false
		}
		v, end, ok := number(body, valueAt)
		if !ok || end >= len(body) {
			return false
		}
		if body[end] == '\n' && l.flags&timed == 0 { // This is the usual case.
			if at = end + 1; l.flags == 0 {
				values = append(values, v)
			}
			continue
		}
		var rest rest
		if rest, at, ok = r.rest(t.format, body, end); !ok || (rest.time != 0) != (l.flags&timed != 0) {
			return false
		}
		if l.flags&left != 0 {
			continue
		}
		o.Times = column(o.Times, len(values), rest.time)
		values = append(values, v)
		if rest.exemplar {
			r.addExemplars(t.series[i], rest.time, false, r.exemplars.take)
		}
	}
	tail := t.comments[t.commentsStart(len(t.lines)):]
	if !bytes.Equal(body[at:], tail) {
		return false
	}
	if len(o.Times) > 0 {
		o.Times = pad(o.Times, len(values))
	}
	o.Values = values
	r.repeated()
	return true
}

// repeated completes a Read whose text has the same lines as the last one.
func (r *Reader) repeated() {
	o := &r.out
	o.Series = r.series
	o.Exposed, o.Kept, o.Duplicates = r.counts.exposed, r.counts.kept, r.counts.duplicates
	o.Same, r.gone = !r.gone, false
	if r.families.forget() {
		r.all.Store(new(r.families.list()))
	}
	r.spared()
}
