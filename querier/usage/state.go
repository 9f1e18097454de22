package usage

import (
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"github.com/barograph-db/barograph/storage/base/fields"
)

// StateName is the name of State in the replicated state of a cluster.
const StateName = "usage"

// State has what the nodes have counted. It implements consensus.State; a command is a table that is added to it.
type State struct {
	mu struct {
		sync.Mutex
		table table
		header
	}
}

// Reads implements consensus.State.
func (s *State) Reads(command []byte) error {
	if len(command) > 0 && command[0] > version {
		return fmt.Errorf("usage statistics: %w %d", fields.ErrVersion, command[0])
	}
	return nil
}

// Apply implements consensus.State. The result is the number of the commit as a uvarint, or empty if the command is invalid.
func (s *State) Apply(command []byte) []byte {
	t, h, err := decode(command)
	if err != nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.since == 0 {
		s.mu.since = h.since
	}
	s.mu.table.merge(t)
	s.mu.table.trim()
	s.mu.commits++
	return binary.AppendUvarint(nil, s.mu.commits)
}

// Snapshot implements consensus.State.
func (s *State) Snapshot() ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.since == 0 {
		return nil, nil
	}
	return s.mu.table.encode(s.mu.header), nil
}

// Restore implements consensus.State.
func (s *State) Restore(snapshot []byte) (err error) {
	t, h := &table{}, header{}
	if len(snapshot) > 0 {
		if t, h, err = decode(snapshot); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.table, s.mu.header = *t, h
	return nil
}

// addTo adds the counts to a table, and returns since when the cluster has counted; 0 if it has not begun.
func (s *State) addTo(t *table) (since int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t.merge(&s.mu.table)
	return s.mu.since
}

// lacks reports whether the cluster has yet to begin counting, or a table has a use that is much later than the last known one.
func (s *State) lacks(t *table) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for scope, us := range t.scopes {
		known := s.mu.table.scopes[scope]
		for r, u := range us.byRead {
			if known == nil || known.byRead[r] == nil || u.last-known.byRead[r].last > int64(time.Hour/time.Second) {
				return true
			}
		}
	}
	return s.mu.since == 0
}

func (s *State) commits() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.commits
}

func (s *State) bytes() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.table.bytes
}
