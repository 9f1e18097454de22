package intake

import (
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/limit"
)

// Intake serves the handlers of all protocols of a node.
type Intake struct {
	limits  *limit.Limiter
	metrics *metrics
	buffers [2]sync.Pool  // *[]byte, for bodies as sent and decompressed, which differ widely in size
	zstds   sync.Pool     // *zstd.Decoder
	gzips   sync.Pool     // *gzip.Reader
	active  atomic.Int64  // requests in progress
	turns   chan struct{} // has an element for each request that is about to be decoded
}

// New returns an Intake under the limits; reg takes its metrics and may be nil.
func New(limits *limit.Limiter, reg prometheus.Registerer) *Intake {
	in := &Intake{limits: limits, metrics: newMetrics(reg), turns: make(chan struct{}, turnsPerCore*runtime.GOMAXPROCS(0))}
	for which := range in.buffers {
		in.buffers[which].New = func() any { return new([]byte) }
	}
	return in
}

// Limits of the node.
func (in *Intake) Limits() *limit.Limiter { return in.limits }

// Request is one request being served, by one goroutine.
type Request struct {
	in       *Intake
	protocol *protocol
	w        http.ResponseWriter
	r        *http.Request
	hold     limit.Hold
	begin    time.Time
	status   int
	// Buffers lent for the body, to be given back at the end.
	lent   [2]*[]byte
	closer func()
	// streamed is set if the body is read in pieces, between which there is no deadline.
	streamed bool
	priority bool
}

// Begin starts to serve a request of a protocol, the name of which labels metrics.
func (in *Intake) Begin(protocol string, w http.ResponseWriter, r *http.Request) *Request {
	in.active.Add(1)
	return &Request{in: in, protocol: in.metrics.protocol(protocol), w: w, r: r, hold: in.limits.Hold(), begin: time.Now()}
}

// BeginPriority is Begin for a request that does not wait for clients' writes, and may use the memory that they leave free.
func (in *Intake) BeginPriority(protocol string, w http.ResponseWriter, r *http.Request) *Request {
	q := in.Begin(protocol, w, r)
	q.hold, q.priority = in.limits.PriorityHold(), true
	return q
}

// turnsPerCore limits the requests that are ready to be decoded at the same time.
const turnsPerCore = 4

// awaitTurn paces a crowd of requests. Go's scheduler has no priorities, so if a thousand of them arrived at once, gossip and
// Raft would wait until all were decoded, and other nodes would declare this one dead. A request that has a turn goes to the
// end of the run queue. The others reach this point meanwhile, and wait outside of it.
func (q *Request) awaitTurn() {
	if q.priority || q.in.active.Load() <= int64(cap(q.in.turns)) {
		return
	}
	q.in.turns <- struct{}{}
	runtime.Gosched()
	<-q.in.turns
}

// maxPooled is the largest buffer that is lent to any later request. Larger ones go to package buffers, so that only
// requests that need them are charged for them.
const maxPooled = 4 << 20

// End gives back what the request used: no body that it returned may be looked at afterwards.
func (q *Request) End() {
	q.closeDecoder()
	q.Free()
	q.hold.Release()
	q.in.active.Add(-1)
	q.protocol.observe(q.status, q.begin)
}

// Free gives back the body before the End, for requests that wait: it may not be looked at afterwards.
func (q *Request) Free() {
	for which := range q.lent {
		q.giveBack(which)
	}
}

// Take counts n more bytes as in flight, until the end.
func (q *Request) Take(n int64) error { return q.hold.Grow(n) }

// Fail answers with the status of err's reason.
func (q *Request) Fail(err error) {
	e := ingest.AsError(err)
	q.Refused(e)
	q.Text(e.Reason.Status(), e.Error())
}

// Refused counts a request refused as a whole, and sets the headers that go with the reason.
func (q *Request) Refused(e *ingest.Error) {
	q.in.metrics.refused[e.Reason].Inc()
	if e.RetryAfter > 0 {
		q.retryAfter(e.RetryAfter)
	}
	if e.Reason.Status() == http.StatusRequestEntityTooLarge || e.Reason == ingest.BodyIncomplete {
		q.w.Header().Set("Connection", "close") // There is more of the body than will be read.
	}
}

// Text answers with plain text.
func (q *Request) Text(status int, text string) {
	h := q.w.Header()
	h.Set("Content-Type", "text/plain; charset=utf-8")
	h.Set("X-Content-Type-Options", "nosniff")
	q.start(status)
	_, _ = io.WriteString(q.w, text+"\n") // The sender may be gone.
}

// JSON answers with v.
func (q *Request) JSON(status int, v any) {
	q.w.Header().Set("Content-Type", "application/json")
	q.start(status)
	_ = json.NewEncoder(q.w).Encode(v) // The sender may be gone.
}

// Respond answers with a body of any type.
func (q *Request) Respond(status int, contentType string, body []byte) {
	q.w.Header().Set("Content-Type", contentType)
	q.start(status)
	_, _ = q.w.Write(body) // The sender may be gone.
}

// NoContent answers that all is well.
func (q *Request) NoContent() { q.start(http.StatusNoContent) }

// Done answers with a status and no body: clients that read none use the connection again.
func (q *Request) Done(status int) {
	q.w.Header()["Content-Length"] = noBytes
	q.start(status)
}

var noBytes = []string{"0"} // never written to

func (q *Request) start(status int) {
	if status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable {
		if q.w.Header().Get("Retry-After") == "" {
			q.retryAfter(0)
		}
	}
	if q.streamed { // The server reads the rest of the body before it answers.
		_ = http.NewResponseController(q.w).SetReadDeadline(time.Now().Add(q.in.limits.Options().BodyTime)) // Not every ResponseWriter has deadlines.
	}
	q.status = status
	q.w.WriteHeader(status)
}

// retryAfter asks for a retry after d, or after one to five seconds, so that senders refused
// together do not come back together.
func (q *Request) retryAfter(d time.Duration) {
	seconds := int((d + time.Second - 1) / time.Second)
	if seconds <= 0 {
		seconds = 1 + rand.IntN(5)
	}
	q.w.Header().Set("Retry-After", strconv.Itoa(seconds))
}

// bodyError makes a reading error one of ingest's.
func (q *Request) bodyError(err error, limitKey limit.Key) error {
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		q.in.limits.Refused(limitKey)
		return ingest.Errorf(ingest.BodyTooLarge, "the limit is %d bytes", tooLarge.Limit)
	}
	if _, ok := errors.AsType[*ingest.Error](err); ok {
		return err
	}
	return &ingest.Error{Reason: ingest.BodyIncomplete, Err: err}
}
