package feed

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/barograph-db/barograph/storage/base/fields"
)

const stateVersion = 1

// The results of a command, other than errors.
const (
	accepted = "accepted"
	outdated = "outdated"
)

// ErrOutdated is returned by Commit if another cursor was committed first.
var ErrOutdated = errors.New("another node has advanced the cursor meanwhile")

// Position is a struct that embeds Cursor, and adds the JSON fields of a reader.
type Position interface{ number() uint64 }

// Proposer applies a command to a replicated state on all nodes, and returns the result.
type Proposer func(ctx context.Context, state string, command []byte) (result []byte, err error)

// State has the committed cursor of a reader. It implements consensus.State. See docs/internals/formats/follow.md for its commands.
type State[P Position] struct {
	name, what string

	mu     sync.Mutex
	cursor P
}

// NewState returns an empty state, to be registered under a name. what describes it in errors.
func NewState[P Position](name, what string) *State[P] {
	return &State[P]{name: name, what: what}
}

// Cursor returns the committed cursor. It is read-only.
func (s *State[P]) Cursor() P {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cursor
}

// Reseed sets the cursor of a state that was reset, before its Raft group runs.
func (s *State[P]) Reseed(cursor P) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cursor = cursor
}

// Commit replaces the committed cursor by next, whose number must be one higher. After an error other than ErrOutdated it may
// have been committed all the same.
func (s *State[P]) Commit(ctx context.Context, propose Proposer, next P) error {
	command, err := encodeCursor(next)
	var result []byte
	if err == nil {
		result, err = propose(ctx, s.name, command)
	}
	switch {
	case err != nil:
		return fmt.Errorf("commit the cursor: %w", err)
	case string(result) == outdated:
		return ErrOutdated
	case string(result) != accepted:
		return fmt.Errorf("commit the cursor: %s", result)
	}
	return nil
}

// encodeCursor returns the JSON of a cursor, with the version as its first field.
func encodeCursor(p Position) ([]byte, error) {
	text, err := json.Marshal(p)
	if err != nil {
		return nil, err
	}
	return fmt.Appendf(nil, `{"version":%d,%s`, stateVersion, text[1:]), nil
}

func (s *State[P]) decode(command []byte) (p P, err error) {
	var header struct{ Version int }
	if err = json.Unmarshal(command, &header); err == nil && header.Version != stateVersion {
		err = fmt.Errorf("%w %d", fields.ErrVersion, header.Version)
	}
	if err == nil {
		err = json.Unmarshal(command, &p)
	}
	if err != nil {
		return p, fmt.Errorf("%s: %w", s.what, err)
	}
	return p, nil
}

// Reads implements consensus.State.
func (s *State[P]) Reads(command []byte) error {
	if _, err := s.decode(command); errors.Is(err, fields.ErrVersion) {
		return err
	}
	return nil
}

// Apply implements consensus.State: it accepts the successor of the committed cursor.
func (s *State[P]) Apply(command []byte) []byte {
	next, err := s.decode(command)
	if err != nil {
		return []byte(err.Error())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if next.number() != s.cursor.number()+1 {
		return []byte(outdated)
	}
	s.cursor = next
	return []byte(accepted)
}

// Snapshot implements consensus.State. It is empty before the first commit, so that older nodes can read it.
func (s *State[P]) Snapshot() ([]byte, error) {
	if p := s.Cursor(); p.number() > 0 {
		return encodeCursor(p)
	}
	return nil, nil
}

// Restore implements consensus.State.
func (s *State[P]) Restore(snapshot []byte) (err error) {
	var p P
	if len(snapshot) > 0 {
		if p, err = s.decode(snapshot); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cursor = p
	return nil
}
