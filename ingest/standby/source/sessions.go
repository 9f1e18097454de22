package source

import (
	"maps"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/standby/wire"
)

const (
	// maxSessions is how many sessions are kept. Each node of a standby has one, for its share of the series.
	maxSessions = 32
	// maxPartitions bounds their memory: together they may cover each partition eight times.
	maxPartitions = 8 << feed.PartitionBits
	// sessionIdle is how long a session is kept for the next request.
	sessionIdle = 10 * time.Minute
	// sessionLasts is how long a session is continued. The next one forgets series that are gone.
	sessionLasts = time.Hour
)

// session is the region's end of a session.
type session struct {
	standby string // its ID
	// partitions are all that have been requested.
	partitions feed.Partitions
	packer     *wire.Packer
	poller     feed.Poller
	began      time.Time
	used       time.Time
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

// put keeps a session for the next request, and drops those that were used least recently if there are too many.
func (s *sessions) put(id uint64, x *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.by == nil {
		s.by = map[uint64]*session{}
	}
	x.used = time.Now()
	s.sharePollerLocked(x) // Sessions that began at the same time have one each.
	s.by[id] = x
	time.AfterFunc(sessionIdle, s.tidy)

	for {
		oldest, partitions := id, 0
		for other, y := range s.by {
			partitions += y.partitions.Len()
			if oldest == id || other != id && y.used.Before(s.by[oldest].used) {
				oldest = other
			}
		}
		if len(s.by) <= maxSessions && partitions <= maxPartitions {
			return
		}
		delete(s.by, oldest)
	}
}

// begin returns a new session for a standby.
func (s *sessions) begin(standby string, newPoller func() feed.Poller) *session {
	x := &session{standby: standby, packer: wire.NewPacker(), began: time.Now()}
	s.mu.Lock()
	s.sharePollerLocked(x)
	s.mu.Unlock()
	if x.poller == nil {
		x.poller = newSharedPoller(newPoller())
	}
	return x
}

// sharePollerLocked gives a session the poller of its standby's other sessions, if there are any.
func (s *sessions) sharePollerLocked(x *session) {
	for _, other := range s.by {
		if other.standby == x.standby {
			x.poller = other.poller
			return
		}
	}
}

// tidy drops sessions that no copy continues.
func (s *sessions) tidy() {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.by, func(_ uint64, x *session) bool { return time.Since(x.used) >= sessionIdle })
}
