package coveragetest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/coverage"
)

// response is the result of a request. err is set unless its status is 2xx.
type response struct {
	err    error
	status int
	header http.Header
	body   []byte
}

func (w *world) send(method, address, body string) response {
	return w.sendWithin(timeout, method, address, body)
}

func (w *world) sendWithin(limit time.Duration, method, address, body string) response {
	ctx, cancel := context.WithTimeout(w.t.Context(), limit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, address, strings.NewReader(body))
	if err != nil {
		return response{err: err}
	}
	resp, err := w.opts.Client.Do(req)
	if err != nil {
		return response{err: err}
	}
	defer resp.Body.Close()

	r := response{status: resp.StatusCode, header: resp.Header}
	r.body, r.err = io.ReadAll(resp.Body)
	if r.status/100 != 2 {
		r.err = fmt.Errorf("status %d: %s", r.status, r.body)
	}
	return r
}

// envelope is a response of the API.
type envelope struct {
	ErrorType string
	Data      any
	Warnings  []string
	Coverage  coverage.Coverage
}

func (r response) decode(data any) error {
	if r.err != nil {
		return r.err
	}
	return json.Unmarshal(r.body, &envelope{Data: data})
}

// reading has what a reader needs to know. Its methods are the readers.
type reading struct {
	*world
	// node is read, and observer reads it from another region.
	node, observer *node
	// cause is empty if nothing is missing. It has been in effect since the given time.
	cause coverage.Cause
	since time.Time

	// patience is how long a reader that works in the background is given.
	patience time.Duration
	// local is set for readers that never read other regions.
	local        bool
	allowMissing bool
}

// awaitCause waits until the node has noticed the cause, or its end.
func (r reading) awaitCause() {
	want := warns
	if r.cause == "" {
		want = whole
	}
	r.await(fmt.Sprintf("a query of %s %s", r.node.Name, want), func() error { return expect(want, r.partialQuery()) })
}

// metric returns one of the node's own metrics, or NaN.
func (r reading) metric(name string) float64 {
	_, rest, _ := strings.Cut(string(r.send(http.MethodGet, r.node.url+"/metrics", "").body), "\n"+name+" ")
	text, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return math.NaN()
	}
	return value
}

func (r reading) readsRegions() bool { return r.global && !r.local }

// address returns the URL of a read.
func (r reading) address(path string, params url.Values) string {
	if r.readsRegions() {
		params.Set("region", "all")
	}
	return r.node.url + path + "?" + params.Encode()
}

// classify returns the outcome of a result that has some of the old samples.
func (r reading) classify(samples int, covered coverage.Coverage) outcome {
	all := seriesCount
	if r.readsRegions() {
		all *= 2
	}

	// Only an isolated node has everything, without being able to know that.
	reallyLacks := samples < all || r.cause == coverage.Isolated
	switch {
	case covered.Complete() && samples == all:
		return whole
	case covered.Has(r.cause) && reallyLacks:
		return warns
	}
	return unexpected("has %d of %d samples, with the coverage %s", samples, all, covered.JSON())
}

// classifyResponse returns the outcome of an HTTP read, by its status and headers.
func (r reading) classifyResponse(resp response, count func() (int, error)) outcome {
	if resp.status == http.StatusServiceUnavailable {
		return fails
	}
	if resp.err != nil {
		return unexpected("%v", resp.err)
	}
	samples, err := count()
	if err != nil {
		return unexpected("%v: %q", err, resp.body)
	}

	var covered coverage.Coverage
	if err := json.Unmarshal([]byte(resp.header.Get("X-Barograph-Coverage")), &covered); err != nil {
		return unexpected("has no coverage in its header: %v", err)
	}
	if !covered.Complete() && resp.header.Get("Cache-Control") != "no-store" {
		return unexpected("lets caches store an incomplete response")
	}
	return r.classify(samples, covered)
}

// classifyJSON is classifyResponse for the API, whose field and warnings must agree with the header. count is called when data is decoded.
func (r reading) classifyJSON(resp response, data any, count func() int) outcome {
	body := envelope{Data: data}
	err := json.Unmarshal(resp.body, &body)
	got := r.classifyResponse(resp, func() (int, error) { return count(), err })
	if (got == whole || got == warns) && got != r.classifyEnvelope(count(), body) {
		return unexpected("%s in its header, but its body is %s", got, resp.body)
	}
	return got
}

func (r reading) classifyEnvelope(samples int, body envelope) outcome {
	if body.Coverage.Complete() != (len(body.Warnings) == 0) {
		return unexpected("has the warnings %q, but the coverage %s", body.Warnings, body.Coverage.JSON())
	}
	return r.classify(samples, body.Coverage)
}

// vectorData is the result of an instant query.
type vectorData struct{ Result model.Vector }

func (d *vectorData) sum() (sum int) {
	for _, s := range d.Result {
		sum += int(s.Value)
	}
	return sum
}
