package httpretry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/storage/base/backoff"
)

// ErrGivenUp is wrapped by the error of a request that has failed for the whole Budget.Timeout.
var ErrGivenUp = errors.New("giving up")

// Budget limits the retries of one request. Without Attempts and Timeout, it allows none.
type Budget struct {
	// Attempts is how often the request is sent at most. With a Timeout, 0 means no limit.
	Attempts int
	// Timeout is how long the request is retried after its first failure. With Attempts, 0 means no limit.
	Timeout time.Duration
	// Delays are the pauses between attempts. A longer Retry-After takes their place.
	Delays backoff.Policy
	// GivesUp may end the retries after a temporary failure. It is optional.
	GivesUp func(failures int, err error) bool
	// Retrying is called before each pause. It is optional.
	Retrying func(failures int, delay time.Duration, err error)
}

// Once is the budget of a request that is not retried.
func Once() Budget { return Budget{Attempts: 1} }

// Do calls attempt until it succeeds, fails for a reason that is not temporary, or has used up the budget. The request must be safe
// to repeat.
func (b Budget) Do(ctx context.Context, attempt func() error) error {
	var deadline time.Time
	return backoff.Retry(ctx, attempt, func(failures int, err error) (time.Duration, error) {
		isLast := failures == b.Attempts || b.Attempts == 0 && b.Timeout == 0
		if !Temporary(err) || b.GivesUp != nil && b.GivesUp(failures, err) || isLast {
			return 0, err
		}

		refusal, _ := errors.AsType[statusError](err)
		delay := max(b.Delays.Delay(failures), refusal.retryAfter)
		if b.Timeout > 0 {
			if failures == 1 {
				deadline = time.Now().Add(b.Timeout)
			}
			left := time.Until(deadline)
			if left <= 0 {
				return 0, fmt.Errorf("%w after %d attempts: %w", ErrGivenUp, failures, err)
			}
			delay = min(delay, left)
		}

		if b.Retrying != nil {
			b.Retrying(failures, delay, err)
		}
		return delay, nil
	})
}
