package problems

import "time"

// Steady debounces a list of problems. A problem is reported once it has lasted for its kind's wait. A problem that keeps returning stays in the
// list after it has ended, for longer the more often it has returned. The zero value is ready for use by one goroutine.
type Steady struct {
	seen  map[key]*spell
	looks int
}

type key struct{ id, node, about string }

// spell is the history of one problem.
type spell struct {
	last    Problem
	began   time.Time
	seen    time.Time // when Look last found it
	look    int       // number of the last look that found it
	returns int
}

const (
	// restless is the time within which a problem that returns counts as the same one.
	restless = 5 * time.Minute
	// longestLinger is the longest time for which an ended problem is still reported.
	longestLinger = time.Minute
)

// Look returns the problems to report, in the order of List, given those found now.
func (s *Steady) Look(now time.Time, found []Problem) []Problem {
	if s.seen == nil {
		s.seen = map[key]*spell{}
	}
	s.looks++
	for _, p := range found {
		k := key{p.ID, p.Node, p.about}
		t := s.seen[k]
		switch {
		case t == nil:
			t = &spell{began: now}
			s.seen[k] = t
		case t.look < s.looks-1 && t.gone(now):
			t.began = now
			t.returns++
		}
		if p.Since.IsZero() {
			p.Since = t.began.UTC()
		}
		t.last, t.seen, t.look = p, now, s.looks
	}
	list := []Problem{}
	for k, t := range s.seen {
		switch here := t.look == s.looks; {
		case !here && now.Sub(t.seen) > restless:
			delete(s.seen, k)
		case t.seen.Sub(t.began) >= kindOf(k.id).wait && (here || !t.gone(now)):
			p := t.last
			if !here {
				p.Text = "Resolved for now, but it keeps recurring: " + p.Text
			}
			list = append(list, p)
		}
	}
	sortList(list)
	return list
}

// gone reports whether the problem ended long enough ago to be left out of the list.
func (t *spell) gone(now time.Time) bool {
	linger := kindOf(t.last.ID).linger
	if t.returns > 1 && kindOf(t.last.ID).severity != Info {
		linger = max(linger, time.Second<<min(t.returns, 6))
	}
	return now.Sub(t.seen) > min(linger, longestLinger)
}
