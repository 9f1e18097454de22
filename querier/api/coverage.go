package api

import (
	"context"
	"net/http"

	"github.com/barograph-db/barograph/storage/coverage"
)

// queryPolicy returns the policy for a value of partial_response.
func queryPolicy(partial bool) coverage.Policy {
	if partial {
		return coverage.PartialQuery
	}
	return coverage.Query
}

// covered runs a handler as a read under a policy, for responses that have no place for their coverage but the header.
func covered(policy coverage.Policy, next http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		ctx := coverage.Begin(r.Context(), policy)
		w := &coveredWriter{ResponseWriter: rw, read: ctx}
		next(w, r.WithContext(ctx))
		w.finish()
	})
}

// coveredWriter adds the coverage of a read to a successful response.
type coveredWriter struct {
	http.ResponseWriter
	read   context.Context
	status int // 0 until the header is written
}

func (w *coveredWriter) WriteHeader(status int) {
	w.status = status
	if status == http.StatusOK {
		coverage.Of(w.read).SetHeaders(w.Header())
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *coveredWriter) Write(p []byte) (int, error) {
	if w.status == 0 {
		w.WriteHeader(http.StatusOK)
	}
	return w.ResponseWriter.Write(p)
}

// Unwrap lets http.ResponseController flush.
func (w *coveredWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// finish sends the header of an empty response, or a trailer if a stream has turned out to lack more than its header says.
func (w *coveredWriter) finish() {
	if w.status == 0 {
		w.WriteHeader(http.StatusOK)
	}

	final := coverage.Of(w.read).Summary()
	if w.status == http.StatusOK && final != w.Header().Get(coverage.Header) {
		_ = http.NewResponseController(w).Flush() // Otherwise a short response gets a Content-Length, and can have no trailer.
		w.Header().Set(http.TrailerPrefix+coverage.Header, final)
	}
}
