package api

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/coverage"
)

// kind is the kind of an error response.
type kind uint8

const (
	badData kind = iota
	execution
	canceled
	timeout
	internal
	notFound
	unavailable
	tooMany
	forbidden // Prometheus has no errorType for this, and says "unavailable" when the admin API is off.
)

// statusClientClosed is nginx's status for a client that closed the connection before the response.
const statusClientClosed = 499

// kinds has the errorType and the HTTP status of each kind. This is the only place where errors become HTTP.
var kinds = [...]struct {
	errorType string
	status    int
}{
	badData:     {"bad_data", http.StatusBadRequest},
	execution:   {"execution", http.StatusUnprocessableEntity},
	canceled:    {"canceled", statusClientClosed},
	timeout:     {"timeout", http.StatusServiceUnavailable},
	internal:    {"internal", http.StatusInternalServerError},
	notFound:    {"not_found", http.StatusNotFound},
	unavailable: {"unavailable", http.StatusServiceUnavailable},
	tooMany:     {"unavailable", http.StatusTooManyRequests},
	forbidden:   {"unavailable", http.StatusForbidden},
}

// failure is an error with its kind.
type failure struct {
	kind kind
	err  error
}

func (f *failure) Error() string { return f.err.Error() }
func (f *failure) Unwrap() error { return f.err }

func fail(k kind, err error) error { return &failure{kind: k, err: err} }

func failf(k kind, format string, args ...any) error {
	return &failure{kind: k, err: fmt.Errorf(format, args...)}
}

// badParam returns an error about a parameter.
func badParam(name string, err error) error {
	return failf(badData, "invalid parameter %q: %w", name, err)
}

// classify returns the kind of an error.
func classify(err error) kind {
	var (
		f     *failure
		limit *querier.LimitError
	)
	if !errors.As(err, &limit) && errors.As(err, &f) { // the kind of a limit is more specific
		return f.kind
	}
	switch querier.KindOf(err) {
	case querier.BadData:
		return badData
	case querier.Execution:
		return execution
	case querier.Timeout:
		return timeout
	case querier.Canceled:
		return canceled
	case querier.TooMany:
		return tooMany
	case querier.Unavailable:
		return unavailable
	default:
		return internal
	}
}

// visible returns an error as the request's user may see it. The API's own errors describe the request, except for internal
// ones and those that wrap an error of the engine.
func visible(r *http.Request, err error) error {
	if strict, ok := errors.AsType[strictError](err); ok {
		return fmt.Errorf("%w; %s", visible(r, strict.error), coverage.PartialRemedy)
	}

	f, own := errors.AsType[*failure](err)
	if own && f.kind != internal && !errors.As(err, new(*querier.Error)) {
		return err
	}
	return querier.Conceal(r.Context(), err)
}

// header sets Retry-After where it applies.
func (k kind) header(h http.Header) {
	if status := kinds[k].status; status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests {
		h.Set("Retry-After", "1")
	}
}

// plainError responds with an error as plain text.
func plainError(w http.ResponseWriter, r *http.Request, err error) {
	k := classify(err)
	k.header(w.Header())
	http.Error(w, visible(r, err).Error(), kinds[k].status)
}
