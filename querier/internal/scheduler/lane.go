package scheduler

import (
	"cmp"
	"time"
)

// The types of this file belong to a Queue, and are guarded by its lock.

type slotKind int

const (
	regularSlot slotKind = iota
	smallSlot
	slotKinds
)

type ticketKind int

const (
	untried  ticketKind = iota // It takes any slot.
	large                      // It takes only a regular slot.
	follower                   // It waits for an equal query that needs no slot now.
	ticketKinds
)

// Ticket is a request that runs or waits.
type Ticket struct {
	queue     *Queue
	kind      ticketKind
	lane      *lane
	reader    *reader
	interrupt func()      // see Request.Interrupt
	timer     *time.Timer // ends its time in a slot for small queries; nil outside of one
	slot      int
	// A request may lead or follow a flight. Followers never get a slot: while their leader waits, they have its kind, and give it
	// their turns. Otherwise a shared panel would wait behind the heavy graphs of whoever asked for it first.
	leads, follows *Flight

	// The remaining fields are set if it has had to wait. outcome receives nil when it has a slot, or the reason for its rejection.
	outcome chan error
	began   time.Time
	bytes   int64
}

// Slot returns the number of the request's slot.
func (t *Ticket) Slot() int { return t.slot }

func (t *Ticket) countRunning(n int) {
	t.lane.running += n
	t.reader.running += n
}

// contender is what decides between two lanes, and between two readers of a lane.
type contender struct {
	running     int // in regular slots
	waiting     [ticketKinds]int64
	queuedBytes int64
	// turns orders the times at which contenders last got a slot, or began to wait for one.
	turns [slotKinds]uint64
}

func (c *contender) wants(kind slotKind) bool {
	return c.waiting[untried] > 0 || kind == regularSlot && c.waiting[large] > 0
}

func (c *contender) precedes(other *contender, kind slotKind) bool {
	byLoad := cmp.Compare(c.running, other.running)
	if kind == smallSlot { // Whoever has large queries probably has more of them.
		byLoad = cmp.Compare(c.waiting[large], other.waiting[large])
	}
	return cmp.Or(byLoad, cmp.Compare(c.turns[kind], other.turns[kind])) < 0
}

func (c *contender) queueUsage() queueUsage {
	return queueUsage{requests: c.waiting[untried] + c.waiting[large] + c.waiting[follower], bytes: c.queuedBytes}
}

// lane has the requests of one consumer.
type lane struct {
	contender
	consumer *Consumer // nil for clients without a user
	limit    int       // of running queries; 0 means no limit
	small    int       // queries in slots for small queries
	readers  map[Reader]*reader
}

// reader has the requests of one Reader in a lane.
type reader struct {
	contender
	key      Reader
	requests int                    // that run or wait
	queues   [ticketKinds][]*Ticket // oldest first
}

func (l *lane) reader(key Reader) *reader {
	r := l.readers[key]
	if r == nil {
		r = &reader{key: key}
		l.readers[key] = r
	}
	return r
}

// next returns the request that gets the lane's next slot, which the lane must want.
func (l *lane) next(kind slotKind) *Ticket {
	var next *reader
	for _, r := range l.readers {
		if r.wants(kind) && (next == nil || r.precedes(&next.contender, kind)) {
			next = r
		}
	}

	// Regular slots go to the oldest requests. The other one goes to the newest, which would otherwise wait until all heavy
	// graphs before it have been tried.
	fresh, tried := next.queues[untried], next.queues[large]
	switch {
	case kind == smallSlot:
		return fresh[len(fresh)-1]
	case len(tried) == 0, len(fresh) > 0 && fresh[0].began.Before(tried[0].began):
		return fresh[0]
	}
	return tried[0]
}

// newest returns the last request that the reader has sent among those that wait.
func (r *reader) newest() (newest *Ticket) {
	for _, queue := range r.queues {
		if n := len(queue); n > 0 && (newest == nil || queue[n-1].began.After(newest.began)) {
			newest = queue[n-1]
		}
	}
	return newest
}
