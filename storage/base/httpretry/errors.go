package httpretry

import (
	"crypto/tls"
	"errors"
	"net/http"
	"strconv"
	"time"
)

// maxRetryAfter limits the delay that a server may ask for.
const maxRetryAfter = time.Minute

// Class is a kind of failure.
type Class int

const (
	// Refused requests would fail in the same way again, for a reason that has no class of its own.
	Refused Class = iota
	// Denied means that the server does not accept the credentials, or not for this request.
	Denied
	// TooLarge means that the request or its response exceeds a limit on its size.
	TooLarge
	// Unreachable means that the connection has failed, here or behind a proxy.
	Unreachable
	// TimedOut means that the server or a proxy has stopped waiting.
	TimedOut
	// Throttled means that the client has exceeded a rate limit.
	Throttled
	// Unavailable means that the server cannot serve the request at the moment.
	Unavailable
	// Failed is any other error of the server.
	Failed
)

// ClassOf returns the class of a status that is not a success.
func ClassOf(status int) Class {
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden:
		return Denied
	case http.StatusRequestEntityTooLarge:
		return TooLarge
	case http.StatusBadGateway:
		return Unreachable
	case http.StatusRequestTimeout, http.StatusGatewayTimeout:
		return TimedOut
	case http.StatusTooManyRequests:
		return Throttled
	case http.StatusServiceUnavailable:
		return Unavailable
	case http.StatusNotImplemented:
		return Refused
	}
	if status >= http.StatusInternalServerError {
		return Failed
	}
	return Refused
}

// Classify returns the class of an error. That of nil is Refused.
func Classify(err error) Class {
	_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case err == nil, isUntrusted, errors.As(err, new(permanentError)):
		return Refused
	case Status(err) != 0:
		return ClassOf(Status(err))
	}
	return Unreachable
}

// Temporary reports whether a request that has failed with err may succeed when it is repeated.
func Temporary(err error) bool {
	class := Classify(err)
	return class != Refused && class != Denied && class != TooLarge
}

// statusError is a response that refuses a request.
type statusError struct {
	error
	status     int
	retryAfter time.Duration
}

func (e statusError) Unwrap() error { return e.error }

// WithStatus marks an error with the response that has caused it. The header may be nil.
func WithStatus(err error, status int, header http.Header) error {
	return statusError{error: err, status: status, retryAfter: min(ParseRetryAfter(header.Get("Retry-After"), time.Now()), maxRetryAfter)}
}

// Status returns the status of the response that has caused an error, or 0 if there was none.
func Status(err error) int {
	refusal, _ := errors.AsType[statusError](err)
	return refusal.status
}

// ParseRetryAfter returns the delay that a Retry-After header asks for, in seconds or as a date, and 0 if it is invalid.
func ParseRetryAfter(text string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseUint(text, 10, 32); err == nil || errors.Is(err, strconv.ErrRange) {
		return time.Duration(seconds) * time.Second
	}
	if date, err := http.ParseTime(text); err == nil {
		return max(date.Sub(now), 0)
	}
	return 0
}

type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

// Permanent marks an error that a retry would meet too, whatever its status.
func Permanent(err error) error { return permanentError{err} }
