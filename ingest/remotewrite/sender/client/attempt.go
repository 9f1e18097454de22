package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/remotewrite"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/base/redact"
	"github.com/barograph-db/barograph/storage/base/secretfile"
)

const (
	// maxErrorBytes bounds the text that an error takes from a response.
	maxErrorBytes = 512
	// maxBodyBytes is how much of a response is read, so that its connection can be reused.
	maxBodyBytes = 64 << 10
	// maxRetryAfter bounds the pause that a receiver can ask for, so that a wrong clock does not stop sending for days.
	maxRetryAfter = 10 * time.Minute
	// deniedInterval is the time between two attempts while the receiver refuses the client or the URL.
	deniedInterval = time.Minute
)

// outcome is the result of one attempt.
type outcome struct {
	err       error
	retry     bool // err is temporary; otherwise it is a rejection
	connected bool // the receiver may have seen the request
	atomic    bool // see Result
	conflict  bool // see Result
	denied    bool // the receiver refuses any samples, because of the client or the URL
	written   int  // see Result
}

// attempt makes one HTTP request. retries is the number of attempts before it.
func (c *Client) attempt(ctx context.Context, req *request, retries int) outcome {
	start := time.Now()
	var connected atomic.Bool
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	var o outcome
	if resp, err := c.post(traced, req.body, retries); err != nil {
		o = outcome{err: err, retry: true}
	} else {
		o = resp.judge(c.config, req)
		if now := time.Now(); o.retry {
			c.Pause(now.Add(retryAfter(resp.header.Get("Retry-After"), now)), o.err)
		}
	}
	o.connected = connected.Load()
	c.opts.OnAttempt(Attempt{Samples: req.samples, Bytes: len(req.body), Duration: time.Since(start), Retry: retries > 0, Err: o.err})
	return o
}

// response is an HTTP response with the beginning of its body, unless it is a success.
type response struct {
	status int
	header http.Header
	text   string
}

func (c *Client) post(parent context.Context, body []byte, retries int) (response, error) {
	timeout := c.config.entry.RemoteTimeout
	ctx, cancel := context.WithTimeout(context.WithoutCancel(parent), time.Duration(timeout))
	defer cancel()
	stop := context.AfterFunc(parent, func() {
		backoff.Sleep(ctx, c.opts.Grace)
		cancel()
	})
	defer stop()

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.config.entry.URL, bytes.NewReader(body))
	if err != nil {
		return response{}, c.transportError(err)
	}
	req.Header = c.header.Clone()
	if id := c.opts.ClusterID(); id != "" {
		req.Header.Set(remotewrite.ClusterHeader, id)
	}
	if retries > 0 {
		req.Header.Set("Retry-Attempt", strconv.Itoa(retries))
	}
	resp, err := c.http.Do(req)
	switch {
	case err == nil:
	case parent.Err() != nil:
		return response{}, fmt.Errorf("the receiver has not responded yet: %w", parent.Err())
	case ctx.Err() != nil:
		return response{}, fmt.Errorf("the receiver did not respond within the remote_timeout of %s", timeout)
	default:
		return response{}, c.transportError(err)
	}

	// The status decides, even if the body is cut off.
	text, _ := io.ReadAll(io.LimitReader(resp.Body, maxBodyBytes))
	_ = resp.Body.Close()
	r := response{status: resp.StatusCode, header: resp.Header}
	if resp.StatusCode/100 != 2 {
		r.text = c.quote(string(text))
	}
	return r, nil
}

// transportError returns an error without the URL, which the destination's ID already names.
func (c *Client) transportError(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	return errors.New(c.quote(err.Error()))
}

// quote returns the beginning of a receiver's text as one printable line without secrets.
func (c *Client) quote(text string) string {
	secrets := secretfile.Secrets(c.config.entry)
	for name, value := range c.config.entry.Headers {
		// The name of a tenant is needed to understand an error.
		if !strings.EqualFold(name, "X-Scope-OrgID") {
			secrets = append(secrets, value)
		}
	}
	return printable(excerpt.Head(redact.Redactor{Secrets: secrets}.Text(text), maxErrorBytes, ""))
}

