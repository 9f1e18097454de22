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
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/victoria"
	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	exportAPI  = "the export API of VictoriaMetrics"
	exportPath = "/api/v1/export"

	// rowsPerLine is the number of samples in a line that the source is asked for.
	rowsPerLine = 10_000
	// maxLineBytes leaves room for that many values of 300 digits, since exponents are written out.
	maxLineBytes = 4 << 20
	// retentionMargin is the history that is left out at the end of the retention, if the source refuses older times.
	retentionMargin = time.Minute
)

var (
	staleMarker = math.Float64frombits(value.StaleNaN)
	errBadLine  = errors.New("it is not a series of an export")
)

// prepareVictoria checks the tenant, and finds out whether the source refuses old times.
func (s *Source) prepareVictoria(ctx context.Context) error {
	confirmed, err := victoria.CheckTenant(s.opts.URL, s.opts.Tenant)
	if err != nil {
		return err
	}
	if !confirmed {
		s.opts.Warn("VictoriaMetrics ignores --source.tenant; unless a proxy routes by it, use a URL that ends in /select/TENANT/prometheus")
	}

	s.retention, err = victoria.FindRetention(time.Now(), func(t int64) error {
		return s.lookUp(ctx, func() (coverage.Coverage, error) { return s.export(ctx, probeAt(t), ignoreSeries) })
	})
	return err
}

// victoriaRange returns the parameters for a time range, or nil if the source would refuse all of it. Exports and lookups must use
// the same range, or an export may exceed a limit for series that no lookup shows.
func (s *Source) victoriaRange(span series.Span) url.Values {
	span.Mint = max(span.Mint, s.retention.Oldest(time.Now(), retentionMargin), 0)
	if span.Mint > span.Maxt {
		return nil
	}

	// The index lacks a series that begins at the midnight at which a range ends, and an interval of deduplication ends at
	// midnight too. So the range is a millisecond longer, and the caller clips the samples.
	return url.Values{"start": {victoria.Timestamp(span.Mint)}, "end": {victoria.Timestamp(span.Maxt + 1)}}
}

// export makes one request to VictoriaMetrics. It must not set reduce_mem_usage: in release 1.79, such a request corrupts the
// samples of other exports that run at the same time.
func (s *Source) export(ctx context.Context, q query, visit Visitor) (coverage.Coverage, error) {
	form := s.victoriaRange(q.span)
	if form == nil {
		return coverage.Coverage{}, nil
	}
	form.Set("match[]", Selector(q.matchers))
	form.Set("max_rows_per_line", strconv.Itoa(rowsPerLine))
	form.Set("deny_partial_response", "1")

	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}, "Accept-Encoding": {"gzip"}}
	return s.do(ctx, request{path: exportPath, header: header, body: []byte(form.Encode())}, func(h http.Header, from io.Reader) error {
		if kind := h.Get("Content-Type"); !strings.HasPrefix(kind, "application/stream+json") {
			return httpretry.Permanent(fmt.Errorf("the response has the content type %q", kind))
		}
		return s.decodeLines(from, visit)
	})
}

// victoriaHasSamples reports whether VictoriaMetrics has samples in a time range, within the ten years before its end.
func (s *Source) victoriaHasSamples(ctx context.Context, matchers []*labels.Matcher, span series.Span) (bool, error) {
	// For more than 40 days, it uses an index that knows no times.
	const step, searched = 32 * maxWindow, 10 * 365 * maxWindow
	for end := span.Maxt; end >= max(span.Mint, span.Maxt-searched); end -= step {
		found, err := s.stepHasSamples(ctx, matchers, series.Span{Mint: max(span.Mint, end-step+1), Maxt: end})
		if found || errors.Is(err, errTooLarge) || err != nil && remedyFor(err) == divideSeries {
			return true, nil
		}
		if err != nil {
			return false, err
		}
	}
	return false, nil
}

// stepHasSamples asks the index first, because an export of a long range reads all of it before it responds.
func (s *Source) stepHasSamples(ctx context.Context, matchers []*labels.Matcher, span series.Span) (bool, error) {
	params := s.victoriaRange(span)
	if params == nil {
		return false, nil
	}
	params.Set("match[]", Selector(matchers))
	params.Set("limit", "1")
	var listed []map[string]string
	if err := s.getData(ctx, "/api/v1/series", params, &listed); err != nil || len(listed) == 0 {
		return false, err
	}

	// The index outlives the samples, and has no days with -disablePerDayIndex. Usually, the listed series confirms it.
	one := slices.Clone(matchers)
	for name, value := range listed[0] {
		one = append(one, labels.MustNewMatcher(labels.MatchEqual, name, value))
	}
	if found, err := s.readsAny(ctx, one, span); found && err == nil {
		return true, nil
	}
	return s.readsAny(ctx, matchers, span)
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
