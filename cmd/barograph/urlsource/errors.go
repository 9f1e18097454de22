package urlsource

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/victoria"
)

var (
	// errTooLarge marks a response that exceeds a limit of this command.
	errTooLarge = errors.New("the response is too large")
	// errCut marks a response that has begun, but is incomplete or corrupt.
	errCut = errors.New("the response is incomplete")

	errUnframed = permanentError{errors.New("the response has neither a Content-Length nor chunked encoding, so a cut would go unnoticed; " +
		"connect to the source directly, or through a proxy that speaks HTTP/1.1")}
)

// permanentError is an error that a retry would meet too.
type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

// statusError is a response with a status other than 200.
type statusError struct {
	status     int
	text       string
	retryAfter time.Duration
}

func (e *statusError) Error() string {
	return fmt.Sprintf("%d %s: %s", e.status, http.StatusText(e.status), e.text)
}

// Servers report their limits with various statuses, so only the text tells.
var (
	limitText  = regexp.MustCompile(`(?i)exceed|limit|too (many|large|long|much)|(more|larger) than|not enough memory|ResourceExhausted`)
	seriesText = regexp.MustCompile(`(?i)(number of|too many|matching|max\w*)[ -](\w+ )?(time)?series`)
)

// remedy is what to do about a request that has failed.
type remedy int

const (
	giveUp remedy = iota
	retry
	// retryOrDivide is for a failure that may be chance, or a timeout.
	retryOrDivide
	divideTime
	divideSeries
)

func remedyFor(err error) remedy {
	refusal, refused := errors.AsType[*statusError](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case refused:
		return refusal.remedy()
	case untrusted, errors.As(err, new(permanentError)):
		return giveUp
	case errors.Is(err, errTooLarge):
		return divideTime
	case errors.Is(err, errCut):
		return retryOrDivide
	}
	return retry
}

func (e *statusError) remedy() remedy {
	exceeds := e.status == http.StatusRequestEntityTooLarge || limitText.MatchString(e.text)
	switch {
	case victoria.IsDenial(e):
		return giveUp
	case e.status == http.StatusUnauthorized, e.status == http.StatusForbidden, e.status == http.StatusNotFound:
		return giveUp
	case e.status == http.StatusTooManyRequests:
		return retry
	case e.status == http.StatusRequestTimeout, e.status == http.StatusBadGateway, e.status == http.StatusGatewayTimeout:
		return retryOrDivide
	case e.status == http.StatusServiceUnavailable && exceeds: // The limit may be that of concurrent requests.
		return retryOrDivide
	case exceeds && seriesText.MatchString(e.text):
		return divideSeries
	case exceeds:
		return divideTime
	case e.status >= http.StatusInternalServerError:
		return retry
	}
	return giveUp
}
