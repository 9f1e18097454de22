package follow

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/barograph-db/barograph/ingest/follow/source"
	"github.com/barograph-db/barograph/ingest/follow/wire"
)

const (
	// silence is how long the region may show no sign of life while its response is awaited.
	silence = 10 * time.Second
	// maxExplanation is how many bytes of an error response are shown.
	maxExplanation = 512
)

var errSilent = fmt.Errorf("no sign of life for %s", silence)

// link is the way to a region.
type link struct {
	region string
	first  int // the URL that has answered last
}

// response is an open HTTP response from the region. It must be closed.
type response struct {
	*wire.Reader
	body   io.ReadCloser
	cancel context.CancelCauseFunc
}

func (a *response) close() {
	_ = a.body.Close() // Nothing more is wanted of it.
	a.cancel(nil)
}

// ask sends a request to one node after the other until one answers. count is called with the number of bytes whenever
// some were received, and may wait.
func (l *link) ask(ctx context.Context, s *Settings, q *wire.Request, count func(int) error) (*response, error) {
	var errs []error
	for i := range s.URLs {
		at := (l.first + i) % len(s.URLs)
		a, err := l.askNode(ctx, s.Client, s.URLs[at], q, count)
		if err == nil {
			l.first = at
			return a, nil
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

func (l *link) askNode(ctx context.Context, client *http.Client, url string, q *wire.Request, count func(int) error) (_ *response, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer func() {
		if err != nil {
			if cause := context.Cause(ctx); errors.Is(cause, errSilent) {
				err = cause
			}
			cancel(nil)
		}
	}()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(url, "/")+source.Path, bytes.NewReader(q.Append(nil)))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/octet-stream")
	req.Header["Idempotency-Key"] = nil // So the client tries again if an idle connection has ended. It is not sent.
	watch := time.AfterFunc(silence, func() { cancel(errSilent) })
	resp, err := client.Do(req)
	watch.Stop()
	if err != nil {
		return nil, err
	}
	body := &watched{ReadCloser: resp.Body, watch: watch, count: count}
	defer func() {
		if err != nil {
			_ = body.Close()
		}
	}()
	if resp.StatusCode != http.StatusOK {
		return nil, refusal(req, resp)
	}
	r, name, err := wire.NewReader(body)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", req.URL.Redacted(), err)
	case name != l.region:
		return nil, fmt.Errorf("%s: its --cluster.region is %q, and that of this copy %q: a copy must have the name of its region", req.URL.Redacted(), name, l.region)
	}
	return &response{r, body, cancel}, nil
}

// refusal explains a response with an error.
func refusal(req *http.Request, resp *http.Response) error {
	text, _ := io.ReadAll(io.LimitReader(resp.Body, maxExplanation)) // It only explains the status.
	why := strings.ToValidUTF8(strings.TrimSpace(string(text)), "?")
	switch resp.StatusCode {
	case http.StatusNotFound, http.StatusMethodNotAllowed:
		why = "its release can't be followed, or the URL is wrong"
	case http.StatusUnauthorized, http.StatusForbidden:
		why = "check the user and password in barograph.follow"
	}
	return fmt.Errorf("%s answers %s: %s", req.URL.Redacted(), resp.Status, why)
}

// watched is a body that must go on arriving while it is read.
type watched struct {
	io.ReadCloser
	watch *time.Timer
	count func(int) error
}

// Read reads.
func (w *watched) Read(p []byte) (int, error) {
	w.watch.Reset(silence)
	n, err := w.ReadCloser.Read(p)
	w.watch.Stop()
	if late := w.count(n); err == nil {
		err = late
	}
	return n, err
}
