package scheduler

import (
	"cmp"
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/leaf"
)

const (
	// LongWait is the time without a slot from which a query counts as held up.
	LongWait = 5 * time.Second
	// MaxRuleSlots limits each queue for rules, and thus the file of active queries.
	MaxRuleSlots = 1024
)

// Options of a Scheduler. They have no defaults: querier.Options explains the limits, and sets them.
type Options struct {
	MaxConcurrency, RuleConcurrency int
	MaxBytes, MaxQueryBytes         int64
	// MaxQueued limits the waitlist for memory, and MaxQueuedRules each queue for rules.
	MaxQueued, MaxQueuedRules int

	// Reject returns the error for a request that has no room in a queue.
	Reject func(limit Limit, value int64, reason string) error
	// EvaluatingBytes returns how much memory is held by evaluations, which release it without waiting for a client.
	EvaluatingBytes func() int64

	// Requeued counts the requests that have outlasted a slot for small queries, and Coalesced those that have followed an equal one.
	Requeued, Coalesced prometheus.Counter
	Registerer          prometheus.Registerer // optional
}

// Limit is the configuration key, below "query.", of a limit on waiting requests.
type Limit string

// The limits on the number of waiting requests, and on their memory.
const (
	LimitQueued Limit = "max_queued"
	LimitBytes  Limit = "max_bytes"
)

// Request describes a request that may have to wait. Its user, and whether it belongs to a rule, are in its context.
type Request struct {
	Reader Reader
	// Bytes is the memory that it holds while it waits, apart from stacks and buffers.
	Bytes int64
	// Began lets a query that queues again keep its rank. The default is the time at which it has to wait.
	Began time.Time
	// Interrupt stops the request. In a Queue it is optional, and allows the request to try a slot for small queries. It is called
	// if the request stays there too long, but never after Ticket.Leave has returned.
	Interrupt func()
	// Leads is the flight that Queue.Coalesce has returned, or nil.
	Leads *Flight
}

// Reader identifies one of the people, dashboards or machines that share a credential. Clients can choose it freely, since it only
// divides their own user's share.
type Reader struct {
	Tenant, Name string
	Node         placement.NodeID
}

// Scheduler has what all queues of a node share.
type Scheduler struct {
	opts      Options
	consumers *consumers
	memory    *Memory
	// heldUp is recorded when a client's request is rejected, or has waited for long.
	heldUp lastEvent
}

// New returns a Scheduler without queues.
func New(opts Options) *Scheduler {
	return &Scheduler{opts: opts, consumers: newConsumers(opts.Registerer), memory: newMemory(opts)}
}

// Memory returns the memory of the node.
func (s *Scheduler) Memory() *Memory { return s.memory }

// CountQuery counts a query that has ended, and has held a slot for part of the time that it took.
func (s *Scheduler) CountQuery(c *Consumer, took, evaluated time.Duration) {
	if c != nil {
		c.queries.Inc()
		c.seconds.Add(took.Seconds())
	}
	if !c.isRules() && took-evaluated >= LongWait {
		s.heldUp.record()
	}
}

// CountRejection counts a request that has failed for lack of room. Queues count their own.
func (s *Scheduler) CountRejection(c *Consumer) {
	if c != nil {
		c.rejected.Inc()
	}
	if !c.isRules() {
		s.heldUp.record()
	}
}

// HeldUpWithin reports whether a client's request has recently been rejected, or has ended after a LongWait.
func (s *Scheduler) HeldUpWithin(d time.Duration) bool { return s.heldUp.within(d) }

// lastEvent has the time at which something last happened. It is safe for concurrent use.
type lastEvent struct{ at atomic.Pointer[time.Time] }

func (l *lastEvent) record() { l.at.Store(new(time.Now())) }

func (l *lastEvent) within(d time.Duration) bool {
	at := l.at.Load()
	return at != nil && time.Since(*at) < d
}

// NewUnboundedQueue returns a queue in which any number of requests may wait.
func (s *Scheduler) NewUnboundedQueue(slots int) *Queue {
	return s.newQueue(QueueLimits{Slots: slots, MaxQueued: math.MaxInt32, maxQueuedBytes: math.MaxInt64}, 0)
}

// QueueSet admits one kind of request. Rules have queues of their own, because each rule of a group would otherwise wait for a
// heavy query to end. For the same reason, cheap groups don't share theirs with expensive ones.
type QueueSet struct{ Clients, rules, cheapRules *Queue }

// QueueSetOptions describe the queue for clients in a QueueSet.
type QueueSetOptions struct {
	MaxQueued int
	// SmallSlots is how many slots for small queries replace one of the regular slots.
	SmallSlots int
}

// NewQueueSet returns the queues for another kind of request.
func (s *Scheduler) NewQueueSet(opts QueueSetOptions) *QueueSet {
	// Two regular slots must remain, since the last one is kept for another user.
	clients := QueueLimits{Slots: s.opts.MaxConcurrency, waitLimits: s.opts.waitLimits(opts.MaxQueued)}
	if opts.SmallSlots > 0 && clients.Slots > 2 {
		clients.Slots += opts.SmallSlots - 1
		clients.SmallSlots = opts.SmallSlots
	}

	// Rules get one more slot than they need, since the last one is kept for a consumer that has no other.
	ruleSlots := cmp.Or(max(0, s.opts.RuleConcurrency), s.opts.MaxConcurrency) + 1
	rules := QueueLimits{Slots: min(ruleSlots, MaxRuleSlots), waitLimits: s.opts.waitLimits(s.opts.MaxQueuedRules)}

	return &QueueSet{
		Clients:    s.newQueue(clients, 0),
		rules:      s.newQueue(rules, clients.Slots),
		cheapRules: s.newQueue(rules, clients.Slots+rules.Slots),
	}
}

// Enter is Queue.Enter in the queue to which a request belongs. The number of its slot is unique in the whole set.
func (qs *QueueSet) Enter(ctx context.Context, r Request) (*Ticket, error) {
	switch {
	case leaf.IsForCheapRule(ctx):
		return qs.cheapRules.Enter(ctx, r)
	case leaf.IsForRule(ctx):
		return qs.rules.Enter(ctx, r)
	}
	return qs.Clients.Enter(ctx, r)
}

// Slots returns the number of all slots.
func (qs *QueueSet) Slots() int { return qs.Clients.Slots + qs.rules.Slots + qs.cheapRules.Slots }

// Running returns how many requests hold a slot.
func (qs *QueueSet) Running() int {
	return qs.Clients.running() + qs.rules.running() + qs.cheapRules.running()
}

// Queued returns how many requests are waiting.
func (qs *QueueSet) Queued() int64 {
	return qs.Clients.Queued() + qs.rules.Queued() + qs.cheapRules.Queued()
}
