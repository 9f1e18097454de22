package compare

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/victoria"
	"github.com/barograph-db/barograph/querier/estimate"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// requestTimeout is longer than the servers' default query timeouts, so that their own error normally comes first.
	requestTimeout = 5 * time.Minute
	// maxAttempts is how often a request is sent that fails temporarily. With retryBackoff, that takes about 25 seconds.
	maxAttempts = 10
	// fewAttempts takes its place for status 500 once that has proved permanent for one request, since many more may follow.
	fewAttempts = 3
	// maxErrorBytes is how much of an error response is read, and maxErrorText how many of its characters are shown.
	maxErrorBytes = 1 << 20
	maxErrorText  = 400
)

var retryBackoff = backoff.Policy{Initial: 50 * time.Millisecond, Max: 15 * time.Second}

// limitText matches the errors with which Prometheus, Mimir, VictoriaMetrics and Barograph refuse a request for its size.
var limitText = regexp.MustCompile(`(?i)exceed|too many|too much|too large|larger than|ResourceExhausted|not enough memory|more than \d|timed out|timeout|err-barograph-query-`)

var (
	// errRefused means that the server has rejected one request, and would do so again.
	errRefused = errors.New("the request was rejected")
	// errInternal may be temporary, or permanent for one request.
	errInternal = errors.New("the server has failed")
	// errNoLookups means that a part of the server's storage cannot list labels, as with remote_read in Prometheus.
	errNoLookups = errors.New("the server cannot list all labels")
	// errDenied and errUnavailable end the comparison, since other requests would fail too.
	errDenied      = errors.New("access was denied")
	errUnavailable = errors.New("the server is unavailable")
)

func isFatal(err error) bool {
	return errors.Is(err, errDenied) || errors.Is(err, errUnavailable) || errors.Is(err, context.Canceled)
}

// server is a Server, and what is known about its query engine.
type server struct {
	Server
	// name is "the source" or "Barograph".
	name string
	// closedRanges is set if a range includes its start, as in Prometheus 2.
	closedRanges bool
	victoria     bool
	// retention is set if the server refuses older times.
	retention victoria.Retention
	// hasFailed is set once an internal error has outlasted all attempts.
	hasFailed atomic.Bool
}

// detectEngine finds out how the server evaluates queries. Version numbers would not tell, since many servers report a fixed one.
func (s *server) detectEngine(ctx context.Context, now int64) error {
	at := now - now%minute - minute
	steps, err := s.query(ctx, "count_over_time(vector(1)[1m:1m])", at)
	if err != nil {
		return err
	}

	// Only MetricsQL has this function.
	_, err = s.query(ctx, `label_set(vector(1), "a", "b")`, at)
	if isFatal(err) {
		return err
	}
	s.victoria = err == nil
	s.closedRanges = !s.victoria && len(steps.series) == 1 && steps.series[0].samples[0].v == 2
	if !s.victoria {
		return nil
	}

	if _, err := victoria.CheckTenant(s.URL, s.Tenant); err != nil {
		return err
	}
	s.retention, err = victoria.FindRetention(utc(now), func(t int64) error {
		_, err := s.query(ctx, "count_over_time(barograph_compare_probe[1s])", t)
		return err
	})
	return err
}

// allowed returns the part of a span that the server does not refuse as too old.
func (s *server) allowed(over span) span {
	const margin = 10 * time.Minute // This is the time for comparing a large metric.
	over.mint = max(over.mint, s.retention.Oldest(time.Now(), margin))
	return over
}

// checkIsBarograph fails for any other server, as when the two URLs are swapped.
func (s *server) checkIsBarograph(ctx context.Context) error {
	var user struct{}
	_, err := s.call(ctx, request{http.MethodGet, "status/user", url.Values{}}, func(d *decoder) error { return d.value(&user) })
	if errors.Is(err, errRefused) {
		return fmt.Errorf("%s is not a Barograph node; --url names Barograph, and the argument the source", s.URL)
	}
	return err
}

// reach returns the range to ask for. VictoriaMetrics does not find a series that begins at the midnight at which a range ends.
func (s *server) reach(over span) span {
	if s.victoria && over.maxt%day == 0 {
		over.maxt++
	}
	return over
}

