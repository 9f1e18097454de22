package backoff

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestRetry(t *testing.T) {
	const maxAttempts, never = 4, 100
	policy := Policy{Initial: time.Second, Max: time.Minute}
	next := func(failures int, err error) (time.Duration, error) {
		if failures == maxAttempts {
			return 0, fmt.Errorf("given up: %w", err)
		}
		return policy.Delay(failures), nil
	}

	for name, c := range map[string]struct {
		succeedsAt           int
		attemptTime, timeout time.Duration

		attempts int
		elapsed  time.Duration
		err      string
	}{
		"succeeds at once":    {succeedsAt: 1, timeout: time.Hour, attempts: 1},
		"succeeds later":      {succeedsAt: 3, timeout: time.Hour, attempts: 3, elapsed: 3 * time.Second},
		"gives up":            {succeedsAt: never, timeout: time.Hour, attempts: 4, elapsed: 7 * time.Second, err: "given up: down"},
		"ends during a delay": {succeedsAt: never, timeout: 2 * time.Second, attempts: 2, elapsed: 2 * time.Second, err: "stopped"},
		"ends during an attempt": {
			succeedsAt: never, attemptTime: time.Minute, timeout: time.Second, attempts: 1, elapsed: time.Second, err: "down",
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeoutCause(t.Context(), c.timeout, errors.New("stopped"))
				defer cancel()
				start, attempts := time.Now(), 0

				err := Retry(ctx, func() error {
					attempts++
					Sleep(ctx, c.attemptTime)
					if attempts == c.succeedsAt {
						return nil
					}
					return errors.New("down")
				}, next)

				if c.err == "" {
					require.NoError(t, err)
				} else {
					require.EqualError(t, err, c.err)
				}
				require.Equal(t, c.attempts, attempts)
				require.Equal(t, c.elapsed, time.Since(start))
			})
		})
	}
}
