package dedup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/scope"
)

const (
	// keepLonger is how much longer than Failover a request is buffered, in case elections or writes fail for a while.
	keepLonger = 5 * time.Minute
	// serving is the timeout for serving a buffered request again.
	serving = 30 * time.Second
	// atOnce is how many are served again concurrently, since each waits for disks.
	atOnce = 8
	// keptOverhead is the memory of a buffered request besides its body.
	keptOverhead = 1 << 10
	// maxPooled is the size of the largest buffer that is reused.
	maxPooled = 4 << 20
)

// passage is a value in a request's context for the communication between Keep and the Elector, past the ingest.Writer.
type passage struct {
	left []leftOut // samples that were not stored, for a new request

	// For a buffered request: which samples to write, and when it arrived.
	again []leftOut
	came  int64
}

// leftOut describes the samples of a standby in a request: its sender and their newest timestamp.
type leftOut struct {
	sender
	newest int64
}

type passageKey struct{}

func passageOf(ctx context.Context) *passage {
	p, _ := ctx.Value(passageKey{}).(*passage)
	return p
}

// Replayed reports whether a context is that of a buffered request that is served again.
func Replayed(ctx context.Context) bool {
	p := passageOf(ctx)
	return p != nil && p.again != nil
}

// Keep returns a handler that serves requests with next, and buffers those with samples of standbys for as long as they may
// be needed. Run then serves them again with next, as the user who sent them.
func (e *Elections) Keep(next http.Handler) http.Handler {
	e.again = next
	buffers := sync.Pool{New: func() any { return new([]byte) }}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		buf := buffers.Get().(*[]byte)
		p, body := &passage{}, &copied{ReadCloser: r.Body, read: (*buf)[:0]}
		passing := r.WithContext(context.WithValue(r.Context(), passageKey{}, p))
		passing.Body = body
		next.ServeHTTP(w, passing)
		if len(p.left) > 0 && body.whole {
			e.kept.add(&kept{
				came: e.opts.Clock.Now().UnixMilli(), user: nameOf(scope.UserOf(r.Context())), left: p.left, body: bytes.Clone(body.read),
				query: r.URL.RawQuery, header: http.Header{"Content-Type": r.Header["Content-Type"], "Content-Encoding": r.Header["Content-Encoding"]},
			}, e.settings.Load().KeepBytes, e.metrics)
		}
		if *buf = body.read; cap(*buf) <= maxPooled {
			buffers.Put(buf)
		}
	})
}

// copied is a body that keeps a copy of what was read.
type copied struct {
	io.ReadCloser
	read  []byte
	whole bool // it was read to the end
}

func (c *copied) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	c.read = append(c.read, p[:n]...)
	c.whole = c.whole || errors.Is(err, io.EOF)
	return n, err
}

// kept is a buffered request.
type kept struct {
	came   int64  // arrival, in milliseconds
	user   string // see nameOf
	query  string
	header http.Header
	body   []byte
	left   []leftOut // used only by review once the request is buffered
}

// nameOf returns the name under which a Directory has a user, with or without a scope. It is empty for nil.
func nameOf(u *scope.User) string {
	if u == nil {
		return ""
	}
	return cmp.Or(u.Owner(), u.Name)
}

func (k *kept) size() int64 { return int64(len(k.query)+len(k.body)) + keptOverhead }

// keeper has the buffered requests.
type keeper struct {
	mu struct {
		sync.Mutex
		queues map[string]*queue // by user; none is empty
		bytes  int64
	}
}

// queue has the buffered requests of one user.
type queue struct {
	list  []*kept // sorted by arrival
	bytes int64
}

// add adds a request. Beyond the limit of most bytes, the user who has the most loses its oldest requests.
func (r *keeper) add(k *kept, most int64, m *metrics) {
	r.mu.Lock()
	defer r.mu.Unlock()
	q := r.mu.queues[k.user]
	if q == nil {
		if r.mu.queues == nil {
			r.mu.queues = map[string]*queue{}
		}
		q = &queue{}
		r.mu.queues[k.user] = q
	}
	q.list = append(q.list, k)
	q.bytes += k.size()
	r.mu.bytes += k.size()
	for r.mu.bytes > most {
		q := r.largestLocked()
		oldest := q.list[0]
		q.list[0] = nil
		q.list = q.list[1:]
		r.releaseLocked(q, oldest)
		m.givenUp.Inc()
	}
}

func (r *keeper) largestLocked() (largest *queue) {
	for _, q := range r.mu.queues {
		if largest == nil || q.bytes > largest.bytes {
			largest = q
		}
	}
	return largest
}

// releaseLocked accounts for a request that is removed from its queue.
func (r *keeper) releaseLocked(q *queue, k *kept) {
	r.mu.bytes -= k.size()
	if q.bytes -= k.size(); q.bytes == 0 {
		delete(r.mu.queues, k.user)
	}
}

// all returns the requests in the order of their arrival.
func (r *keeper) all() (list []*kept) {
	r.mu.Lock()
	for _, q := range r.mu.queues {
		list = append(list, q.list...)
	}
	r.mu.Unlock()
	slices.SortStableFunc(list, func(a, b *kept) int { return cmp.Compare(a.came, b.came) })
	return list
}