// printable returns s as one line of valid UTF-8 without control characters.
func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsGraphic(r) {
			return r
		}
		return ' '
	}, s)
}

// judge applies the rules in the package documentation to the response to req.
func (r response) judge(c *Config, req *request) outcome {
	var written int
	var counted bool
	if c.v2() { // Some receivers set the headers to 0 in responses to 1.0, whatever they have stored.
		written, counted = r.written(req)
	}
	switch class := r.status / 100; {
	case class == 2 && (!c.v2() || written == req.samples), r.status == http.StatusAccepted && !counted:
		return outcome{written: req.samples}
	case class == 2 && !counted:
		return outcome{err: fmt.Errorf("the receiver returned HTTP status %d without the counts of written samples, so it probably "+
			"does not understand remote write 2.0; set protobuf_message to %s", r.status, messageV1)}
	case class == 2:
		return outcome{written: written, err: fmt.Errorf("the receiver returned HTTP status %d, but wrote only %d of %d samples", r.status, written, req.samples)}
	case class == 3:
		return outcome{retry: true, err: r.error("; only redirects with status 307 or 308 are followed, and only with follow_redirects")}
	case r.status == http.StatusTooManyRequests:
		return outcome{retry: c.Queue.RetryOnRateLimit == nil || *c.Queue.RetryOnRateLimit, err: r.error("")}
	case class != 4, r.status == http.StatusRequestTimeout:
		return outcome{retry: true, err: r.error("")}
	case r.status == ingest.OwnCluster.Status() && strings.HasPrefix(r.text, ingest.OwnCluster.ID()):
		return outcome{err: ErrOwnCluster}
	case r.status == http.StatusBadRequest, r.status == http.StatusConflict:
		return outcome{written: written, err: r.error(""), atomic: !counted, conflict: r.conflict()}
	case r.status == http.StatusRequestEntityTooLarge, r.status == http.StatusUnprocessableEntity:
		return outcome{written: written, err: r.error("")}
	case r.status == http.StatusUnsupportedMediaType && c.v2():
		return outcome{denied: true, err: r.error("; if it does not understand remote write 2.0, set protobuf_message to " + messageV1)}
	}
	return outcome{denied: true, err: r.error("")}
}

// conflict reports whether a rejection is what a receiver answers to repeated samples. The protocol has no code for that, but
// receivers that reject them share the wording of Prometheus' storage, or answer 409.
func (r response) conflict() bool {
	text := strings.NewReplacer("-", " ", "_", " ").Replace(strings.ToLower(r.text))
	says := func(phrase string) bool { return strings.Contains(text, phrase) }
	return (r.status == http.StatusConflict || says("out of order") || says("duplicate")) && !says("too old") && !says("out of bounds")
}

func (r response) error(advice string) error {
	status := strings.TrimSpace(strconv.Itoa(r.status) + " " + http.StatusText(r.status))
	if text := strings.TrimSpace(r.text); text != "" {
		status += ": " + text
	}
	return fmt.Errorf("the receiver returned HTTP status %s%s", status, advice)
}

// written returns the number of samples that the headers of protocol 2.0 confirm, and whether there are any such headers.
// If histograms were converted and only a part was written, the number is an estimate.
func (r response) written(req *request) (n int, counted bool) {
	for _, kind := range []string{"Samples", "Histograms", "Exemplars"} {
		count, err := strconv.ParseUint(r.header.Get("X-Prometheus-Remote-Write-"+kind+"-Written"), 10, 30)
		if err != nil {
			continue
		}
		if counted = true; kind != "Exemplars" {
			n += int(count)
		}
	}
	if n >= req.wireSamples {
		return req.samples, counted
	}
	return int(int64(n) * int64(req.samples) / int64(req.wireSamples)), counted
}

// retryAfter returns the delay of a Retry-After header, which has seconds or a date. It is 0 if the header is invalid.
func retryAfter(header string, now time.Time) time.Duration {
	return min(httpretry.ParseRetryAfter(header, now), maxRetryAfter)
}
