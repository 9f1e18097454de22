package retentionrules

import (
	"encoding/json"
	"fmt"
	"sync"

	"github.com/barograph-db/barograph/storage/expiry"
)

const (
	// StateName is the name of State in the replicated state of a cluster.
	StateName = "retention"
	version   = 1
)

// State has the policies of a cluster. It implements consensus.State; a command is a whole record.
type State struct {
	changed chan struct{} // has an element after a change
	mu      struct {
		sync.Mutex
		record record
	}
}

// NewState returns a State without rules.
func NewState() *State { return &State{changed: make(chan struct{}, 1)} }

// History returns the policies.
func (s *State) History() expiry.History { return s.record().History }

func (s *State) record() record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.record
}

func (s *State) set(r record) {
	s.mu.Lock()
	s.mu.record = r
	s.mu.Unlock()
	s.poke()
}

// poke wakes the Keeper.
func (s *State) poke() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

func decode(text []byte) (r record, err error) {
	if err = json.Unmarshal(text, &r); err == nil && r.Version != version {
		err = fmt.Errorf("they have version %d, but this node supports %d", r.Version, version)
	}
	if err != nil {
		return record{}, fmt.Errorf("read retention rules: %w", err)
	}
	return r, nil
}

// Reads implements consensus.State.
func (s *State) Reads(command []byte) error {
	var head struct{ Version int }
	if json.Unmarshal(command, &head) == nil && head.Version > version {
		return fmt.Errorf("retention rules have version %d, but this node supports %d", head.Version, version)
	}
	return nil // Apply rejects commands that no version can read.
}

// Apply implements consensus.State. The result is empty, or says why the command was rejected.
func (s *State) Apply(command []byte) []byte {
	r, err := decode(command)
	if err != nil {
		return []byte(err.Error())
	}
	if r.Serial != s.record().Serial+1 {
		return []byte("the retention rules have changed meanwhile")
	}
	s.set(r)
	return nil
}

// Snapshot implements consensus.State.
func (s *State) Snapshot() ([]byte, error) {
	if r := s.record(); r.Serial > 0 {
		return json.Marshal(r)
	}
	return nil, nil
}

// Restore implements consensus.State.
func (s *State) Restore(snapshot []byte) (err error) {
	var r record
	if len(snapshot) > 0 {
		if r, err = decode(snapshot); err != nil {
			return err
		}
	}
	s.set(r)
	return nil
}
