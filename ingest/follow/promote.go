package follow

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/storage/backoff"
)

// Proposer has the nodes of the standby agree on a command for State, and returns the result.
type Proposer func(ctx context.Context, command []byte) (result []byte, err error)

// ErrEmpty is returned by Promote if the standby has no samples yet.
var ErrEmpty = errors.New("this standby has no samples of its region yet")

// errOutdated is returned if another mark was agreed upon first.
var errOutdated = errors.New("another node has advanced the cursor meanwhile")

// Commit commits the cursor as the successor of the one with its number, and returns it with the next number.
func (m Cursor) Commit(ctx context.Context, propose Proposer) (Cursor, error) {
	m.Number++
	return m, m.agree(ctx, propose)
}

// agree has the nodes agree on the cursor after the present one.
func (m Cursor) agree(ctx context.Context, propose Proposer) error {
	result, err := propose(ctx, m.encode())
	switch {
	case err != nil:
		return fmt.Errorf("commit the cursor: %w", err)
	case string(result) == outdated:
		return errOutdated
	case string(result) != accepted:
		return fmt.Errorf("commit the cursor: %s", result)
	}
	return nil
}

// Promote makes the standby the region itself. It does nothing if it is already.
func (s *State) Promote(ctx context.Context, propose Proposer, at time.Time) error {
	return s.change(ctx, propose, func(m Cursor) (Cursor, error) {
		switch {
		case m.Promoted != 0:
			return m, nil
		case m.At == 0:
			return m, ErrEmpty
		}
		m.Promoted = at.UnixMilli()
		m.Number++
		return m, nil
	})
}

// Demote makes a promoted copy follow again. It compares all of its samples with those of the region, which may be another cluster now.
func (s *State) Demote(ctx context.Context, propose Proposer) error {
	return s.change(ctx, propose, func(m Cursor) (Cursor, error) {
		if m.Promoted == 0 {
			return m, nil
		}
		return Cursor{Number: m.Number + 1}, nil
	})
}

// change repeats a change until no other mark is faster.
func (s *State) change(ctx context.Context, propose Proposer, do func(Cursor) (Cursor, error)) error {
	for {
		before := s.Cursor()
		next, err := do(before)
		if err != nil || next.Number == before.Number {
			return err
		}
		if err := next.agree(ctx, propose); !errors.Is(err, errOutdated) {
			return err
		}
		if !backoff.Sleep(ctx, leadEvery/10) { // This node has yet to learn of the other mark.
			return ctx.Err()
		}
	}
}
