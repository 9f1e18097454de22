package urlsource

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/storage/excerpt"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	exportAPI  = "the export API of VictoriaMetrics"
	exportPath = "/api/v1/export"

	// rowsPerLine is the number of samples in a line that the source is asked for.
	rowsPerLine = 10_000
	// maxLineBytes leaves room for that many values of 300 digits, since exponents are written out.
	maxLineBytes = 4 << 20
)

var (
	staleMarker = math.Float64frombits(value.StaleNaN)
	errBadLine  = errors.New("it is not a series of an export")
)

// export makes one request to VictoriaMetrics. It must not set reduce_mem_usage: in release 1.79, such a request corrupts the
// samples of other exports that run at the same time.
func (s *Source) export(ctx context.Context, q query, visit Visitor) error {
	// Its times are floats, which may be rounded to the neighbouring millisecond. The caller clips the samples.
	const slack = 1
	form := url.Values{
		"match[]": {selector(q.matchers)}, "start": {seconds(max(q.span.Mint-slack, 0))}, "end": {seconds(q.span.Maxt + slack)},
		"max_rows_per_line": {strconv.Itoa(rowsPerLine)}, "deny_partial_response": {"1"},
	}

	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}, "Accept-Encoding": {"gzip"}}
	return s.do(ctx, request{path: exportPath, header: header, body: []byte(form.Encode())}, func(h http.Header, from io.Reader) error {
		if kind := h.Get("Content-Type"); !strings.HasPrefix(kind, "application/stream+json") {
			return permanentError{fmt.Errorf("the response has the content type %q", kind)}
		}
		return s.decodeLines(from, visit)
	})
}

// indexHasSeries reports whether VictoriaMetrics lists a series for a time range, within the ten years before its end. An export of
// such a range would read all of it before it responds.
func (s *Source) indexHasSeries(ctx context.Context, matchers []*labels.Matcher, span series.Span) (bool, error) {
	// For more than 40 days, it uses an index that knows no times.
	const step, searched = 32 * maxWindow, 10 * 365 * maxWindow
	for end := span.Maxt; end >= max(span.Mint, span.Maxt-searched); end -= step {
		params := url.Values{"match[]": {selector(matchers)}, "start": {seconds(max(span.Mint, end-step+1))}, "end": {seconds(end)}, "limit": {"1"}}
		var found []struct{}
		err := s.getData(ctx, "/api/v1/series", params, &found)
		if len(found) > 0 || errors.Is(err, errTooLarge) || err != nil && remedyFor(err) == divideSeries {
			return true, nil
		}
		if err != nil {
			return false, err
		}
	}
	return false, nil
}

// decodeLines reads an export, which has a part of a series in each line.
func (s *Source) decodeLines(from io.Reader, visit Visitor) error {
	if s.lines == nil {
		s.lines = bufio.NewReaderSize(nil, maxLineBytes)
	}
	s.lines.Reset(from)

	var samples []series.Sample
	for {
		line, err := s.lines.ReadSlice('\n')
		switch {
		case errors.Is(err, io.EOF) && len(line) == 0:
			return nil
		case errors.Is(err, bufio.ErrBufferFull):
			return fmt.Errorf("%w: a line has more than %d bytes", errTooLarge, maxLineBytes)
		case err != nil:
			return fmt.Errorf("%w: it ends within a line: %w", errCut, err)
		}

		// The text of a late error follows the lines.
		var ls labels.Labels
		ls, samples, err = parseLine(line, samples[:0])
		if err != nil {
			return fmt.Errorf("%w: %w: %q", errCut, err, excerpt.Tail(line, maxShownBytes, ""))
		}
		if !utf8.Valid(line) { // JSON has no way to say what the labels are.
			s.opts.Lost(fmt.Errorf("%s has labels that are not UTF-8", ls))
			continue
		}
		if err := s.visitSamples(ls, samples, visit); err != nil {
			return err
		}
	}
}

// parseLine appends the samples of a line to dst. It is not always JSON: older releases write NaN and +Inf without quotes.
//
//	{"metric":{"__name__":"up"},"values":[1,null],"timestamps":[1000,2000]}
func parseLine(line []byte, dst []series.Sample) (labels.Labels, []series.Sample, error) {
	// A quote within a label is escaped, so these separators cannot occur there.
	const valuesStart, timestampsStart = `,"values":[`, `],"timestamps":[`
	rest, begins := bytes.CutPrefix(line, []byte(`{"metric":`))
	rest, ends := bytes.CutSuffix(bytes.TrimSpace(rest), []byte("]}"))
	at := bytes.Index(rest, []byte(valuesStart))
	if !begins || !ends || at < 0 {
		return labels.EmptyLabels(), dst, errBadLine
	}
	values, timestamps, found := bytes.Cut(rest[at+len(valuesStart):], []byte(timestampsStart))

	var metric map[string]string
	if !found || json.Unmarshal(rest[:at], &metric) != nil {
		return labels.EmptyLabels(), dst, errBadLine
	}

	for len(values) > 0 || len(timestamps) > 0 {
		var valueText, timeText []byte
		valueText, values, _ = bytes.Cut(values, []byte{','})
		timeText, timestamps, _ = bytes.Cut(timestamps, []byte{','})
		v, valueErr := parseValue(valueText)
		t, isTime := parseDigits(timeText)
		if valueErr != nil || !isTime {
			return labels.EmptyLabels(), dst, errBadLine
		}
		dst = append(dst, series.Sample{T: t, V: v})
	}
	return labels.FromMap(metric).WithoutEmpty(), dst, nil
}

// parseValue reads a sample's value. The only NaN that VictoriaMetrics stores is the stale marker.
func parseValue(text []byte) (float64, error) {
	if n, ok := parseDigits(text); ok {
		return float64(n), nil
	}
	switch string(text) {
	case "null", "NaN", `"NaN"`:
		return staleMarker, nil
	case `"Infinity"`:
		return math.Inf(1), nil
	case `"-Infinity"`:
		return math.Inf(-1), nil
	}
	return strconv.ParseFloat(string(text), 64)
}

// parseDigits reads a number that is not negative, several times faster than package strconv.
func parseDigits(text []byte) (n int64, ok bool) {
	const maxDigits = 18 // They cannot overflow.
	for _, c := range text {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = 10*n + int64(c-'0')
	}
	return n, len(text) > 0 && len(text) <= maxDigits
}
