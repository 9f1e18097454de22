package querier

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/coverage"
)

// Kind says who caused an error, and what a client may do about it. The HTTP API has one table from kinds to statuses.
// The numbers are part of the protocol between nodes: never reuse one.
type Kind uint8

// The kinds of errors.
const (
	Internal    Kind = iota // the storage or this program failed
	BadData                 // the request is invalid, or exceeds a limit before it runs
	Execution               // the query can't be evaluated, or exceeded a limit while it ran
	Timeout                 // the query took too long
	Canceled                // the client has disconnected
	TooMany                 // the node is overloaded: retry later
	Unavailable             // too few nodes with the requested shards are available: retry later
)

var kindNames = [...]string{"internal", "bad_data", "execution", "timeout", "canceled", "too_many", "unavailable"}

// String returns the name that metrics use.
func (k Kind) String() string {
	if int(k) < len(kindNames) {
		return kindNames[k]
	}
	return fmt.Sprintf("Kind(%d)", uint8(k))
}

// Error is an error with its kind. Its text is that of Err.
type Error struct {
	Kind Kind
	Err  error
}

// Error returns the text of the error inside.
func (e *Error) Error() string { return e.Err.Error() }

// Unwrap returns the error inside.
func (e *Error) Unwrap() error { return e.Err }

// LimitError means that a query has exceeded a limit.
type LimitError struct {
	// ID is err-barograph-query-... and never changes.
	ID string
	// Text says what exceeds the limit.
	Text string
	// Key is the configuration key that sets the limit, below "barograph:"; Limit its value.
	Key   string
	Limit int64
}

// Error returns the text, with the configuration key of the limit.
func (e *LimitError) Error() string {
	return fmt.Sprintf("%s; the limit is %d, set by barograph.%s (%s)", e.Text, e.Limit, e.Key, e.ID)
}

// limited returns a LimitError, and counts it. Its key is query.<name>, and its ID err-barograph-query-<name>.
func (m *metrics) limited(kind Kind, l limitName, value int64, format string, args ...any) error {
	m.limits.WithLabelValues(string(l)).Inc()
	return limitError(kind, l, value, format, args...)
}

// limitError returns a LimitError without counting it.
func limitError(kind Kind, l limitName, value int64, format string, args ...any) error {
	return &Error{Kind: kind, Err: &LimitError{
		ID: l.id(), Key: l.key(), Limit: value, Text: fmt.Sprintf(format, args...),
	}}
}

// shortageError means that an attempt at a query has run out of shared memory. It is counted only if the query fails with it.
type shortageError struct {
	err   error
	need  int64 // bytes that the query would have held
	quota bool  // Its user has exceeded its share.
}

func (e *shortageError) Error() string { return e.err.Error() }

func (e *shortageError) Unwrap() error { return e.err }

func badData(format string, args ...any) error {
	return &Error{Kind: BadData, Err: fmt.Errorf(format, args...)}
}

// KindOf returns the kind of an error from a method of Engine or from a querier of Engine.Queryable.
func KindOf(err error) Kind {
	var (
		own      *Error
		canceled promql.ErrQueryCanceled
		timeout  promql.ErrQueryTimeout
		storage  promql.ErrStorage
		samples  promql.ErrTooManySamples
		missing  *fanout.MissingError
		remote   *leaf.Failure
	)
	switch {
	case errors.Is(err, panics.Err):
		return Internal
	case errors.As(err, &own):
		return own.Kind
	case errors.As(err, &missing):
		if errors.As(missing.Err, &remote) && Kind(remote.Kind) == TooMany {
			return TooMany // All nodes are available.
		}
		return Unavailable
	case errors.As(err, new(*coverage.Error)):
		return Unavailable
	case errors.As(err, &remote) && int(remote.Kind) < len(kindNames):
		return Kind(remote.Kind)
	case errors.As(err, &canceled), errors.Is(err, context.Canceled):
		return Canceled
	case errors.As(err, &timeout), errors.Is(err, context.DeadlineExceeded):
		return Timeout
	case errors.As(err, &samples):
		return Execution
	case errors.As(err, &storage):
		return Internal
	}
	return Internal
}

// Passes reports whether a retry may succeed: the error is not the query's fault, or the query was cancelled because
// memory ran short.
func Passes(err error) bool {
	switch KindOf(err) {
	case Internal:
		return !errors.Is(err, panics.Err)
	case Timeout, TooMany, Unavailable:
		return true
	case Execution: // Only the text of another node's error is known.
		return strings.Contains(err.Error(), limitMemory.id())
	}
	return false
}
