package urlsource

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/base/textfile"
	"github.com/barograph-db/barograph/storage/coverage"
)

const (
	// maxErrorBytes is how much of an error response is read, and maxShownBytes how much of that is shown.
	maxErrorBytes = 64 << 10
	maxShownBytes = 500
	// maxListBytes limits a response with label names, label values or the configuration.
	maxListBytes = 32 << 20
)

var errIdle = fmt.Errorf("%w: the source has sent nothing for too long", errCut)

// request is one call of the source's API. It is a GET unless it has a body.
type request struct {
	path   string
	query  url.Values
	header http.Header
	body   []byte
}

// do sends a request, passes a response with status 200 to read, and returns its coverage.
func (s *Source) do(ctx context.Context, r request, read func(http.Header, io.Reader) error) (none coverage.Coverage, _ error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idle := time.AfterFunc(s.opts.IdleTimeout, func() { cancel(errIdle) })
	defer idle.Stop()

	call := apiclient.Request{Path: r.path, Query: r.query, Header: r.header, Body: bytes.NewReader(r.body)}
	if r.body != nil {
		call.Method = http.MethodPost
	}
	req, err := call.Build(ctx, s.opts.URL)
	if err != nil {
		return none, httpretry.Permanent(err)
	}

	resp, err := s.opts.Client.Do(req)
	if err != nil {
		if cause := context.Cause(ctx); cause != nil {
			return none, cause
		}
		return none, apiclient.WithoutURL(err)
	}
	defer resp.Body.Close()

	idle.Stop()
	content, err := decompress(resp.Header, &body{ctx: ctx, source: s, from: resp.Body, idle: idle})
	switch {
	case err != nil:
		return none, fmt.Errorf("%w: %w", errCut, err)
	case resp.StatusCode != http.StatusOK:
		return none, refusalOf(resp, content)
	case resp.ProtoMajor < 2 && resp.ContentLength < 0 && !resp.Uncompressed && !slices.Contains(resp.TransferEncoding, "chunked"):
		return none, errUnframed
	}
	if err := read(resp.Header, content); err != nil {
		return none, err
	}
	return apiclient.CoverageOfStream(resp)
}

// decompress returns the content of a body that may be compressed with gzip. The text of a denial has been replaced by then, so the
// header alone does not tell.
func decompress(h http.Header, from io.Reader) (io.Reader, error) {
	if h.Get("Content-Encoding") != "gzip" {
		return from, nil
	}
	content, _, err := textfile.Decompress(from) // Only zstd has anything to release.
	return content, err
}

func refusalOf(resp *http.Response, content io.Reader) error {
	raw, _, err := apiclient.ReadAtMost(content, maxErrorBytes)
	if err != nil && resp.StatusCode != http.StatusNotFound { // Its text may name a limit.
		return fmt.Errorf("%w: it has the status %s: %w", errCut, resp.Status, err)
	}

	// VictoriaMetrics repeats the request first, and gives the reason last.
	text := excerpt.Tail(apiclient.ErrorText(raw), maxShownBytes, "...")
	err = fmt.Errorf("%d %s: %s", resp.StatusCode, http.StatusText(resp.StatusCode), strings.ToValidUTF8(text, ""))
	if resp.StatusCode == http.StatusServiceUnavailable {
		reason := string(raw)
		err = unavailableError{error: err, lacks: coverage.FromWarnings(reason), offersPartial: strings.Contains(reason, coverage.PartialRemedy)}
	}
	return httpretry.WithStatus(err, resp.StatusCode, resp.Header)
}

// body reads a response at the allowed rate. Its errors other than io.EOF are errCut.
type body struct {
	ctx    context.Context
	source *Source
	from   io.Reader
	idle   *time.Timer
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	b.idle.Reset(b.source.opts.IdleTimeout)
	n, err := b.from.Read(p)
	b.idle.Stop()
	b.source.pace(b.ctx, n)

	switch {
	case err == nil || errors.Is(err, io.EOF):
		return n, err
	case b.ctx.Err() != nil:
		return n, context.Cause(b.ctx)
	}
	// The cause is only text, or io.ErrUnexpectedEOF would pass for the end of a body that is too short.
	return n, fmt.Errorf("%w: %s", errCut, err.Error())
}

// pace waits for as long as some bytes take at the allowed rate.
func (s *Source) pace(ctx context.Context, bytes int) {
	if s.opts.BytesPerSecond <= 0 {
		return
	}
	const burst = 100 * time.Millisecond // Timers are too coarse to wait for each read.
	if earliest := time.Now().Add(-burst); s.paced.Before(earliest) {
		s.paced = earliest
	}
	s.paced = s.paced.Add(time.Duration(int64(bytes) * int64(time.Second) / s.opts.BytesPerSecond))
	backoff.Sleep(ctx, max(0, time.Until(s.paced)))
}

// getData decodes the field data of a response of the Prometheus API.
func (s *Source) getData(ctx context.Context, path string, query url.Values, data any) error {
	return s.lookUp(ctx, func() (coverage.Coverage, error) {
		return s.do(ctx, request{path: path, query: query}, func(_ http.Header, from io.Reader) error {
			text, err := readAtMost(from, maxListBytes)
			if err != nil {
				return err
			}
			if err := json.Unmarshal(text, &struct{ Data any }{data}); err != nil {
				return httpretry.Permanent(fmt.Errorf("decode the response of %s: %w", path, err))
			}
			return nil
		})
	})
}

func readAtMost(from io.Reader, limit int) ([]byte, error) {
	all, truncated, err := apiclient.ReadAtMost(from, limit)
	if err == nil && truncated {
		err = fmt.Errorf("%w: it has more than %d MiB", errTooLarge, limit>>20)
	}
	return all, err
}

// seconds formats a timestamp for the API.
func seconds(t int64) string { return strconv.FormatFloat(float64(t)/1000, 'f', 3, 64) }
