package notify

import (
	"slices"
	"sort"
	"time"
)

// queue holds the alerts for one Alertmanager, oldest first. It is not safe for concurrent use.
//
// The last queued entry for a set of labels is found by the hash of the labels, so that the next one can replace it. On a
// hash collision both stay queued, which does no harm.
type queue struct {
	size  int
	items []*item
	last  map[uint64]*item
}

// item is a place in the queue.
type item struct{ *entry }

func newQueue(size int) *queue { return &queue{size: size, last: map[uint64]*item{}} }

func (q *queue) len() int { return len(q.items) }

// add queues entries, and returns how many were dropped to make room.
func (q *queue) add(entries ...*entry) (dropped int) {
	for _, e := range entries {
		if last := q.last[e.hash]; last != nil && e.replaces(last.entry) {
			last.entry = e
			continue
		}
		it := &item{e}
		q.items = append(q.items, it)
		q.last[e.hash] = it
	}
	return q.trim()
}

// take removes up to n entries, skipping expired ones.
func (q *queue) take(n int, now time.Time) (batch []*entry, expired int) {
	i := 0
	for ; i < len(q.items) && len(batch) < n; i++ {
		q.forget(q.items[i])
		if e := q.items[i].entry; e.expired(now) {
			expired++
		} else {
			batch = append(batch, e)
		}
	}
	q.cut(i)
	return batch, expired
}

// giveBack puts entries back at the front, except those that a newer entry replaces. It returns how many were dropped for
// lack of room.
func (q *queue) giveBack(batch []*entry) (dropped int) {
	next := map[uint64]*item{} // the first entry with these labels after the current one
	for _, it := range slices.Backward(q.items) {
		next[it.hash] = it
	}
	var kept []*item
	for _, e := range slices.Backward(batch) {
		if n := next[e.hash]; n != nil && n.replaces(e) {
			continue
		}
		it := &item{e}
		kept = append(kept, it)
		next[e.hash] = it
		if q.last[e.hash] == nil {
			q.last[e.hash] = it
		}
	}
	slices.Reverse(kept)
	q.items = append(kept, q.items...)
	return q.trim()
}

// trim drops the entries beyond the limit: the oldest ones of the alert names that have most, so that a storm displaces only itself.
func (q *queue) trim() int {
	over := len(q.items) - q.size
	if over <= 0 {
		return 0
	}
	counts := map[string]int{}
	for _, it := range q.items {
		counts[it.name]++
	}

	// Cutting all names down to the level may not be quite enough. Then the first ones at that level lose one more.
	beyond := func(level int) (sum int) {
		for _, n := range counts {
			sum += max(0, n-level)
		}
		return sum
	}
	level := sort.Search(len(q.items), func(level int) bool { return beyond(level) <= over })
	extra := over - beyond(level)

	q.items = slices.DeleteFunc(q.items, func(it *item) bool {
		switch n := counts[it.name]; {
		case n < level, n == level && extra == 0:
			return false
		case n == level:
			extra--
		}
		counts[it.name]--
		q.forget(it)
		return true
	})
	return over
}

// cut removes the first n places.
func (q *queue) cut(n int) {
	clear(q.items[:n])
	q.items = q.items[n:]
}

// forget removes an item from the index, so that it can't be replaced after it left the queue.
func (q *queue) forget(it *item) {
	if q.last[it.hash] == it {
		delete(q.last, it.hash)
	}
}
