package backoff

import (
	"context"
	"math/rand/v2"
	"time"
)

// Sleep waits for d, or until ctx ends. It reports whether ctx is still live.
func Sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Policy describes delays that double with each consecutive failure.
type Policy struct {
	// Initial is the delay after the first failure.
	Initial time.Duration
	// Max is the longest delay.
	Max time.Duration
	// Jitter is the largest fraction, from 0 to 1, by which a delay is shortened at random, so that many clients do not
	// retry at the same time.
	Jitter float64
}

// Delay returns how long to wait after the given number of consecutive failures. A number below 1 counts as 1.
func (p Policy) Delay(failures int) time.Duration {
	return p.DelayWith(failures, rand.Float64())
}

// DelayWith is like Delay, but takes the random number: 0 applies none of the jitter, and 1 all of it.
func (p Policy) DelayWith(failures int, random float64) time.Duration {
	d := p.Max
	if doublings := max(failures, 1) - 1; p.Initial <= p.Max>>doublings { // Shifting Max cannot overflow.
		d = p.Initial << doublings
	}
	return d - time.Duration(random*p.Jitter*float64(d))
}
