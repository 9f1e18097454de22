package merge

import (
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/series"
)

// StateName is the name of State in the replicated state of a cluster.
const StateName = "merge"

const stateVersion = 1

// State has the leases that pause rules and repeats, and the times of corrections. It implements consensus.State, and its zero value is ready.
type State struct {
	// Clock has the cluster's time, for the State and its Merger; nil is the machine's clock.
	Clock *wallclock.Clock

	mu struct {
		sync.Mutex
		snapshot
	}
}

// snapshot and command are described in docs/internals/formats/merge.md.
type snapshot struct {
	Version     int               `json:"version"`
	Revision    uint64            `json:"revision"`
	Leases      map[string]int64  `json:"leases,omitempty"`      // when each holder's ends
	Corrections []feed.Correction `json:"corrections,omitempty"` // read-only
}

type command struct {
	Version int    `json:"version"`
	Holder  string `json:"holder"`
	At      int64  `json:"at"`
	Until   int64  `json:"until"`
	// Corrected makes it the record of a correction instead of a lease.
	Corrected *series.Span `json:"corrected,omitempty"`
}

// Paused reports whether samples are being corrected, and returns a number that rises with each pause.
func (s *State) Paused() (paused bool, revision uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, until := range s.mu.Leases {
		// A holder whose clock was far ahead must not stop the rules for that long.
		left := s.Clock.Until(time.UnixMilli(until))
		paused = paused || left > 0 && left <= 2*leaseDuration
	}
	return paused, s.mu.Revision
}

// Reads implements consensus.State.
func (s *State) Reads(encoded []byte) error {
	var c command
	if json.Unmarshal(encoded, &c) == nil && c.Version > stateVersion {
		return fmt.Errorf("state of merges: %w %d", fields.ErrVersion, c.Version)
	}
	return nil
}

// Apply implements consensus.State: it records a correction, or sets a lease and removes those that have ended.
func (s *State) Apply(encoded []byte) []byte {
	var c command
	if err := json.Unmarshal(encoded, &c); err != nil {
		return []byte(err.Error())
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.Version = stateVersion
	if c.Corrected != nil {
		s.mu.Corrections = withCorrection(s.mu.Corrections, feed.Correction{Span: *c.Corrected, At: c.At})
		return nil
	}

	if s.mu.Leases == nil {
		s.mu.Leases = map[string]int64{}
	}
	s.mu.Leases[c.Holder] = c.Until
	maps.DeleteFunc(s.mu.Leases, func(_ string, until int64) bool { return until <= c.At })
	s.mu.Revision++
	return nil
}

// Snapshot implements consensus.State.
func (s *State) Snapshot() ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.Version == 0 {
		return nil, nil
	}
	return json.Marshal(s.mu.snapshot)
}

// Restore implements consensus.State.
func (s *State) Restore(encoded []byte) error {
	var restored snapshot
	if len(encoded) > 0 {
		if err := json.Unmarshal(encoded, &restored); err != nil {
			return fmt.Errorf("state of merges: %w", err)
		}
		if restored.Version != stateVersion {
			return fmt.Errorf("state of merges: %w %d", fields.ErrVersion, restored.Version)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.snapshot = restored
	return nil
}
