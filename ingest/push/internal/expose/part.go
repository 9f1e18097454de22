package expose

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strconv"
	"strings"
)

// maxLineBytes is far more than the longest line that a node can write.
const maxLineBytes = 16 << 20

var errPart = errors.New("another node has sent a malformed list of its pushed groups")

// AddPart adds what another node has written with timestamps. All parts must be added before any group.
//
// While a group moves, two nodes have its series, and the newest sample of each counts.
func (x *Text) AddPart(part io.Reader) error {
	x.merging = true
	lines := bufio.NewScanner(part)
	lines.Buffer(nil, maxLineBytes)

	var (
		family string
		head   header
	)
	for lines.Scan() {
		if comment, ok := bytes.CutPrefix(lines.Bytes(), []byte("# ")); ok {
			keyword, rest, _ := strings.Cut(string(comment), " ")
			name, text := cutName(rest, " ")
			if name != family {
				family, head = name, header{}
			}
			if keyword == "HELP" {
				head.help = text
			} else {
				head.typ = text
			}
			continue
		}

		series, value, t, ok := cutSample(lines.Bytes())
		if !ok {
			return errPart
		}
		if name := metricName(series); !isPartOf(name, family) { // A family without a type has no comments.
			family, head = name, header{}
		}
		x.addSample(x.section(family, head), series, value, t)
		if err := x.account(); err != nil {
			return err
		}
	}
	return lines.Err()
}

// cutName cuts off a name, which may be quoted, and the separator after it.
func cutName(text, separator string) (name, rest string) {
	if quoted, err := strconv.QuotedPrefix(text); err == nil {
		name, _ = strconv.Unquote(quoted) // QuotedPrefix has validated it.
		return name, strings.TrimPrefix(text[len(quoted):], separator)
	}
	name, rest, _ = strings.Cut(text, separator)
	return name, rest
}

func cutSample(line []byte) (series, value []byte, t int64, ok bool) {
	timeAt := bytes.LastIndexByte(line, ' ')
	valueAt := bytes.LastIndexByte(line[:max(timeAt, 0)], ' ')
	if valueAt <= 0 {
		return nil, nil, 0, false
	}
	t, err := strconv.ParseInt(string(line[timeAt+1:]), 10, 64)
	return line[:valueAt], line[valueAt+1 : timeAt], t, err == nil
}

func metricName(series []byte) string {
	if name, _, _ := bytes.Cut(series, []byte("{")); len(name) > 0 {
		return string(name)
	}
	name, _ := cutName(string(series[1:]), ",")
	return name
}

func isPartOf(metric, family string) bool {
	suffix, ok := strings.CutPrefix(metric, family)
	return ok && (suffix == "" || suffix == "_sum" || suffix == "_count" || suffix == "_bucket")
}
