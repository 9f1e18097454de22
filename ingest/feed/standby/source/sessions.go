package source

import (
	"maps"
	"sync"
	"time"

	"github.com/barograph-db/barograph/ingest/feed"
	"github.com/barograph-db/barograph/ingest/feed/standby/wire"
)

const (
	// maxSessions is how many sessions are kept. A standby has one, and a region few copies.
	maxSessions = 8
	// sessionIdle is how long a session is kept for the next request.
	sessionIdle = 10 * time.Minute
	// sessionLasts is how long a session is continued. The next one forgets series that are gone.
	sessionLasts = time.Hour
)

// session is the region's end of a session.
type session struct {
	packer *wire.Packer
	poller feed.Poller
	began  time.Time
	used   time.Time
	// described is set once metadata was sent.
	described bool
}

// sessions are those that no response uses at the moment.
type sessions struct {
	mu sync.Mutex
	by map[uint64]*session
}

// take removes and returns a session if the standby has received all of its records, and nil otherwise.
func (s *sessions) take(id, records uint64, now time.Time) *session {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.by[id]
	delete(s.by, id)
	if x == nil || x.packer.Records() != records || now.Sub(x.began) > sessionLasts {
		return nil
	}
	return x
}

// put keeps a session for the next request, and drops the one that was used least recently if there are too many.
func (s *sessions) put(id uint64, x *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.by == nil {
		s.by = map[uint64]*session{}
	}
	x.used = time.Now()
	s.by[id] = x
	time.AfterFunc(sessionIdle, s.tidy)
	if len(s.by) <= maxSessions {
		return
	}
	oldest := id
	for other, y := range s.by {
		if y.used.Before(s.by[oldest].used) {
			oldest = other
		}
	}
	delete(s.by, oldest)
}

// tidy drops sessions that no copy continues.
func (s *sessions) tidy() {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.by, func(_ uint64, x *session) bool { return time.Since(x.used) >= sessionIdle })
}
