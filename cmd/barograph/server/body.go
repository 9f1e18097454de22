package server

import (
	"errors"
	"io"
	"net/http"
	"time"
)

// BodyDeadline bounds the time in which h may read a request's body.
func BodyDeadline(timeout time.Duration, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Body != nil && r.Body != http.NoBody {
			control := http.NewResponseController(w)
			// An error means that the connection has no deadlines; then there is none to take off.
			_ = control.SetReadDeadline(time.Now().Add(timeout))
			r.Body = &timedBody{r.Body, control}
		}
		h.ServeHTTP(w, r)
	})
}

// timedBody takes the deadline off at the body's end: the server goes on reading then, to learn of
// a client that leaves, and a deadline would look like one.
type timedBody struct {
	io.ReadCloser
	control *http.ResponseController
}

// Read reads from the body.
func (b *timedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if errors.Is(err, io.EOF) {
		_ = b.control.SetReadDeadline(time.Time{})
	}
	return n, err
}
