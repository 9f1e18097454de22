package ingest

import (
	"sync"

	"github.com/barograph-db/barograph/storage/series"
)

// starts remembers the newest start timestamp of each series for which a zero was written or dropped. Evicting entries does
// no harm: the Writer then finds again that the series has newer samples.
type starts struct {
	most int

	mu struct {
		sync.Mutex
		newest map[series.Ref]int64
	}
}

func newStarts(most int) *starts {
	s := &starts{most: most}
	s.mu.newest = make(map[series.Ref]int64)
	return s
}

// advance records a start timestamp, and reports whether it is newer than the last one of the series.
func (s *starts) advance(ref series.Ref, start int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	old, ok := s.mu.newest[ref]
	if ok && start <= old {
		return false
	}
	if !ok && len(s.mu.newest) >= s.most {
		clear(s.mu.newest)
	}
	s.mu.newest[ref] = start
	return true
}

// forget forgets the start timestamps of some series, because their zeros were not written after all.
func (s *starts) forget(refs []series.Ref) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, ref := range refs {
		delete(s.mu.newest, ref)
	}
}
