package push

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// Account counts the memory of a request. It is safe for concurrent use.
type Account interface {
	// Take takes n bytes for a purpose, or returns an error.
	Take(n int64, what string) error
	// Close releases everything.
	Close()
}

const (
	// exposedBytes is the memory for a series in a response without its labels, and textCopies that for a byte of its labels: in
	// a buffer that grows, and in the merged response.
	exposedBytes, textCopies = 250, 4
	// sendTimeout is how long a client may take to receive a response, which holds memory until then.
	sendTimeout = 2 * time.Minute
)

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
func take[T int | int64](ctx context.Context, n T) error {
	if a, ok := ctx.Value(accountKey{}).(Account); ok {
		if err := a.Take(int64(n), "pushed groups"); err != nil {
			return fmt.Errorf("%w: %w", errMemory, err)
		}
	}
	return nil
}

// takeExposed takes the memory for listing the series of an open group.
func takeExposed(ctx context.Context, members []*member) error {
	bytes := 0
	var last *family
	for _, m := range members {
		if bytes += exposedBytes + textCopies*len(m.pushed.Labels); m.family != last {
			bytes, last = bytes+textCopies*len(m.family.kind().help), m.family
		}
	}
	return take(ctx, bytes)
}

// accountedReader takes the memory for another node's part of a response while it is read.
type accountedReader struct {
	io.Reader
	ctx context.Context
}

func (r accountedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if refused := take(r.ctx, (1+textCopies)*n); refused != nil {
		return 0, refused
	}
	return n, err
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