// externalLabels returns the external labels in the server's configuration. Many servers do not show it, which is no error.
func (s *server) externalLabels(ctx context.Context) labels.Labels {
	var status struct{ YAML string }
	_, err := s.call(ctx, request{http.MethodGet, "status/config", url.Values{}}, func(d *decoder) error { return d.value(&status) })

	var config struct {
		Global struct {
			ExternalLabels map[string]string `yaml:"external_labels"`
		}
	}
	if err != nil || yaml.Unmarshal([]byte(status.YAML), &config) != nil {
		return labels.EmptyLabels()
	}
	return labels.FromMap(config.Global.ExternalLabels)
}

// result is the response to a query.
type result struct {
	series []resultSeries
	// downsampled is set if Barograph says that the result is not what raw samples would have given.
	downsampled bool
	// width is that of the widest windows that it names, in milliseconds.
	width int64
}

// query evaluates an instant query.
func (s *server) query(ctx context.Context, query string, t int64) (result, error) {
	return s.evaluate(ctx, "query", url.Values{"query": {query}, "time": {s.timeParam(t)}})
}

// queryRange evaluates a range query.
func (s *server) queryRange(ctx context.Context, query string, over span, step int64) (result, error) {
	return s.evaluate(ctx, "query_range", url.Values{
		"query": {query}, "start": {s.timeParam(over.mint)}, "end": {s.timeParam(over.maxt)}, "step": {fmt.Sprint(step, "ms")},
	})
}

func (s *server) evaluate(ctx context.Context, path string, params url.Values) (result, error) {
	var r result
	e, err := s.call(ctx, request{http.MethodPost, path, params}, func(d *decoder) (err error) {
		r.series, err = d.result()
		return err
	})
	if err != nil {
		return result{}, err
	}

	for _, note := range slices.Concat(e.warnings, e.infos) {
		if width, ok := estimate.ParseNote(note); ok {
			r.downsampled, r.width = true, max(r.width, width)
		}
	}
	return r, nil
}

// overTime applies a function to the samples in a span of the series that match any of the selectors.
func (s *server) overTime(ctx context.Context, function string, selectors []selector, over span) (result, error) {
	asked := s.reach(over)
	length := asked.length()
	if s.closedRanges {
		length = max(1, length-1)
	}
	terms := make([]string, len(selectors))
	for i, ms := range selectors {
		terms[i] = fmt.Sprintf("%s(%s[%dms])", function, series.SelectorText(ms), length)
	}
	query := strings.Join(terms, " or ")
	if asked == over {
		return s.query(ctx, query, asked.maxt)
	}

	// At /select/multitenant, VictoriaMetrics reads only the tenants that have series on the days of the evaluation times. So
	// the query is also evaluated just before midnight, and that point is dropped.
	before := over.maxt - 1
	r, err := s.queryRange(ctx, query, span{before, asked.maxt}, asked.maxt-before)
	return r.filter(func(p sample) bool { return p.t != before }), err
}

// filter returns the result with only the samples for which keep is true.
func (r result) filter(keep func(sample) bool) result {
	all := r.series
	r.series = nil
	for _, s := range all {
		kept := slices.DeleteFunc(slices.Clone(s.samples), func(p sample) bool { return !keep(p) })
		if len(kept) > 0 {
			r.series = append(r.series, resultSeries{labels: s.labels, samples: kept})
		}
	}
	return r
}

func (s *server) timeParam(t int64) string {
	if s.victoria {
		return victoria.Timestamp(t)
	}
	return strconv.FormatFloat(float64(t)/float64(second), 'f', 3, 64)
}

// request is a call of the API. Its path follows /api/v1/.
type request struct {
	method, path string
	params       url.Values
}

// call sends a request, and retries it while it fails temporarily.
func (s *server) call(ctx context.Context, r request, data func(*decoder) error) (envelope, error) {
	if s.victoria {
		r.params.Set("nocache", "1") // This also turns off the latency offset, which would move a recent query into the past.
	}

	var e envelope
	server := apiclient.Client{URL: s.URL, HTTP: s.Client}
	retries := httpretry.Budget{Attempts: maxAttempts, Delays: retryBackoff, GivesUp: s.givesUp}
	_, err := server.Caller(coverage.Command, retries).Read(ctx, func() (_ coverage.Coverage, err error) {
		e, err = s.attempt(ctx, r, data)
		return e.coverage, err
	})

	refusal, isIncomplete := errors.AsType[*coverage.Error](err)
	switch {
	case err == nil:
		return e, nil
	case ctx.Err() != nil:
		return e, ctx.Err()
	case isIncomplete:
		err = fmt.Errorf("the response may be incomplete: %s", shorten(refusal.Error()))
	}
	return e, fmt.Errorf("ask %s at %s: %w", s.name, s.URL, err)
}

