package backoff

import (
	"context"
	"time"
)

// Retry calls attempt until it succeeds, next gives up, or ctx ends.
//
// After each failure, next receives the number of failures so far and the last error. It returns the delay before another attempt,
// or the error with which Retry gives up. If ctx has ended during an attempt, Retry returns the error of that attempt without asking
// next. If it ends during a delay, Retry returns its cause.
func Retry(ctx context.Context, attempt func() error, next func(failures int, err error) (time.Duration, error)) error {
	for failures := 1; ; failures++ {
		err := attempt()
		if err == nil || ctx.Err() != nil {
			return err
		}

		delay, err := next(failures, err)
		if err != nil {
			return err
		}
		if !Sleep(ctx, delay) {
			return context.Cause(ctx)
		}
	}
}
