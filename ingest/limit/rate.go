package limit

import (
	"cmp"
	"context"
	"math"
	"sync"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/scope"
)

const (
	// sampleBurst is for how long a user can save up its samples per second.
	sampleBurst = 10 * time.Second
	// maxRetryAfter limits the advice to a throttled sender, since a reload may raise its limit.
	maxRetryAfter = time.Minute
	// forgetUserAfter is the time without requests after which a user's bucket and metrics are dropped.
	forgetUserAfter = time.Hour
)

// rates has a token bucket for each user who has written recently.
type rates struct {
	sync.Mutex
	buckets map[string]*sampleBucket
	swept   time.Time
}

// sampleBucket is the token bucket of a user. A request is accepted whenever the balance is positive, and may overdraw it. So
// no request is too large for the limit, and the average rate still holds.
type sampleBucket struct {
	balance float64
	updated time.Time
}

// take takes n tokens, or returns how long it takes until the balance is positive.
func (b *sampleBucket) take(n, perSecond int, now time.Time) (wait time.Duration) {
	if perSecond <= 0 {
		*b = sampleBucket{balance: math.Inf(1), updated: now}
		return 0
	}
	rate := float64(perSecond)
	b.balance = min(b.balance+max(now.Sub(b.updated).Seconds(), 0)*rate, rate*sampleBurst.Seconds())
	b.updated = now
	if b.balance <= 0 {
		return max(time.Duration(min((1-b.balance)/rate, maxRetryAfter.Seconds())*float64(time.Second)), time.Millisecond)
	}
	b.balance -= float64(n)
	return 0
}

// AdmitSamples charges n samples of a request to the user of the context, or returns an *ingest.Error with RetryAfter if the
// user has exceeded its samples per second. It is for samples that a client sends, not for those that the node generates.
func (l *Limiter) AdmitSamples(ctx context.Context, n int) error {
	u := scope.UserOf(ctx)
	if u == nil {
		return nil
	}
	name, rate := cmp.Or(u.Owner(), u.Name), u.Limits.SamplesPerSecond
	if wait := l.charge(name, n, rate, time.Now()); wait > 0 {
		l.metrics.throttled.WithLabelValues(name).Inc()
		e := ingest.Errorf(ingest.TooManyUserSamples, "the limit is %d on each node", rate)
		e.RetryAfter = wait
		return e
	}
	l.metrics.samples.WithLabelValues(name).Add(float64(n))
	return nil
}

func (l *Limiter) charge(user string, n, perSecond int, now time.Time) (wait time.Duration) {
	r := &l.rates
	r.Lock()
	defer r.Unlock()
	if now.Sub(r.swept) >= forgetUserAfter {
		r.swept = now
		for name, b := range r.buckets {
			if now.Sub(b.updated) >= forgetUserAfter {
				delete(r.buckets, name)
				l.metrics.samples.DeleteLabelValues(name)
				l.metrics.throttled.DeleteLabelValues(name)
			}
		}
	}
	b := r.buckets[user]
	if b == nil {
		b = &sampleBucket{balance: math.Inf(1)}
		r.buckets[user] = b
	}
	return b.take(n, perSecond, now)
}

// Throttle returns an Appender that calls AdmitSamples before next.
func (l *Limiter) Throttle(next ingest.Appender) ingest.Appender { return throttle{l, next} }

type throttle struct {
	*Limiter
	next ingest.Appender
}

func (t throttle) Append(ctx context.Context, b *ingest.Batch) (ingest.Result, error) {
	n := b.Samples()
	if n > 0 {
		if err := t.AdmitSamples(ctx, n); err != nil {
			return ingest.Result{}, err
		}
	}
	res, err := t.next.Append(ctx, b)
	if u := scope.UserOf(ctx); u != nil && err != nil && ingest.AsError(err).Reason == ingest.Overloaded {
		t.refund(cmp.Or(u.Owner(), u.Name), n)
	}
	return res, err
}

// refund returns the tokens of a request that the node has asked its sender to repeat. Otherwise the retries would use up the
// user's rate, and the 503 would turn into a 429, on which Prometheus drops the samples.
func (l *Limiter) refund(user string, n int) {
	l.rates.Lock()
	defer l.rates.Unlock()
	if b := l.rates.buckets[user]; b != nil {
		b.balance += float64(n)
	}
}
