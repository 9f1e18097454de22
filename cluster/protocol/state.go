package protocol

import (
	"fmt"
	"sync/atomic"
)

// StateName is the name of State in the Raft group.
const StateName = "version"

// State is the version that Raft has recorded. It implements consensus.State. Commands and snapshots are one byte: the version.
type State struct{ version atomic.Uint32 }

// Version returns the recorded version, or 0 if there is none.
func (s *State) Version() uint8 { return uint8(s.version.Load()) }

// Command returns the command that raises the recorded version.
func Command(version uint8) []byte { return []byte{version} }

// Reads implements consensus.State.
func (s *State) Reads(command []byte) error {
	switch {
	case len(command) > 0 && command[0] > Current:
		return ErrTooNew
	case len(command) != 1:
		return fmt.Errorf("a version has one byte, not %d", len(command))
	}
	return nil
}

// Apply implements consensus.State.
func (s *State) Apply(command []byte) []byte {
	s.version.Store(uint32(max(s.Version(), command[0])))
	return nil
}

// Snapshot implements consensus.State.
func (s *State) Snapshot() ([]byte, error) {
	if s.Version() == 0 {
		return nil, nil
	}
	return Command(s.Version()), nil
}

// Restore implements consensus.State.
func (s *State) Restore(snapshot []byte) error {
	if len(snapshot) == 0 {
		s.version.Store(0)
		return nil
	}
	if err := s.Reads(snapshot); err != nil {
		return err
	}
	s.version.Store(uint32(snapshot[0]))
	return nil
}
