package api

import (
	"cmp"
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

// strictError is the error of a request that has not asked for a partial response, and may succeed if it does.
type strictError struct{ error }

func (e strictError) Unwrap() error { return e.error }

// suggestPartial marks the error of a request that lacked samples, unless it has asked for a partial response already.
func suggestPartial(err error, partial bool) error {
	if err == nil || partial || classify(err) != unavailable {
		return err
	}
	return strictError{err}
}

// withoutWarnings serves remote read or federation. Their clients would take an incomplete response for a whole one, so they get one
// only on request. Errors are plain text.
func (a *API) withoutWarnings(serve func(*API, http.ResponseWriter, *http.Request) error) http.Handler {
	return a.narrowed(func(w http.ResponseWriter, r *http.Request) {
		params := request{Request: r, form: r.URL.Query()}
		partial, err := params.boolean("partial_response")
		if err != nil {
			plainError(w, r, err)
			return
		}
		from, regions, err := a.over(r.Context(), params.value("region"), partial)
		if err != nil {
			plainError(w, r, err)
			return
		}

		policy := coverage.RemoteRead
		if partial {
			policy = coverage.PartialQuery
		}
		covered(policy, func(w http.ResponseWriter, r *http.Request) {
			err := serve(cmp.Or(from, a), w, r)
			if regions != nil {
				err = regions.Explain(err)
			}
			if err != nil {
				plainError(w, r, suggestPartial(err, partial))
			}
		}).ServeHTTP(w, r)
	})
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
