package urlsource

import (
	"errors"
	"net/http"
	"regexp"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/victoria"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/coverage"
)

var (
	// errTooLarge marks a response that exceeds a limit of this command.
	errTooLarge = errors.New("the response is too large")
	// errCut marks a response that has begun, but is incomplete or corrupt.
	errCut = errors.New("the response is incomplete")

	errUnframed = httpretry.Permanent(errors.New("the response has neither a Content-Length nor chunked encoding, so a cut would go unnoticed; " +
		"connect to the source directly, or through a proxy that speaks HTTP/1.1"))
)

// unavailableError is a response with status 503, with which a Barograph may say that it lacks samples. The message has only the end
// of a long text.
type unavailableError struct {
	error
	lacks coverage.Coverage
	// offersPartial is set if the request may succeed with partial_response.
	offersPartial bool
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
	switch {
	case httpretry.Status(err) != 0:
		return remedyForRefusal(err)
	case !httpretry.Temporary(err):
		return giveUp
	case errors.Is(err, errTooLarge):
		return divideTime
	case errors.Is(err, errCut):
		return retryOrDivide
	}
	return retry
}

func remedyForRefusal(err error) remedy {
	class := httpretry.Classify(err)
	exceeds := class == httpretry.TooLarge || limitText.MatchString(err.Error())
	switch {
	case victoria.IsDenial(err), class == httpretry.Denied, httpretry.Status(err) == http.StatusNotFound:
		return giveUp
	case class == httpretry.Throttled:
		return retry
	case class == httpretry.TimedOut, class == httpretry.Unreachable:
		return retryOrDivide
	case class == httpretry.Unavailable && exceeds: // The limit may be that of concurrent requests.
		return retryOrDivide
	case exceeds && seriesText.MatchString(err.Error()):
		return divideSeries
	case exceeds:
		return divideTime
	case httpretry.Temporary(err):
		return retry
	}
	return giveUp
}
