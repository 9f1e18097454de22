package api

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/timestamp"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/base/form"
)

// The earliest and the latest time. Clients send these exact strings for "everything", although they lie beyond the
// years that the time package can parse.
var (
	minTime = time.Unix(math.MinInt64/1000+62135596801, 0).UTC()
	maxTime = time.Unix(math.MaxInt64/1000-62135596801, 999999999).UTC()

	minTimeText = minTime.Format(time.RFC3339Nano)
	maxTimeText = maxTime.Format(time.RFC3339Nano)
)

// maxSeconds bounds times so that they fit 64 bits of milliseconds.
const maxSeconds = math.MaxInt64 / 1000

// request is an HTTP request with its parameters. Those of the body come before those of the URL.
type request struct {
	*http.Request
	form url.Values
}

// newRequest reads the parameters. The table of routes has limited the body.
func newRequest(r *http.Request) (request, error) {
	if r.Body != nil {
		r.Body = &accountedBody{ReadCloser: r.Body, account: querier.AccountOf(r.Context()), free: freeFormBytes}
	}
	if err := form.Parse(r); err != nil {
		return request{}, failf(badData, "error parsing form values: %w", err)
	}
	return request{Request: r, form: r.Form}, nil
}

// freeFormBytes is how much of a form any request may have. When memory is short, a query must get as far as waiting for it.
const freeFormBytes = 16 << 10

// accountedBody takes memory for each byte that is read, including copies and parameters.
type accountedBody struct {
	io.ReadCloser
	account *querier.Account
	free    int // how many more bytes take no memory
}

// Read reads from the body.
func (b *accountedBody) Read(p []byte) (int, error) {
	const copies = 4
	n, err := b.ReadCloser.Read(p)
	charged := n - b.free
	b.free = max(0, b.free-n)
	if charged <= 0 {
		return n, err
	}
	if takeErr := b.account.Take(copies*int64(charged), "the request's body"); takeErr != nil {
		return n, takeErr
	}
	return n, err
}

func (r request) value(name string) string { return r.form.Get(name) }

// requireOnly fails if a request has anything but these parameters: another one, a file, or a body that is not a form.
func (r request) requireOnly(names ...string) error {
	for _, name := range slices.Sorted(maps.Keys(r.form)) { // The same request gets the same error.
		if !slices.Contains(names, name) {
			return failf(badData, "unknown parameter %.50q: use only %s, in the URL or an uncompressed form", name, strings.Join(names, ", "))
		}
	}
	if r.MultipartForm != nil {
		if len(r.MultipartForm.File) > 0 {
			return fail(badData, errors.New("the form has a file: send parameters as fields"))
		}
		return nil
	}
	if _, err := io.ReadFull(r.Body, make([]byte, 1)); !errors.Is(err, io.EOF) {
		return fail(badData, errors.New("the body is not a form: send it as application/x-www-form-urlencoded or multipart/form-data"))
	}
	return nil
}

// limit returns the parameter limit; 0 is none.
func (r request) limit() (int, error) {
	s := r.value("limit")
	if s == "" {
		return 0, nil
	}
	n, err := strconv.Atoi(s)
	if err == nil && n < 0 {
		err = errors.New("limit must be non-negative")
	}
	if err != nil {
		return 0, badParam("limit", err)
	}
	return n, nil
}

// number returns an integer parameter, or missing without one.
func (r request) number(name string, missing int) (int, error) {
	s := r.value(name)
	if s == "" {
		return missing, nil
	}
	n, err := strconv.Atoi(s)
	if err != nil {
		return 0, failf(badData, "%s must be a number", name)
	}
	return n, nil
}

// boolean returns a parameter that is true or false, or false without one.
func (r request) boolean(name string) (bool, error) {
	s := r.value(name)
	if s == "" {
		return false, nil
	}
	b, err := strconv.ParseBool(s)
	if err != nil {
		return false, badParam(name, fmt.Errorf("cannot parse %q as true or false", s))
	}
	return b, nil
}

// time returns a time parameter, or missing without one.
func (r request) time(name string, missing time.Time) (time.Time, error) {
	s := r.value(name)
	if s == "" {
		return missing, nil
	}
	t, err := parseTime(s)
	if err != nil {
		return time.Time{}, badParam(name, fmt.Errorf("invalid time value for '%s': %w", name, err))
	}
	return t, nil
}

// bounds returns the optional parameters start and end, in milliseconds.
func (r request) bounds() (mint, maxt int64, err error) {
	start, err := r.time("start", minTime)
	if err != nil {
		return 0, 0, err
	}
	end, err := r.time("end", maxTime)
	if err != nil {
		return 0, 0, err
	}
	return timestamp.FromTime(start), timestamp.FromTime(end), nil
}

// parseTime parses seconds since 1970, with decimals, or a time by RFC 3339. It rounds to milliseconds.
func parseTime(s string) (time.Time, error) {
	if secs, err := strconv.ParseFloat(s, 64); err == nil {
		if math.IsNaN(secs) || math.Abs(secs) >= maxSeconds {
			return time.Time{}, fmt.Errorf("cannot parse %q to a valid timestamp", s)
		}
		whole, frac := math.Modf(secs)
		return time.Unix(int64(whole), int64(math.Round(frac*1000))*int64(time.Millisecond)).UTC(), nil
	}
	if t, err := time.Parse(time.RFC3339Nano, s); err == nil {
		return t, nil
	}
	// The time package reads years of four digits only.
	switch s {
	case minTimeText:
		return minTime, nil
	case maxTimeText:
		return maxTime, nil
	}
	return time.Time{}, fmt.Errorf("cannot parse %q to a valid timestamp", s)
}

// parseDuration reads seconds, with decimals, or Prometheus' form of a duration.
func parseDuration(s string) (time.Duration, error) {
	if secs, err := strconv.ParseFloat(s, 64); err == nil {
		ns := math.Round(secs * float64(time.Second)) // The float that is nearest to 1.001 is a little less.
		// 1<<63 is the smallest float that overflows. NaN fails the comparison too.
		if !(ns >= -(1<<63) && ns < 1<<63) {
			return 0, fmt.Errorf("cannot parse %q to a valid duration. It overflows int64", s)
		}
		return time.Duration(ns), nil
	}
	if d, err := model.ParseDuration(s); err == nil {
		return time.Duration(d), nil
	}
	return 0, fmt.Errorf("cannot parse %q to a valid duration", s)
}

// selectors parses the parameter match[].
func (a *API) selectors(r request) ([][]*labels.Matcher, error) {
	texts := r.form["match[]"]
	if len(texts) > a.opts.MaxSelectors {
		return nil, failf(badData, "%d match[] parameters, at most %d are accepted", len(texts), a.opts.MaxSelectors)
	}
	sets := make([][]*labels.Matcher, len(texts))
	for i, text := range texts {
		var err error
		if sets[i], err = a.opts.Engine.ParseSelector(r.Context(), text); err != nil {
			return nil, fail(badData, err)
		}
	}
	return sets, nil
}

// matchers parses the parameter match[], and rejects selectors that match every series, so that no client asks for
// everything by accident.
func (a *API) matchers(r request) ([][]*labels.Matcher, error) {
	sets, err := a.selectors(r)
	if err != nil {
		return nil, err
	}
	for _, ms := range sets {
		if !slices.ContainsFunc(ms, func(m *labels.Matcher) bool { return !m.Matches("") }) {
			return nil, fail(badData, errors.New("match[] must contain at least one non-empty matcher"))
		}
	}
	return sets, nil
}
