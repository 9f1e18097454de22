package forward

import (
	"maps"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
)

const (
	// probeInterval is the pause between the end of one write to a suspect coordinator and the next probe.
	probeInterval = time.Second
	// forgetAfter is how long a probe may be overdue before the suspicion ends without one.
	forgetAfter = 30 * time.Second
)

// suspects are the coordinators whose last forwarded write failed or was late.
type suspects struct {
	mu struct {
		sync.Mutex
		nextProbe map[placement.NodeID]time.Time
	}
	// lastStored has a time.Time for each coordinator: when it last answered that it had stored a write.
	lastStored sync.Map
}

// idleSince returns the time, not before began, since which a coordinator has stored no write of this node.
func (s *suspects) idleSince(id placement.NodeID, began time.Time) time.Time {
	if at, ok := s.lastStored.Load(id); ok && at.(time.Time).After(began) {
		return at.(time.Time)
	}
	return began
}

// add marks a node as suspect, and allows the next probe after a pause.
func (s *suspects) add(id placement.NodeID, pause time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.nextProbe == nil {
		s.mu.nextProbe = map[placement.NodeID]time.Time{}
	}
	s.mu.nextProbe[id] = time.Now().Add(pause)
}

func (s *suspects) clear(id placement.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.nextProbe, id)
}

// expireLocked forgets the suspects that no write has wanted for a while, since no probe would ever clear them.
func (s *suspects) expireLocked() {
	maps.DeleteFunc(s.mu.nextProbe, func(_ placement.NodeID, due time.Time) bool { return time.Since(due) > forgetAfter })
}

func (s *suspects) has(id placement.NodeID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expireLocked()
	_, ok := s.mu.nextProbe[id]
	return ok
}

// startProbe reports whether a probe of a suspect is due. If so, no other one is due until it has ended.
func (s *suspects) startProbe(id placement.NodeID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if due, ok := s.mu.nextProbe[id]; !ok || now.Before(due) {
		return false
	}
	s.mu.nextProbe[id] = now.Add(callTimeout)
	return true
}

func (s *suspects) count() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expireLocked()
	return float64(len(s.mu.nextProbe))
}
