package httpretry

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

var errResponse = errors.New("the server's reason")

func refusal(status int, retryAfter string) error {
	return fmt.Errorf("wrapped: %w", WithStatus(errResponse, status, http.Header{"Retry-After": {retryAfter}}))
}

func TestTemporary(t *testing.T) {
	for _, status := range []int{408, 429, 500, 502, 503, 504, 507} {
		require.True(t, Temporary(refusal(status, "")), status)
		require.False(t, Temporary(Permanent(refusal(status, ""))), status)
	}
	for _, status := range []int{302, 400, 401, 403, 404, 409, 413, 422, 501} {
		require.False(t, Temporary(refusal(status, "")), status)
		require.Equal(t, status, Status(refusal(status, "")))
	}

	require.True(t, Temporary(io.ErrUnexpectedEOF))
	require.Zero(t, Status(io.ErrUnexpectedEOF))
	require.False(t, Temporary(&tls.CertificateVerificationError{}))
	require.False(t, Temporary(nil))
}

func TestBudget(t *testing.T) {
	const second = time.Second
	delays := backoff.Policy{Initial: second, Max: time.Minute}
	afterSecondFailure := func(failures int, _ error) bool { return failures == 2 }
	startOfBubble := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

	for name, c := range map[string]struct {
		budget     Budget
		status     int
		retryAfter string
		attempts   int
		takes      time.Duration
	}{
		"zero":                {Budget{}, 503, "", 1, 0},
		"once":                {Once(), 503, "5", 1, 0},
		"attempts":            {Budget{Attempts: 3}, 503, "", 3, 3 * second},
		"timeout":             {Budget{Timeout: 5 * second}, 503, "", 4, 5 * second},
		"permanent":           {Budget{Attempts: 3}, 400, "5", 1, 0},
		"given up":            {Budget{Attempts: 9, GivesUp: afterSecondFailure}, 503, "", 2, second},
		"delay in seconds":    {Budget{Attempts: 2}, 429, "7", 2, 7 * second},
		"delay as a date":     {Budget{Attempts: 2}, 429, startOfBubble.Add(9 * second).Format(http.TimeFormat), 2, 9 * second},
		"excessive delay":     {Budget{Attempts: 2}, 429, "86400", 2, maxRetryAfter},
		"invalid delay":       {Budget{Attempts: 2}, 429, "-5", 2, second},
		"delay beyond budget": {Budget{Timeout: 5 * second}, 429, "30", 2, 5 * second},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				attempts, announced, start := 0, time.Duration(0), time.Now()
				c.budget.Delays = delays
				c.budget.Retrying = func(_ int, delay time.Duration, _ error) { announced += delay }

				err := c.budget.Do(t.Context(), func() error {
					attempts++
					return refusal(c.status, c.retryAfter)
				})
				require.ErrorIs(t, err, errResponse)
				require.Equal(t, c.budget.Timeout > 0, errors.Is(err, ErrGivenUp))
				require.Equal(t, c.attempts, attempts)
				require.Equal(t, c.takes, time.Since(start))
				require.Equal(t, c.takes, announced)
			})
		})
	}
}
