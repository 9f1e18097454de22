package push

import (
	"container/heap"
	"sync"
)

// agenda has the times at which Run looks at groups: when they are repeated if nobody pushes them, and when some of their series
// end. A push never postpones these times, so that it need not come here. A group that is looked at too early is put back.
type agenda struct {
	mu    sync.Mutex
	heap  appointments
	at    map[*entry]int64 // the earliest time of each
	woken chan struct{}
}

type appointment struct {
	at    int64
	entry *entry
}

// appointments is a heap by time.
type appointments []appointment

func (q appointments) Len() int           { return len(q) }
func (q appointments) Less(i, j int) bool { return q[i].at < q[j].at }
func (q appointments) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *appointments) Push(x any)        { *q = append(*q, x.(appointment)) }
func (q *appointments) Pop() any {
	old := *q
	last := old[len(old)-1]
	old[len(old)-1] = appointment{}
	*q = old[:len(old)-1]
	return last
}

// wake has a group looked at by a time.
func (a *agenda) wake(e *entry, at int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if known, ok := a.at[e]; ok && known <= at {
		return
	}
	a.at[e] = at
	heap.Push(&a.heap, appointment{at, e})
	select {
	case a.woken <- struct{}{}:
	default:
	}
}

// take returns the next group that is due, or nil.
func (a *agenda) take(now int64) *entry {
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(a.heap) > 0 && a.heap[0].at <= now {
		next := heap.Pop(&a.heap).(appointment)
		if at, ok := a.at[next.entry]; ok && at == next.at {
			delete(a.at, next.entry)
			return next.entry
		}
	}
	return nil
}

// pending reports whether a group may be due by a time.
func (a *agenda) pending(by int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.heap) > 0 && a.heap[0].at <= by
}
