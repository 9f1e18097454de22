package forward

import (
	"maps"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
)

// probeInterval is the pause between the end of one write to a suspect coordinator and the next probe.
const probeInterval = time.Second

// suspects are the coordinators whose last forwarded write failed or was late.
type suspects struct {
	mu struct {
		sync.Mutex
		nextProbe map[placement.NodeID]time.Time
	}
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

// retain forgets the nodes that have no complete replica in a placement, since no probe would ever clear them.
func (s *suspects) retain(p *placement.Placement) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.mu.nextProbe, func(id placement.NodeID, _ time.Time) bool {
		all, filling := p.Holding(id)
		return all == filling
	})
}

func (s *suspects) has(id placement.NodeID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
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
	return float64(len(s.mu.nextProbe))
}
