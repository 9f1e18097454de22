package backtest

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/storage/base/panics"
)

// refusal is an error with its HTTP status, its errorType in the API, and its outcome in metrics.
type refusal struct {
	error
	status             int
	errorType, outcome string
}

func badData(format string, args ...any) error {
	return &refusal{fmt.Errorf(format, args...), http.StatusBadRequest, "bad_data", invalid}
}

func notFound(format string, args ...any) error {
	return &refusal{fmt.Errorf(format, args...), http.StatusNotFound, "not_found", invalid}
}

func overLimit(format string, args ...any) error {
	return &refusal{fmt.Errorf(format, args...), http.StatusUnprocessableEntity, "execution", limited}
}

func isTemporary(err error) bool {
	_, ok := errors.AsType[*ruler.TemporaryError](err)
	return ok
}

// endsBacktest reports whether the error of an evaluation is not one that the real rule would have had at that time.
func endsBacktest(err error) bool {
	return isTemporary(err) || errors.Is(err, alert.ErrMemory) || errors.Is(err, panics.Err)
}

// classify returns any error as a refusal.
func classify(err error) *refusal {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r
	}
	switch {
	case errors.Is(err, context.Canceled):
		return &refusal{err, http.StatusServiceUnavailable, "canceled", canceled}
	case errors.Is(err, panics.Err):
		return &refusal{err, http.StatusInternalServerError, "internal", failed}
	case isTemporary(err):
		return &refusal{err, http.StatusServiceUnavailable, "unavailable", failed}
	case errors.Is(err, alert.ErrMemory):
		return &refusal{err, http.StatusUnprocessableEntity, "execution", limited}
	}
	return &refusal{err, http.StatusUnprocessableEntity, "execution", failed}
}
