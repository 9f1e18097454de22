package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ingest/intake"
)

const (
	// firstBodyBytes is the size of a body's buffer before anything has arrived.
	firstBodyBytes = 4 << 10
	// freeBodyBytes is the size up to which a body needs no reservation, so that ordinary requests never wait.
	freeBodyBytes = 16 << 10
	// maxBodyWait is how long a body may wait for memory in all.
	maxBodyWait = time.Minute
)

// WithoutBody hides the bodies of requests from h, so that it can't read one by accident, as FormValue does.
func WithoutBody(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Body != http.NoBody {
			r = withBody(r, http.NoBody, 0)

			// A parser of forms would miss the parts that the type announces.
			if _, typed := r.Header["Content-Type"]; typed {
				r.Header = r.Header.Clone()
				r.Header.Del("Content-Type")
			}
		}
		h.ServeHTTP(w, r)
	})
}

func withBody(r *http.Request, body io.ReadCloser, length int) *http.Request {
	inner := *r
	inner.Body, inner.ContentLength = body, int64(length)
	return &inner
}

// Bodies receives the bodies of requests within a Budget. It is safe for concurrent use.
type Bodies struct {
	budget  *Budget
	timeout time.Duration
}

// NewBodies returns a Bodies with so much memory. A client must send its body within the timeout, not counting waits for memory.
func NewBodies(maxBytes int64, timeout time.Duration, m *Metrics) *Bodies {
	return &Bodies{budget: newBudget("bodies", maxBytes, m), timeout: timeout}
}

// BodyOptions describe the body of one request.
type BodyOptions struct {
	// MaxBytes limits its size.
	MaxBytes int64
	// Cost is how many bytes of memory each of its bytes takes once it is parsed.
	Cost int64
	// Owner names the share of the budget that it counts against.
	Owner string
}

// Serve receives the whole body of a request, and then calls h, until whose end it holds the memory. If it returns a Refusal
// instead, the caller must respond.
func (b *Bodies) Serve(w http.ResponseWriter, r *http.Request, opts BodyOptions, h http.Handler) *Refusal {
	if r.Body == http.NoBody {
		h.ServeHTTP(w, r)
		return nil
	}

	u := &upload{BodyOptions: opts, bodies: b, request: r, control: http.NewResponseController(w)}
	defer func() { u.claim.release() }()
	if refusal := u.receive(); refusal != nil {
		if r.ProtoMajor == 1 { // Otherwise the server would wait for more of the body before it responds.
			w.Header().Set("Connection", "close")
		}
		return refusal
	}

	h.ServeHTTP(w, withBody(r, io.NopCloser((*receivedBody)(&u.buffer)), len(u.buffer)))
	return nil
}

// upload is a body on its way into memory.
type upload struct {
	BodyOptions
	bodies  *Bodies
	request *http.Request
	control *http.ResponseController

	buffer   []byte
	claim    *claim // nil while the body is small
	deadline time.Time
	waited   time.Duration
}

// receive fills the buffer with the whole body.
func (u *upload) receive() *Refusal {
	length := u.request.ContentLength
	if length > u.MaxBytes {
		return &Refusal{TooLarge, fmt.Sprintf("the request body has %d bytes; the limit is %d", length, u.MaxBytes)}
	}
	u.deadline = time.Now().Add(u.bodies.timeout)
	u.setDeadline(u.deadline)

	// The buffer has a spare byte, so that the end of the body is found without growing it.
	first := int64(firstBodyBytes)
	if length >= 0 {
		first = min(first, length+1)
	}
	u.buffer = make([]byte, 0, first)
	_, err := intake.ReadAll(u, &u.buffer, intake.Growth{Expected: length + 1, Most: u.MaxBytes + 1, Grow: u.grow})
	if u.claim != nil {
		if refusal := u.claim.received(); refusal != nil {
			return refusal
		}
	}

	switch {
	case int64(len(u.buffer)) > u.MaxBytes:
		return &Refusal{TooLarge, fmt.Sprintf("the request body is too large; the limit is %d bytes", u.MaxBytes)}
	case errors.Is(err, os.ErrDeadlineExceeded):
		return &Refusal{TooSlow, fmt.Sprintf("the request body did not arrive in time; the limit is %s, set by barograph.web.body_timeout", model.Duration(u.bodies.timeout))}
	case err != nil:
		return &Refusal{Incomplete, "read the request body: " + err.Error()}
	}

	// The server goes on reading to learn of a client that leaves, and a deadline would look like one.
	u.setDeadline(time.Time{})
	return nil
}

// Read reads from the client.
func (u *upload) Read(p []byte) (int, error) {
	n, err := u.request.Body.Read(p)
	if u.claim != nil {
		u.claim.progress(n)
	}
	return n, err
}

// grow enlarges the buffer, once there is memory for that.
func (u *upload) grow(size int64) (*[]byte, error) {
	if size > freeBodyBytes {
		if refusal := u.reserve(size); refusal != nil {
			return nil, refusal
		}
	}
	u.buffer = append(make([]byte, 0, size), u.buffer...)
	return &u.buffer, nil
}

// reserve waits for the memory to receive and parse so many bytes.
func (u *upload) reserve(size int64) *Refusal {
	if u.claim == nil {
		u.claim = &claim{budget: u.bodies.budget, owner: u.Owner, interrupt: func() { u.setDeadline(longAgo) }}
		if u.request.ProtoMajor == 2 {
			u.claim.buffered = streamWindowBytes
		}
	}
	total := u.request.ContentLength
	if total < 0 {
		total = estimateSize(size, u.MaxBytes)
	}

	// The wait is not the client's fault, so it does not count against the client's time.
	began := time.Now()
	u.setDeadline(time.Time{})
	ctx, cancel := context.WithTimeout(u.request.Context(), maxBodyWait-u.waited)
	defer cancel()
	refusal := u.claim.reserve(ctx, u.Cost*size, u.Cost*total)
	u.waited += time.Since(began)
	u.setDeadline(u.deadline.Add(u.waited))
	return refusal
}

// longAgo is a deadline that has passed.
var longAgo = time.Unix(1, 0)

func (u *upload) setDeadline(t time.Time) {
	_ = u.control.SetReadDeadline(t) // Not every ResponseWriter has deadlines.
}

// receivedBody is the unread rest of a body. Unlike a bytes.Reader, it lets go of its memory at the end.
type receivedBody []byte

// Read implements io.Reader.
func (b *receivedBody) Read(p []byte) (int, error) {
	if len(*b) == 0 {
		*b = nil
		return 0, io.EOF
	}
	n := copy(p, *b)
	*b = (*b)[n:]
	return n, nil
}
