package admission

import (
	"container/list"
	"time"
)

// class is the priority of a request.
type class uint8

const (
	current class = iota
	backlog
	numClasses
)

func (c class) String() string { return [...]string{"current", "backlog"}[c] }

// currentPerBacklog is the number of current samples that are admitted for each one of the backlog, while both wait.
const currentPerBacklog = 4

// waiter is a request in the queue.
type waiter struct {
	class   class
	user    string
	samples int
	maxWait time.Duration   // 0: by its sender's timeout
	urgent  <-chan struct{} // may be nil
	element *list.Element   // nil once it has left the queue
	verdict chan bool       // capacity 1; true admits it
}

// lane has the waiting requests of one user in one class, the oldest first.
type lane struct {
	waiters list.List
	samples int
	// served counts the admitted samples, from where the class stood when the lane was created. The lowest goes next.
	served int64
}

// lanes are the waiting requests of one class.
type lanes struct {
	byUser  map[string]*lane // none is empty
	samples int
	served  int64 // of the lane that had the last turn, before that turn
}

// queue orders waiting requests. The zero value is empty.
type queue struct {
	classes [numClasses]lanes
	len     int
	// owed is positive if the backlog is behind its share, in current samples.
	owed int
}

func (q *queue) add(w *waiter) {
	c := &q.classes[w.class]
	l := c.byUser[w.user]
	if l == nil {
		if c.byUser == nil {
			c.byUser = map[string]*lane{}
		}
		l = &lane{served: c.served}
		c.byUser[w.user] = l
	}
	w.element = l.waiters.PushBack(w)
	l.samples += w.samples
	c.samples += w.samples
	q.len++
}

func (q *queue) remove(w *waiter) {
	c := &q.classes[w.class]
	l := c.byUser[w.user]
	if l.waiters.Remove(w.element); l.waiters.Len() == 0 {
		delete(c.byUser, w.user)
	}
	w.element = nil
	l.samples -= w.samples
	c.samples -= w.samples
	q.len--
}

// next removes the request whose turn it is. The queue must not be empty.
func (q *queue) next() *waiter {
	both := len(q.classes[current].byUser) > 0 && len(q.classes[backlog].byUser) > 0
	c := &q.classes[current]
	if len(c.byUser) == 0 || both && q.owed > 0 {
		c = &q.classes[backlog]
	}
	l := c.best(func(l *lane) int64 { return -l.served })
	w := l.waiters.Front().Value.(*waiter)
	c.served = l.served
	l.served += int64(w.samples)
	switch {
	case !both:
		q.owed = 0
	case w.class == current:
		q.owed += w.samples
	default:
		q.owed -= currentPerBacklog * w.samples
	}
	q.remove(w)
	return w
}

// shed removes the request that is refused when there is too little memory. The queue must not be empty.
func (q *queue) shed() *waiter {
	c := &q.classes[backlog]
	if q.classes[current].samples > c.samples {
		c = &q.classes[current]
	}
	w := c.best(func(l *lane) int64 { return int64(l.samples) }).waiters.Back().Value.(*waiter)
	q.remove(w)
	return w
}

// best returns a lane with the highest score.
func (c *lanes) best(score func(*lane) int64) (best *lane) {
	for _, l := range c.byUser {
		if best == nil || score(l) > score(best) {
			best = l
		}
	}
	return best
}