// givesUp is httpretry.Budget.GivesUp. A request that is too large is divided instead.
func (s *server) givesUp(failures int, err error) bool {
	if !errors.Is(err, errInternal) {
		return !errors.Is(err, errUnavailable)
	}
	if failures >= maxAttempts {
		s.hasFailed.Store(true)
	}
	return failures >= fewAttempts && s.hasFailed.Load()
}

// attempt sends a request once. The coverage of the envelope includes that of the header.
func (s *server) attempt(ctx context.Context, r request, data func(*decoder) error) (envelope, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := s.newRequest(ctx, r)
	if err != nil {
		return envelope{}, err
	}

	resp, err := s.Client.Do(req)
	if err != nil {
		return envelope{}, connectionError(ctx, apiclient.WithoutURL(err))
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return envelope{}, refusalOf(resp)
	}

	body := &watchedReader{r: resp.Body}
	e, err := decodeResponse(body, data)
	switch {
	case err == nil:
		_, _ = io.CopyN(io.Discard, body, maxErrorBytes) // A connection is reused only if the body was read to its end.
		if e.coverage, err = coverage.FromResponse(resp.Header, e.coverage, e.warnings); err != nil {
			return e, err
		}
		if resp.Header.Get(coverage.Header) == "" && e.coverage.Complete() {
			err = e.checkWarnings()
		}
		return e, err
	case errors.Is(err, errTooLarge):
		return e, err
	case body.err != nil:
		return e, connectionError(ctx, body.err)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return e, connectionError(ctx, io.ErrUnexpectedEOF)
	}
	return e, fmt.Errorf("read the response: %w", err)
}

func (s *server) newRequest(ctx context.Context, r request) (*http.Request, error) {
	call := apiclient.Request{
		Method: r.method, Path: "/api/v1/" + r.path, ContentType: apiclient.FormType,
		Header: http.Header{"Cache-Control": {"no-store"}}, // Mimir and Barograph then bypass their result caches.
	}
	if r.method == http.MethodPost {
		call.Body = strings.NewReader(r.params.Encode())
	} else {
		call.Query = r.params
	}
	return call.Build(ctx, s.URL)
}

// watchedReader remembers an error of the connection, which a JSON decoder does not tell apart from its own.
type watchedReader struct {
	r   io.Reader
	err error
}

// Read implements io.Reader.
func (w *watchedReader) Read(p []byte) (int, error) {
	n, err := w.r.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		w.err = err
	}
	return n, err
}

func connectionError(ctx context.Context, err error) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("%w: no response within %s", errTooLarge, requestTimeout)
	}
	return fmt.Errorf("%w: %w", errUnavailable, err)
}

// refusalOf returns the error for a response whose status is not 200. It says what that means for the comparison.
func refusalOf(resp *http.Response) error {
	body, _, _ := apiclient.ReadAtMost(resp.Body, maxErrorBytes) // The status is enough.
	reason := apiclient.ErrorText(body)

	kind := errRefused
	switch class := httpretry.ClassOf(resp.StatusCode); {
	case class == httpretry.Denied:
		kind = errDenied
	case victoria.IsDenial(errors.New(reason)):
	case class == httpretry.Throttled || class == httpretry.Unreachable:
		kind = errUnavailable
	case class == httpretry.TimedOut || class == httpretry.TooLarge || limitText.MatchString(reason):
		kind = errTooLarge
	case class == httpretry.Unavailable:
		kind = errUnavailable
	case class == httpretry.Failed:
		kind = errInternal
	}
	return httpretry.WithStatus(fmt.Errorf("%w: status %d: %s", kind, resp.StatusCode, shorten(reason)), resp.StatusCode, resp.Header)
}

// shorten makes one line of a server's message. It leaves out the middle of a long one, since the cause may follow the query.
func shorten(message string) string {
	line := strings.Join(strings.Fields(message), " ")
	return excerpt.EndsRunes(line, maxErrorText/2, maxErrorText/2, " ... ")
}

// checkWarnings is for servers that report no coverage. Any of their warnings may be about missing data, except those of the query
// engine.
func (e envelope) checkWarnings() error {
	if e.partial {
		return errors.New("the response is partial")
	}
	for _, warning := range e.warnings {
		if strings.Contains(warning, "not implemented") {
			return fmt.Errorf("%w: %s", errNoLookups, shorten(warning))
		}
		if !strings.Contains(warning, "PromQL ") {
			return fmt.Errorf("the response may be incomplete: %s", shorten(warning))
		}
	}
	return nil
}
