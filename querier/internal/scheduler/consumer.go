package scheduler

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/scope"
)

// Consumer is what the node's slots, queues and memory are divided between: the requests of a user, or the rules that it
// owns. Rules are separate so that a user's dashboards can't delay its alerts. All tenants of a user are one consumer,
// since the client chooses the tenant. Rules without an owner are one consumer, together with the requests of other nodes' rules.
//
// Wherever a consumer is passed, nil stands for the clients without a user.
type Consumer struct {
	consumerKey
	bytes atomic.Int64

	running, queued, held      prometheus.Gauge
	queries, seconds, rejected prometheus.Counter
}

type consumerKey struct {
	user  string // empty for rules without an owner
	rules bool
	// cheap sets cheap rule groups apart, so that the expensive ones of their owner can't use up their share.
	cheap bool
}

func (c *Consumer) isRules() bool { return c != nil && c.rules }

func (c *Consumer) isCheap() bool { return c != nil && c.cheap }

// shareRatio limits what one consumer may hold of a queue or of the memory to this multiple of what remains free. The first
// one to take all it can gets three quarters, the next one three quarters of the rest, and so on.
const shareRatio = 3

// withinShare reports whether a consumer may hold so much of a resource of which so much then remains free.
func withinShare(held, free int64) bool { return (held+shareRatio-1)/shareRatio <= free }

// fits reports whether the consumer may hold n bytes in all, if the others leave so much room.
func (c *Consumer) fits(n, room int64) bool {
	return n <= room && (c == nil || withinShare(n, room-n))
}

// roomFor returns how much memory must be free for the consumer to take n more bytes within its share.
func (c *Consumer) roomFor(n int64) int64 {
	if c == nil {
		return n
	}
	return n + (c.bytes.Load()+n+shareRatio-1)/shareRatio
}

const (
	// requestOverhead is about what any waiting request holds in addition to Request.Bytes: stacks, buffers and a small form.
	requestOverhead = 64 << 10
	// minQueuedBytes lets a queue of the default length fill with ordinary requests, however little memory queries have.
	minQueuedBytes = 32 << 20
)

// waitLimits bounds the requests that wait in a Queue, or for memory.
type waitLimits struct{ MaxQueued, maxQueuedBytes int64 }

// waitLimits leaves at least half of the memory to the queries that run, since only these free any.
func (o *Options) waitLimits(length int) waitLimits {
	return waitLimits{MaxQueued: int64(length), maxQueuedBytes: max(o.MaxBytes/2, minQueuedBytes)}
}

// queueUsage is how much of a queue some requests take.
type queueUsage struct{ requests, bytes int64 }

// exceeded returns the limit that keeps a request of a consumer from waiting, or "". own is what the consumer has of all.
func (w waitLimits) exceeded(c *Consumer, own, all queueUsage, bytes int64) Limit {
	// Rules without an owner may wait even if the queue is full.
	if c.isRules() && c.user == "" && own.requests < w.MaxQueued {
		return ""
	}

	// The first request of a consumer only needs a free place.
	hasShare := c != nil && own.requests > 0
	placesLeft, bytesLeft := w.MaxQueued-all.requests-1, w.maxQueuedBytes-all.bytes-bytes
	switch {
	case placesLeft < 0, hasShare && !withinShare(own.requests+1, placesLeft):
		return LimitQueued
	case bytesLeft < 0, hasShare && !withinShare(own.bytes+bytes, bytesLeft):
		return LimitBytes
	}
	return ""
}

// consumers has the consumers that have been active since the node started, so at most three for each user.
type consumers struct {
	all sync.Map // of *Consumer by consumerKey

	running, queued, held      *prometheus.GaugeVec
	queries, seconds, rejected *prometheus.CounterVec
}

func newConsumers(reg prometheus.Registerer) *consumers {
	f, by := promauto.With(reg), []string{"user", "source"}
	cs := &consumers{
		running: f.NewGaugeVec(prometheus.GaugeOpts{
			Name: "barograph_querier_user_running_requests",
			Help: "Queries, lookups and remote reads in progress, by user and source: api or rules.",
		}, by),
		queued: f.NewGaugeVec(prometheus.GaugeOpts{
			Name: "barograph_querier_user_queued_requests",
			Help: "Queries, lookups and remote reads that are waiting, by user and source.",
		}, by),
		held: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "barograph_querier_user_held_bytes",
			Help: "Memory held by requests that read, by user and source.",
		}, by),
		queries: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_querier_user_queries_total",
			Help: "PromQL queries that have ended, by user and source.",
		}, by),
		seconds: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_querier_user_query_seconds_total",
			Help: "Duration of PromQL queries, including time in the queue, by user and source.",
		}, by),
		rejected: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_querier_user_rejected_requests_total",
			Help: "Requests rejected because the queue, the query memory or the user's share of them was full, by user and source.",
		}, by),
	}
	if reg != nil {
		reg.MustRegister(cs)
	}
	return cs
}

// ConsumerOf returns the consumer of a request, or nil if it has no user and is not that of a rule.
func (s *Scheduler) ConsumerOf(ctx context.Context) *Consumer {
	key := consumerKey{rules: leaf.IsForRule(ctx), cheap: leaf.IsForCheapRule(ctx)}
	if u := scope.UserOf(ctx); u != nil {
		key.user = u.Name
	} else if !key.rules {
		return nil
	}

	c, ok := s.consumers.all.Load(key)
	if !ok {
		c, _ = s.consumers.all.LoadOrStore(key, s.consumers.newConsumer(key))
	}
	return c.(*Consumer)
}

func (cs *consumers) newConsumer(key consumerKey) *Consumer {
	by := prometheus.Labels{"user": key.user, "source": "api"}
	if key.rules {
		by["source"] = "rules"
	}
	return &Consumer{
		consumerKey: key,
		running:     cs.running.With(by), queued: cs.queued.With(by), held: cs.held.With(by),
		queries: cs.queries.With(by), seconds: cs.seconds.With(by), rejected: cs.rejected.With(by),
	}
}

// Describe implements prometheus.Collector.
func (cs *consumers) Describe(to chan<- *prometheus.Desc) { cs.held.Describe(to) }

// Collect implements prometheus.Collector for the memory, which changes too often to update a gauge each time.
func (cs *consumers) Collect(to chan<- prometheus.Metric) {
	held := map[prometheus.Gauge]int64{} // All rules of an owner share a gauge.
	for _, v := range cs.all.Range {
		c := v.(*Consumer)
		held[c.held] += c.bytes.Load()
	}
	for gauge, bytes := range held {
		gauge.Set(float64(bytes))
	}
	cs.held.Collect(to)
}
