package admission

import (
	"net/http"
	"time"

	"github.com/barograph-db/barograph/storage/base/backoff"
)

// DelayRefusals wraps a handler of clients' writes. While requests are queued, a response with Retry-After is sent only when
// its request has taken as long as it could have waited in the queue.
//
// A request for which there is no memory is refused at once. If its sender heard that at once and ignored Retry-After, the node
// would spend most of its time on decoding the same requests again. Senders have a limited number of requests in flight, so
// the delay limits their rate. It begins when next has released the request's memory, and holds only a connection or a stream,
// which the server limits.
func (g *Gate) DelayRefusals(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		due := time.Now().Add(maxWait(r.Context()))
		next.ServeHTTP(w, r)

		// The server buffers a short response until its handler returns.
		if w.Header().Get("Retry-After") != "" && g.queued() {
			backoff.Sleep(r.Context(), time.Until(due))
		}
	})
}
