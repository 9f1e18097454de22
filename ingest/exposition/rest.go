package exposition

import (
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"
)

// rest has the optional parts of a line after the value.
type rest struct {
	time     int64 // 0: there is no timestamp, or it is ignored
	exemplar bool  // there is an exemplar, which exemplars.take returns
}

// rest parses the rest of a line after a value that ends at i. next is the beginning of the next line.
func (r *Reader) rest(f format, b []byte, i int) (out rest, next int, ok bool) {
	if f == promText {
		out.time, next, ok = promTime(b, i)
	} else {
		out, next, ok = r.openRest(b, i)
	}
	if r.rules.IgnoreTimestamps {
		out.time = 0
	}
	return out, next, ok
}

// own returns the timestamp of a sample, with 1 in place of 0, since 0 means that there is none. Both are too old to be
// stored.
func own(t int64) int64 {
	if t == 0 {
		return 1
	}
	return t
}

// promTime parses an optional timestamp in milliseconds and the end of the line.
func promTime(b []byte, i int) (t int64, next int, ok bool) {
	i = blanks(b, i)
	from := i
	for ; i < len(b) && b[i]-'0' <= 9; i++ {
	}
	if i > from {
		if i-from > 18 {
			return 0, 0, false
		}
		for _, c := range b[from:i] {
			t = t*10 + int64(c-'0')
		}
		t = own(t)
		i = blanks(b, i)
	}
	return t, i + 1, i < len(b) && b[i] == '\n'
}

func blanks(b []byte, i int) int {
	for i < len(b) && (b[i] == ' ' || b[i] == '\t') {
		i++
	}
	return i
}

// openRest parses an optional timestamp in seconds, an optional exemplar, and the end of the line.
func (r *Reader) openRest(b []byte, i int) (out rest, next int, ok bool) {
	if i+1 < len(b) && b[i] == ' ' && b[i+1] != '#' {
		if out.time, i, ok = openTime(b, i+1); !ok {
			return rest{}, 0, false
		}
		out.time = own(out.time)
	}
	if i < len(b) && b[i] == '\n' {
		return out, i + 1, true
	}
	const begin = " # {"
	if len(b)-i < len(begin) || string(b[i:i+len(begin)]) != begin {
		return rest{}, 0, false
	}
	out.exemplar = true
	next, ok = r.exemplars.parse(b, i+len(begin))
	return out, next, ok
}

func openTime(b []byte, i int) (t int64, end int, ok bool) {
	end = i
	for ; end < len(b) && b[end] != ' ' && b[end] != '\n'; end++ {
	}
	v, after, ok := number(b, i)
	return int64(v * 1000), end, ok && after == end && !math.IsNaN(v) && !math.IsInf(v, 0)
}

// parse reads an exemplar from after its opening brace to the end of the line. It does not support quoted names.
func (x *exemplars) parse(b []byte, i int) (next int, ok bool) {
	x.builder.Reset()
	for i < len(b) && b[i] != '}' {
		name, value, end := label(b, i)
		if end == 0 || !utf8.Valid(value) {
			return 0, false
		}
		x.builder.Add(string(name), unescape(string(value)))
		if i = end; i < len(b) && b[i] == ',' {
			i++
		} else if i < len(b) && b[i] != '}' {
			return 0, false
		}
	}
	if i+1 >= len(b) || b[i+1] != ' ' {
		return 0, false
	}
	e := exemplar.Exemplar{}
	if e.Value, i, ok = number(b, i+2); !ok || i >= len(b) {
		return 0, false
	}
	if b[i] == ' ' {
		e.HasTs = true
		if e.Ts, i, ok = openTime(b, i+1); !ok || i >= len(b) {
			return 0, false
		}
	}
	if b[i] != '\n' {
		return 0, false
	}
	x.builder.Sort()
	e.Labels = x.builder.Labels()
	x.one, x.there = e, true
	return i + 1, true
}

// take returns the exemplar that parse has read. It returns it only once.
func (x *exemplars) take(e *exemplar.Exemplar) bool {
	there := x.there
	*e, x.one, x.there = x.one, exemplar.Exemplar{}, false
	return there
}

// label reads a label at i: a name, and the value between quotes without decoding escapes. end is 0 if there is
// anything else.
func label(b []byte, i int) (name, value []byte, end int) {
	from := i
	for i < len(b) && nameByte(b[i], i == from) {
		i++
	}
	if i == from || i+1 >= len(b) || b[i] != '=' || b[i+1] != '"' {
		return nil, nil, 0
	}
	name = b[from:i]
	i += 2
	from = i
	for ; i < len(b); i++ {
		switch b[i] {
		case '"':
			return name, b[from:i], i + 1
		case '\\':
			i++
		case '\n':
			return nil, nil, 0
		}
	}
	return nil, nil, 0
}

// nameByte reports whether c is allowed in the name of a label.
func nameByte(c byte, first bool) bool {
	return c|0x20 >= 'a' && c|0x20 <= 'z' || c == '_' || !first && c-'0' <= 9
}

// normal returns the stored form of a label value. Bucket bounds and quantiles get a uniform number format.
func normal(kind metricType, name, value string) string {
	if kind == histogramType && name == model.BucketLabel || kind == summaryType && name == model.QuantileLabel {
		if f, err := strconv.ParseFloat(value, 64); err == nil {
			return labels.FormatOpenMetricsFloat(f)
		}
	}
	return value
}
