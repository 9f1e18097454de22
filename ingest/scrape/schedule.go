package scrape

import (
	"container/heap"
	"time"
)

// current returns the timestamp for scraping now: the start of the current interval. skipped is the
// number of intervals missed since l was due.
func (l *loop) current(now time.Time) (at time.Time, skipped int) {
	t, due := l.plan.target, l.due
	if now.Sub(due) < t.Interval {
		return due, 0
	}
	at = l.next(now).Add(-t.Interval)
	return at, int(at.Sub(due) / t.Interval)
}

// schedule is a heap of waiting loops, ordered by time.
type schedule []*loop

// Len implements heap.Interface.
func (s schedule) Len() int { return len(s) }

// Less implements heap.Interface.
func (s schedule) Less(i, j int) bool { return s[i].due.Before(s[j].due) }

// Swap implements heap.Interface.
func (s schedule) Swap(i, j int) {
	s[i], s[j] = s[j], s[i]
	s[i].place, s[j].place = i, j
}

// Push implements heap.Interface.
func (s *schedule) Push(x any) {
	l := x.(*loop)
	l.place = len(*s)
	*s = append(*s, l)
}

// Pop implements heap.Interface.
func (s *schedule) Pop() any {
	last := len(*s) - 1
	l := (*s)[last]
	(*s)[last] = nil
	*s = (*s)[:last]
	return l
}

// put adds l to the schedule.
func (s *schedule) put(l *loop, due time.Time) {
	l.due = due
	heap.Push(s, l)
}

// move changes the time of l.
func (s *schedule) move(l *loop, due time.Time) {
	l.due = due
	heap.Fix(s, l.place)
}

// take returns a loop that is due; nil if there is none.
func (s *schedule) take(now time.Time) *loop {
	if len(*s) == 0 || now.Before((*s)[0].due) {
		return nil
	}
	return heap.Pop(s).(*loop)
}

// reset reschedules all loops to their next time after now. It is called when the clock was set back.
func (s *schedule) reset(now time.Time) {
	for _, l := range *s {
		l.due = l.next(now)
	}
	heap.Init(s)
}
