package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/s2"
	"golang.org/x/sync/errgroup"
)

const (
	// samplesPerSeries is the number of samples that a series has in one request of a backlog.
	samplesPerSeries = 10
	// encoders is the number of requests that are encoded at a time.
	encoders = 16
	// minBackoff and maxBackoff are the defaults of Prometheus' queue.
	minBackoff, maxBackoff = 30 * time.Millisecond, 5 * time.Second
)

// retryPolicy is what a sender does about Retry-After.
type retryPolicy string

const (
	// obeyRetryAfter waits as long as the response says, as Prometheus does.
	obeyRetryAfter retryPolicy = "obey"
	// ignoreRetryAfter repeats a refused request after minBackoff, however often it has been refused.
	ignoreRetryAfter retryPolicy = "ignore"
)

func parseRetryPolicies(list string) ([]retryPolicy, error) {
	var policies []retryPolicy
	for name := range strings.SplitSeq(list, ",") {
		policy := retryPolicy(name)
		if policy != obeyRetryAfter && policy != ignoreRetryAfter {
			return nil, fmt.Errorf("invalid reaction to Retry-After %q: must be obey or ignore", name)
		}
		policies = append(policies, policy)
	}
	return policies, nil
}

// delay returns the time between a refusal and the next attempt. retryAfter is 0 if the response has no such header.
func (p retryPolicy) delay(retryAfter, backoff time.Duration) time.Duration {
	if p == ignoreRetryAfter {
		return minBackoff
	}
	return cmp.Or(retryAfter, backoff)
}

// queueShard is a shard of a sender's queue: some series whose samples are sent in order, one request at a time.
type queueShard struct {
	series []*source
	node   int   // where it sends
	next   int64 // timestamp of its next sample, in milliseconds
	step   int64
	body   []byte // its next request
}

// request encodes the next samples of each series, with raw as a buffer. As in Prometheus, each sample has its own copy of the labels.
func (q *queueShard) request(raw *[]byte, perSeries int) []byte {
	*raw = (*raw)[:0]
	for k := range int64(perSeries) {
		for _, s := range q.series {
			*raw = appendTimeSeries(*raw, s.wire, sample{q.next + k*q.step, s.value})
		}
	}
	n := len(*raw)
	*raw = slices.Grow(*raw, s2.MaxEncodedLen(n))
	return slices.Clone(s2.EncodeSnappy((*raw)[n:cap(*raw)], (*raw)[:n]))
}

// senders deliver a backlog to a cluster whose nodes may be replaced.
type senders struct {
	nodes   []atomic.Pointer[server]
	policy  retryPolicy
	batch   int64            // samples in a request
	shards  chan *queueShard // those without a request in flight
	acked   atomic.Int64     // samples
	refused atomic.Int64     // requests with a 5xx status
	// inFlight counts the requests that are sent or wait for a retry. inFlightSum adds it up at each acknowledgement, which shows
	// whether this process has kept up.
	inFlight, inFlightSum atomic.Int64
	buffers               chan []byte // for encoding
}

func newSenders(nodes []*server, shards, batch int, seed uint64) *senders {
	s := &senders{nodes: make([]atomic.Pointer[server], len(nodes)), shards: make(chan *queueShard, shards)}
	s.buffers = make(chan []byte, encoders)
	for range encoders {
		s.buffers <- nil
	}
	for i, n := range nodes {
		s.nodes[i].Store(n)
	}
	perShard := max(batch/samplesPerSeries, 1)
	s.batch = int64(perShard * samplesPerSeries)
	all := newFleet(shards*perShard, seed, families()).series
	for i := range shards {
		// An older backlog would be stored in another way whenever it falls into a two-hour slot that has been closed.
		q := &queueShard{node: i, next: time.Now().Add(-5 * time.Minute).UnixMilli(), step: 10}
		for k := range perShard {
			q.series = append(q.series, all[k*shards+i])
		}
		s.encode(q)
		s.shards <- q
	}
	return s
}

// run keeps so many requests in flight until ctx ends, or until all shards have sent as many requests as there are rounds. With 0
// rounds there is no such limit.
func (s *senders) run(ctx context.Context, concurrency, rounds int) error {
	var started atomic.Int64
	g, ctx := errgroup.WithContext(ctx)
	for range concurrency {
		g.Go(func() error {
			for ctx.Err() == nil && (rounds == 0 || started.Add(1) <= int64(rounds*cap(s.shards))) {
				q := <-s.shards
				s.inFlight.Add(1)
				err := s.deliver(ctx, &q.node, q.body)
				s.inFlight.Add(-1)
				if err == nil {
					q.next += samplesPerSeries * q.step
					s.acked.Add(s.batch)
					s.inFlightSum.Add(s.inFlight.Load() + 1)
					s.encode(q)
				}
				if s.shards <- q; err != nil && ctx.Err() == nil {
					return err
				}
			}
			return nil
		})
	}
	return g.Wait()
}

// encode prepares the next request of a shard. Senders queue for that outside of the run queue, so that they do not delay the
// probes and exporters of this process.
func (s *senders) encode(q *queueShard) {
	buf := <-s.buffers
	defer func() { s.buffers <- buf }()
	runtime.Gosched()
	q.body = q.request(&buf, samplesPerSeries)
}

// deliver sends a request and retries it until it is acknowledged. If a node is unreachable, it continues with the next one,
// as a load balancer would.
func (s *senders) deliver(ctx context.Context, node *int, body []byte) error {
	for backoff := minBackoff; ; backoff = min(2*backoff, maxBackoff) {
		attempt, cancel := context.WithTimeout(ctx, writeTimeout)
		resp, err := s.nodes[*node%len(s.nodes)].Load().remoteWrite(attempt, body)
		cancel()
		wait := backoff
		switch {
		case errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil && err != nil:
		case err != nil:
			*node++
		case resp.code/100 == 2:
			return nil
		case resp.code/100 != 5:
			return fmt.Errorf("status %d, on which Prometheus drops the samples: %.300s", resp.code, resp.text)
		default:
			s.refused.Add(1)
			wait = s.policy.delay(resp.retryAfter, backoff)
		}
		if !pause(ctx, wait) {
			return ctx.Err()
		}
	}
}

// missing returns the number of acknowledged samples that a node does not return. It first sends another request of each shard,
// since an interrupted one may be stored, and would hide a loss.
func (s *senders) missing(ctx context.Context, from *server) (int64, error) {
	if err := s.run(ctx, 16, 1); err != nil {
		return 0, err
	}
	pause(ctx, time.Second) // Queries may miss samples for that long.
	var stored float64
	for _, selector := range selectors() {
		n, err := valueAt(ctx, from, fmt.Sprintf("sum(count_over_time(%s[2h]))", selector), time.Now())
		if err != nil {
			return 0, err
		}
		stored += n
	}
	return s.acked.Load() - int64(stored), nil
}

// valueAt returns the result of a query without labels, or 0 if it is empty.
func valueAt(ctx context.Context, s *server, query string, at time.Time) (value float64, err error) {
	got, err := askAt(ctx, s, query, at.UnixMilli())
	for _, v := range got[""] {
		value += v
	}
	return value, err
}
