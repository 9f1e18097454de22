package push

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/barograph-db/barograph/ingest/push/internal/expose"
)

// Account counts the memory of a request. It is safe for concurrent use.
type Account interface {
	// Take takes n bytes for a purpose, or returns an error.
	Take(n int64, what string) error
	// Close releases everything.
	Close()
}

// sendTimeout is how long a client may take to receive a response, which holds memory until then.
const sendTimeout = 2 * time.Minute

var errMemory = errors.New("not enough memory for the pushed groups")

type accountKey struct{}

// accounted returns a context with a new account, which release closes.
func (g *Gateway) accounted(ctx context.Context) (_ context.Context, release func()) {
	if g.opts.Account == nil {
		return ctx, func() {}
	}
	a := g.opts.Account(ctx)
	return context.WithValue(ctx, accountKey{}, a), a.Close
}

// take takes memory from the account of a context, if it has one.
func take(ctx context.Context, n int64) error {
	if a, ok := ctx.Value(accountKey{}).(Account); ok {
		if err := a.Take(n, "pushed groups"); err != nil {
			return fmt.Errorf("%w: %w", errMemory, err)
		}
	}
	return nil
}

// taker returns take for a context.
func taker(ctx context.Context) expose.Take {
	return func(n int64) error { return take(ctx, n) }
}

// statusOf returns the status for an error of listing groups.
func (g *Gateway) statusOf(err error) int {
	switch {
	case !errors.Is(err, errMemory):
		return http.StatusServiceUnavailable
	case g.opts.Temporary == nil || g.opts.Temporary(err):
		return http.StatusTooManyRequests
	}
	return http.StatusUnprocessableEntity
}

// hurry limits the time for sending a response.
func hurry(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(sendTimeout)) // Not all writers support deadlines.
}
