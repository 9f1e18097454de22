package limit

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/ingest"
)

// Limiter has the limits of a node and their current use.
type Limiter struct {
	options  atomic.Pointer[Options]
	clock    atomic.Pointer[Clock]
	inFlight atomic.Int64
	clients  atomic.Int64 // the part of inFlight that may not use the reserve
	metrics  *metrics
	rates    rates

	bucket struct {
		sync.Mutex
		tokens float64
		filled time.Time
		// The start and the end of a period in which there were too few tokens, at least once every shortFor.
		shortSince, shortLast time.Time
	}
}

// New returns a Limiter; reg takes its metrics and may be nil.
func New(opts Options, reg prometheus.Registerer) (*Limiter, error) {
	l := &Limiter{}
	if err := l.Set(opts); err != nil {
		return nil, err
	}
	l.bucket.tokens, l.bucket.filled = float64(l.Options().NewSeriesBurst), time.Now()
	l.rates.buckets = map[string]*sampleBucket{}
	l.metrics = newMetrics(reg, l)
	return l, nil
}

// Set replaces the limits. Requests in progress may still use the old ones.
func (l *Limiter) Set(opts Options) error {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return fmt.Errorf("limits: %w", err)
	}
	l.options.Store(&opts)
	return nil
}

// Options returns the current limits, which are read-only.
func (l *Limiter) Options() *Options { return l.options.Load() }

// Refused counts a rejection by a handler because of a limit.
func (l *Limiter) Refused(key Key) { l.metrics.refused[key].Inc() }

// Clock provides the time known to the node.
type Clock interface {
	// Now may be wrong for a moment after the node's clock was set.
	Now() time.Time
	// Times asks other nodes. The time is between the two results, which are equal if it is certain.
	Times(ctx context.Context) (earliest, latest time.Time)
}

// SetClock sets the clock for checking timestamps.
func (l *Limiter) SetClock(c Clock) { l.clock.Store(&c) }

// Now returns the time for checking timestamps.
func (l *Limiter) Now() time.Time {
	if c := l.clock.Load(); c != nil {
		return (*c).Now()
	}
	return time.Now()
}

// Times implements ingest.Guard.
func (l *Limiter) Times(ctx context.Context) (earliest, latest time.Time) {
	if c := l.clock.Load(); c != nil {
		return (*c).Times(ctx)
	}
	return time.Time{}, time.Time{}
}

// LabelLimits implements ingest.Guard.
func (l *Limiter) LabelLimits() ingest.LabelLimits {
	o := l.Options()
	return ingest.LabelLimits{Labels: o.LabelsPerSeries, NameBytes: o.LabelNameBytes, ValueBytes: o.LabelValueBytes, BatchBytes: o.DecodedBytes}
}

// HistogramBuckets returns the maximum number of buckets of a new histogram.
func (l *Limiter) HistogramBuckets() int { return l.Options().HistogramBuckets }

// Reserve implements ingest.Guard. The Writer uses less memory if this fails, so a failure is not counted as a refusal.
func (l *Limiter) Reserve(bytes int64) (release func(), err error) {
	if err := l.take(bytes); err != nil {
		return nil, err
	}
	return func() { l.inFlight.Add(-bytes) }, nil
}

// take adds n bytes to the memory of writes in progress, unless that exceeds the limit.
func (l *Limiter) take(n int64) error {
	limit := l.Options().InFlightBytes
	if total := l.inFlight.Add(n); !atMost(total, limit) {
		l.inFlight.Add(-n)
		return ingest.Errorf(ingest.InFlightFull, "the limit is %d bytes", limit)
	}
	return nil
}

// NewSeries implements ingest.Guard.
func (l *Limiter) NewSeries(active, n int) (admitted int, why ingest.Reason) {
	o := l.Options()
	admitted = n
	if o.ActiveSeries >= 0 && active+n > o.ActiveSeries {
		admitted, why = max(o.ActiveSeries-active, 0), ingest.TooManySeries
		l.metrics.refused[ActiveSeries].Add(float64(n - admitted))
	}
	if o.NewSeriesPerSecond >= 0 {
		if got, long := l.draw(o, admitted, time.Now()); got < admitted {
			l.metrics.refused[NewSeries].Add(float64(admitted - got))
			admitted, why = got, ingest.TooManyNewSeries
			if long {
				why = ingest.TooManyNewSeriesForLong
			}
		}
	}
	return admitted, why
}

// shortFor is how long new series are rejected with 429. If the limit is exceeded for longer, it is not a burst, and senders
// that keep retrying would send nothing else.
const shortFor = time.Minute

// draw takes up to n tokens. If there are fewer, long reports whether there have been too few for more than shortFor.
func (l *Limiter) draw(o *Options, n int, now time.Time) (got int, long bool) {
	b := &l.bucket
	b.Lock()
	defer b.Unlock()
	if d := now.Sub(b.filled); d > 0 {
		b.tokens = min(b.tokens+d.Seconds()*float64(o.NewSeriesPerSecond), float64(max(o.NewSeriesBurst, o.NewSeriesPerSecond)))
		b.filled = now
	}
	got = min(n, int(b.tokens))
	b.tokens -= float64(got)
	if got == n {
		return got, false
	}
	if now.Sub(b.shortLast) > shortFor {
		b.shortSince = now
	}
	b.shortLast = now
	return got, now.Sub(b.shortSince) > shortFor
}

// Hold accounts for the memory of one request. It is not safe for concurrent use.
type Hold struct {
	l        *Limiter
	n        int64
	priority bool
}

// Hold returns a Hold without memory for a client's request. It can grow only while the other requests of clients leave a
// quarter of the limit free. Otherwise they could take the memory of the forwarded writes that they are waiting for.
func (l *Limiter) Hold() Hold { return Hold{l: l} }

// PriorityHold returns a Hold that may use all of the memory.
func (l *Limiter) PriorityHold() Hold { return Hold{l: l, priority: true} }

// MemoryScarce reports whether the requests of clients use over half of the memory for writes in progress.
func (l *Limiter) MemoryScarce() bool { return !atMost(2*l.clients.Load(), l.Options().InFlightBytes) }

// Grow adds n bytes, or returns an error: either the sender should retry, or the request is too large to ever fit.
func (h *Hold) Grow(n int64) error {
	limit := h.l.Options().RequestBytes
	if !atMost(h.n+n, limit) {
		h.l.Refused(InFlight)
		return ingest.Errorf(ingest.DecodedTooLarge, "it needs more memory than in_flight_bytes allows one request, which is %d", limit)
	}
	if limit = h.l.Options().InFlightBytes; !h.priority && limit >= 0 && h.l.clients.Load()-h.n >= limit-limit/4 {
		h.l.Refused(InFlight)
		return ingest.Errorf(ingest.InFlightFull, "the limit is %d bytes, of which a quarter is reserved for the cluster's own writes", limit)
	}
	if err := h.l.take(n); err != nil {
		h.l.Refused(InFlight)
		return err
	}
	h.count(n)
	return nil
}

// Shrink releases n bytes.
func (h *Hold) Shrink(n int64) {
	h.l.inFlight.Add(-n)
	h.count(-n)
}

func (h *Hold) count(n int64) {
	if h.n += n; !h.priority {
		h.l.clients.Add(n)
	}
}

// Release releases all bytes. The Hold may be reused.
func (h *Hold) Release() { h.Shrink(h.n) }
