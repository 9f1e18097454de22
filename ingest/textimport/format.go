package textimport

import (
	"bytes"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/prometheus/common/model"
)

// The two formats have different units of time, so that a current timestamp shows which one is meant.
const (
	// millisFrom is above all timestamps in seconds for the next 3000 years, and below all in milliseconds since 1973.
	millisFrom = 1e11
	// secondsFrom and secondsTo are the years 2000 and 2100 in seconds. In milliseconds they are some weeks of 1970.
	secondsFrom, secondsTo = 946_684_800, 4_102_444_800
)

func inSeconds(t int64) bool { return t >= secondsFrom && t < secondsTo }

// looksOpenMetrics detects the format of a body from the text at its beginning. whole is set if that is the complete body:
// then OpenMetrics ends with a line # EOF, which is a comment in the text format.
func looksOpenMetrics(text []byte, whole bool) bool {
	if whole && !endsWithEOF(text) {
		return false
	}
	for len(text) > 0 {
		var line []byte
		line, text, _ = bytes.Cut(text, []byte{'\n'})
		line = bytes.TrimSpace(line)
		if len(line) == 0 {
			continue
		}
		if line[0] == '#' {
			if word, _, kind, err := parseComment(line, true); err == nil && (word == "UNIT" || word == "TYPE" && onlyOpenMetrics(kind)) {
				return true
			}
			continue
		}
		end, err := seriesEnd(line, false)
		if err != nil {
			continue
		}
		_, rest, _ := token(line[end:], false)
		switch at, _, _ := token(rest, false); {
		case len(at) == 0:
		case at[0] == '#':
			return true // of an exemplar
		default:
			t, err := milliseconds(at)
			return err != nil || inSeconds(t) || whole && t < millisFrom
		}
	}
	return whole
}

// onlyOpenMetrics reports whether a metric type exists only in OpenMetrics.
func onlyOpenMetrics(kind []byte) bool {
	switch model.MetricType(bytes.TrimSpace(kind)) {
	case model.MetricTypeGaugeHistogram, model.MetricTypeInfo, model.MetricTypeStateset:
		return true
	}
	return false
}

// endsWithEOF reports whether the last line is # EOF.
func endsWithEOF(text []byte) bool {
	text = bytes.TrimSpace(text)
	return string(text[bytes.LastIndexByte(text, '\n')+1:]) == "# EOF"
}

var (
	errSeconds = errors.New("the timestamp is in seconds, and the text format has milliseconds " +
		"(OpenMetrics has seconds, and ends with a line # EOF)")
	errMillis     = errors.New("the timestamp is in milliseconds, and OpenMetrics has seconds")
	errNoEOF      = errors.New("OpenMetrics must end with # EOF; what came before it is stored")
	errCutOff     = errors.New("the last line has neither a timestamp, as all others do, nor a line feed; the file seems to be cut off")
	errEmptyLine  = errors.New("the line is empty, which OpenMetrics does not allow")
	errSpaceAtEnd = errors.New("the line ends in a space, which OpenMetrics does not allow")
	errReturns    = errors.New("the lines end in carriage returns alone, and must end in line feeds")
	errNoLines    = errors.New("the text has no line ends: curl -d removes them, so send it with --data-binary")
	errOneComment = errors.New("all of it is one comment")
)

// lineEnds returns an error about the line ends of a text with a single line; nil if that may be intended.
func lineEnds(text []byte) error {
	line, rest, ended := bytes.Cut(text, []byte{'\n'})
	line = bytes.TrimSuffix(line, []byte{'\r'})
	switch {
	case len(rest) > 0 || len(line) == 0:
		return nil
	case bytes.IndexByte(line, '\r') >= 0:
		return errReturns
	case ended:
		return nil
	}
	return errNoLines
}

// unexpected returns the first character of b, for an error.
func unexpected(b []byte) string {
	if len(b) == 0 {
		return "the end"
	}
	_, n := utf8.DecodeRune(b)
	return fmt.Sprintf("%q", b[:n])
}
