package admission

import (
	"context"
	"net/http"
	"time"
)

// senderTimeout is the shortest default timeout of common senders, that of the OpenTelemetry Collector.
const senderTimeout = 5 * time.Second

// arrivalKey is the context's key for the time at which a request arrived.
type arrivalKey struct{}

// WithArrival wraps a handler whose requests are written as one batch. The time that it takes to read and decode a request, which
// is seconds on an overloaded node, then shortens its wait. It does not suit imports, whose batches each need a wait of their own.
func WithArrival(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := context.WithValue(r.Context(), arrivalKey{}, time.Now())
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// maxWait returns how long a request may wait from now on: three fifths of the time until its sender gives up. The rest is
// for the write, if the request is admitted at the last moment, and for the network.
func maxWait(ctx context.Context) time.Duration {
	left := senderTimeout

	// A sender that is still there after senderTimeout has a longer timeout. It gets the full wait, or slow uploads would starve.
	if arrival, ok := ctx.Value(arrivalKey{}).(time.Time); ok && time.Since(arrival) < senderTimeout {
		left -= time.Since(arrival)
	}

	if deadline, ok := ctx.Deadline(); ok {
		left = min(left, max(time.Until(deadline), 0))
	}
	return left * 3 / 5
}