// tidy drops requests that are not needed any more.
func (r *keeper) tidy() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, q := range r.mu.queues {
		q.list = slices.DeleteFunc(q.list, func(k *kept) bool {
			if len(k.left) == 0 {
				r.releaseLocked(q, k)
			}
			return len(k.left) == 0
		})
	}
}

func (r *keeper) size() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.bytes
}

// review decides about all buffered requests. Failed writes are retried the next time.
func (e *Elections) review(ctx context.Context) {
	waiting := map[sender]int64{} // last arrival of samples for pairs without a valid term
	var writing sync.WaitGroup
	var unable atomic.Bool
	places := make(chan struct{}, atOnce)
	for _, k := range e.kept.all() {
		var due []leftOut
		k.left = slices.DeleteFunc(k.left, func(l leftOut) bool {
			f, over := e.fate(l, k.came)
			switch {
			case f == write:
				due = append(due, l)
			case f == giveUp:
				e.metrics.givenUp.Inc()
			case f == hold && over:
				waiting[l.sender] = max(waiting[l.sender], k.came)
			}
			return f != hold
		})
		if len(due) == 0 {
			continue
		}
		places <- struct{}{}
		writing.Go(func() {
			defer func() { <-places }()
			if unable.Load() || !e.serveAgain(ctx, k, due) {
				unable.Store(true)
				k.left = append(k.left, due...)
			}
		})
	}
	writing.Wait()
	e.kept.tidy()
	for s, heard := range waiting {
		if !e.stand(ctx, s, heard) {
			return // Most likely there is no quorum.
		}
	}
}

// fate returns what to do with a part of a buffered request, and whether the term of its pair is over.
func (e *Elections) fate(l leftOut, came int64) (f fate, over bool) {
	set, now := e.settings.Load(), e.opts.Clock.Now().UnixMilli()
	e.mu.Lock()
	defer e.mu.Unlock()
	v, t := e.viewLocked(l.pair)
	return t.fate(l, v, came, now, (set.Failover + keepLonger).Milliseconds()), t.over(v.heard, now, set.Failover.Milliseconds())
}

// stand proposes a replica that was heard more recently than the elected one. Waiting for the next request instead could
// re-elect the old replica, which lacks the buffered samples. It returns false if the proposal failed.
func (e *Elections) stand(ctx context.Context, s sender, heard int64) bool {
	set, now := e.settings.Load(), e.opts.Clock.Now().UnixMilli()
	e.mu.Lock()
	v, t := e.viewLocked(s.pair)
	if v.busy != nil || !e.mayStandLocked(s, v, t) || heard <= max(t.heard, v.heard) || !t.over(v.heard, now, set.Failover.Milliseconds()) {
		e.mu.Unlock()
		return true
	}
	elect := e.standLocked(s, v, t, heard)
	e.mu.Unlock()
	return elect(ctx)
}

// serveAgain writes the samples of some replicas in a request, and reports whether the request is done.
func (e *Elections) serveAgain(ctx context.Context, k *kept, due []leftOut) bool {
	user, ok := e.userOf(k)
	if !ok {
		e.metrics.givenUp.Inc()
		return true
	}
	ctx = scope.WithUser(ctx, user)
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, passageKey{}, &passage{again: due, came: k.came}), serving)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "/", bytes.NewReader(k.body))
	if err != nil {
		panic(err) // The request was valid before.
	}
	r.URL.RawQuery, r.Header = k.query, k.header
	w := &discardedResponse{header: http.Header{}}
	e.again.ServeHTTP(w, r)
	if w.status >= http.StatusInternalServerError { // After any other status everything that will ever be accepted is stored.
		return false
	}
	e.metrics.again.Inc()
	return true
}

// userOf returns the sender of a buffered request as it is configured now. ok is false if it has been removed.
func (e *Elections) userOf(k *kept) (u *scope.User, ok bool) {
	if k.user == "" || e.opts.Users == nil {
		return nil, k.user == ""
	}
	if u, ok = e.opts.Users().ByOwner(k.user); !ok {
		return nil, false
	}
	again := *u
	again.Limits.SamplesPerSecond = 0 // The samples were counted when they arrived.
	return &again, true
}

// judgeAgain returns the verdict for samples of a buffered request, of which only some replicas are wanted.
func (e *Elections) judgeAgain(s sender, wanted []leftOut) ingest.Verdict {
	e.mu.Lock()
	defer e.mu.Unlock()
	v, t := e.viewLocked(s.pair)
	settled := v.absenceSettled(e.opts.Clock.Now().UnixMilli())
	for _, l := range wanted {
		if after, ok := t.wants(l, settled); ok && l.sender == s {
			return ingest.Verdict{Known: true, After: after}
		}
	}
	return ingest.Verdict{Known: true, After: ingest.NoSamples}
}

// discardedResponse is an http.ResponseWriter that discards the body.
type discardedResponse struct {
	header http.Header
	status int
}

func (a *discardedResponse) Header() http.Header         { return a.header }
func (a *discardedResponse) WriteHeader(status int)      { a.status = status }
func (a *discardedResponse) Write(b []byte) (int, error) { return len(b), nil }
