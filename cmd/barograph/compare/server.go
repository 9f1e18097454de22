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
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cmd/barograph/apiclient"
	"github.com/barograph-db/barograph/querier/estimate"
	"github.com/barograph-db/barograph/storage/backoff"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/excerpt"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// requestTimeout is longer than the servers' default query timeouts, so that their own error normally comes first.
	requestTimeout = 5 * time.Minute
	// maxAttempts is how often a request is sent that fails temporarily. With retryBackoff, that takes about 25 seconds.
	maxAttempts = 10
	// maxErrorBytes is how much of an error response is read, and maxErrorText how many of its characters are shown.
	maxErrorBytes = 1 << 20
	maxErrorText  = 400
)

var retryBackoff = backoff.Policy{Initial: 50 * time.Millisecond, Max: 15 * time.Second}

// limitText matches the errors with which Prometheus, Mimir, VictoriaMetrics and Barograph refuse a request for its size.
var limitText = regexp.MustCompile(`(?i)exceed|too many|too much|too large|not enough memory|more than \d|timed out|timeout|err-barograph-query-`)

var (
	// errRefused means that the server has rejected one request, and would do so again.
	errRefused = errors.New("the request was rejected")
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
	return nil
}

// checkIsBarograph fails for any other server, as when the two URLs are swapped.
func (s *server) checkIsBarograph(ctx context.Context) error {
	var user struct{}
	_, err := s.call(ctx, request{http.MethodGet, "status/user", url.Values{}}, func(d *decoder) error { return d.json.Decode(&user) })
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
	_, err := s.call(ctx, request{http.MethodGet, "status/config", url.Values{}}, func(d *decoder) error { return d.json.Decode(&status) })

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
	var r result
	params := url.Values{"query": {query}, "time": {s.timeParam(t)}}
	e, err := s.call(ctx, request{http.MethodPost, "query", params}, func(d *decoder) (err error) {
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
	over = s.reach(over)
	length := over.length()
	if s.closedRanges {
		length = max(1, length-1)
	}
	terms := make([]string, len(selectors))
	for i, ms := range selectors {
		terms[i] = fmt.Sprintf("%s(%s[%dms])", function, series.SelectorText(ms), length)
	}
	return s.query(ctx, strings.Join(terms, " or "), over.maxt)
}

// lookUp calls visit for each value of a label, or for each label name if label is "". The response may include series outside the
// span. A retry starts over, so visit may see a value more than once.
func (s *server) lookUp(ctx context.Context, label string, in selection, visit func(string) error) error {
	params := url.Values{"start": {s.timeParam(in.span.mint)}, "end": {s.timeParam(s.reach(in.span).maxt)}}
	if !slices.ContainsFunc(in.selectors, func(ms selector) bool { return len(ms) == 0 }) {
		for _, ms := range in.selectors {
			params.Add("match[]", series.SelectorText(ms))
		}
	}
	path := "labels"
	if label != "" {
		path = "label/" + model.EscapeName(label, model.ValueEncodingEscaping) + "/values"
	}
	read := func(d *decoder) error { return d.texts(visit) }
	_, err := s.call(ctx, request{http.MethodGet, path, params}, read)

	// Limits on series apply only to lookups with selectors, and callers can do with a superset.
	if errors.Is(err, errTooLarge) && params.Has("match[]") {
		params.Del("match[]")
		_, err = s.call(ctx, request{http.MethodGet, path, params}, read)
	}
	return err
}

func (s *server) timeParam(t int64) string {
	seconds := float64(t) / float64(second)
	if s.victoria {
		// VictoriaMetrics truncates the product of a float, which may give the previous millisecond.
		return strconv.FormatFloat(seconds+0.0002, 'f', 4, 64)
	}
	return strconv.FormatFloat(seconds, 'f', 3, 64)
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
	attempt := func() (err error) {
		e, err = s.attempt(ctx, r, data)
		return err
	}
	err := backoff.Retry(ctx, attempt, func(failures int, err error) (time.Duration, error) {
		if !errors.Is(err, errUnavailable) || failures == maxAttempts {
			return 0, fmt.Errorf("ask %s at %s: %w", s.name, s.URL, err)
		}
		return retryBackoff.Delay(failures), nil
	})
	if err != nil && ctx.Err() != nil {
		return e, ctx.Err()
	}
	return e, err
}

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
		return envelope{}, statusError(resp)
	}

	body := &watchedReader{r: resp.Body}
	e, err := decodeResponse(body, data)
	switch {
	case err == nil:
		_, _ = io.CopyN(io.Discard, body, maxErrorBytes) // A connection is reused only if the body was read to its end.
		return e, e.incomplete(resp.Header)
	case errors.Is(err, errTooLarge):
		return e, err
	case body.err != nil:
		return e, connectionError(ctx, body.err)
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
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

// statusError classifies a response whose status is not 200.
func statusError(resp *http.Response) error {
	body, _, _ := apiclient.ReadAtMost(resp.Body, maxErrorBytes) // The status is enough.
	reason := apiclient.ErrorText(body)

	kind := errRefused
	switch status := resp.StatusCode; {
	case apiclient.Denied(status):
		kind = errDenied
	case status == http.StatusTooManyRequests || status == http.StatusBadGateway:
		kind = errUnavailable
	case status == http.StatusGatewayTimeout || limitText.MatchString(reason):
		kind = errTooLarge
	case status == http.StatusServiceUnavailable:
		kind = errUnavailable
	}
	return fmt.Errorf("%w: status %d: %s", kind, resp.StatusCode, shorten(reason))
}

// shorten makes one line of a server's message. It leaves out the middle of a long one, since the cause may follow the query.
func shorten(message string) string {
	line := strings.Join(strings.Fields(message), " ")
	return excerpt.EndsRunes(line, maxErrorText/2, maxErrorText/2, " ... ")
}

// incomplete returns an error if the response may lack data.
func (e envelope) incomplete(header http.Header) error {
	covered, err := coverage.FromResponse(header, e.coverage, e.warnings)
	if err != nil {
		return err
	}
	if refusal := coverage.Command.Check(covered); refusal != nil {
		return fmt.Errorf("the response may be incomplete: %s", shorten(refusal.Error()))
	}
	if header.Get(coverage.Header) != "" {
		return nil
	}

	// Other servers report no coverage. Any of their warnings may be about missing data, except those of the query engine.
	if e.partial {
		return errors.New("the response is partial")
	}
	for _, warning := range e.warnings {
		if !strings.Contains(warning, "PromQL ") {
			return fmt.Errorf("the response may be incomplete: %s", shorten(warning))
		}
	}
	return nil
}
