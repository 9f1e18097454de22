package remote

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"time"
)

// Failover remembers which URL of a region responded last. It is safe for concurrent use.
type Failover struct {
	// HedgeInterval is how often another URL is tried while the earlier attempts are still running. If it is 0, the next
	// URL is only tried after a failure.
	HedgeInterval time.Duration

	first atomic.Uint32
}

// Skip makes the next request start with the following URL.
func (f *Failover) Skip() { f.first.Add(1) }

// Errors holds the error of each URL of a region. It does not unwrap, so that the timeout of a dial is not mistaken
// for that of the caller's context.
type Errors []error

// Error implements error.
func (e Errors) Error() string {
	texts := make([]string, len(e))
	for i, err := range e {
		texts[i] = err.Error()
	}
	return strings.Join(texts, "; ")
}

// Try calls attempt for one URL after another, starting with the one that succeeded last, and returns the first result.
// It returns Errors if all attempts fail, and the cause of ctx if that ends first. urls must not be empty.
//
// Without hedging, attempts run in the caller's goroutine. With hedging they run concurrently, and those that lose are
// cancelled and their results closed. The context of the winner lasts as long as ctx, which the caller must then cancel
// when it is done with the result.
func Try[T io.Closer](ctx context.Context, f *Failover, urls []string, attempt func(ctx context.Context, url string) (T, error)) (T, error) {
	type result struct {
		number int
		value  T
		err    error
	}
	var (
		results = make(chan result, len(urls))
		first   = int(f.first.Load())
		cancels []context.CancelFunc // by number, with hedging
		errs    Errors
		none    T

		started, running, winner = 0, 0, -1
	)
	run := func(ctx context.Context, number int) {
		value, err := attempt(ctx, urls[(first+number)%len(urls)])
		results <- result{number, value, err}
	}
	defer func() {
		for number, cancel := range cancels {
			if number != winner {
				cancel()
			}
		}
		if running == 0 {
			return
		}
		go func() { // These attempts were cancelled, so they end soon.
			for range running {
				if r := <-results; r.err == nil {
					_ = r.value.Close()
				}
			}
		}()
	}()
	hedge := time.Tick(f.HedgeInterval) // nil without hedging
	for len(errs) < len(urls) {
		if started < len(urls) {
			if hedge == nil {
				run(ctx, started)
			} else {
				ctx, cancel := context.WithCancel(ctx)
				cancels = append(cancels, cancel)
				go run(ctx, started)
			}
			started++
			running++
		}
		select {
		case r := <-results:
			if running--; r.err == nil {
				winner = r.number
				f.first.Store(uint32((first + winner) % len(urls)))
				return r.value, nil
			}
			errs = append(errs, r.err)
		case <-hedge:
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return none, context.Cause(ctx)
		}
	}
	return none, errs
}
