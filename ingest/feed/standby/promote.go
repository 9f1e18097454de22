package standby

import (
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/barograph-db/barograph/ingest/feed"
	"github.com/barograph-db/barograph/storage/backoff"
)

// ErrEmpty is returned by Promote if the standby has no samples yet.
var ErrEmpty = errors.New("this standby has no samples of its region yet")

// promote makes the standby the region itself. It does nothing if it is already.
func promote(ctx context.Context, s *State, propose feed.Proposer, at time.Time) error {
	return change(ctx, s, propose, func(m Cursor) (Cursor, error) {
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

// change repeats a change until no other cursor is faster.
func change(ctx context.Context, s *State, propose feed.Proposer, do func(Cursor) (Cursor, error)) error {
	for {
		before := s.Cursor()
		next, err := do(before)
		if err != nil || next.Number == before.Number {
			return err
		}
		if err := s.Commit(ctx, propose, next); !errors.Is(err, feed.ErrOutdated) {
			return err
		}
		if !backoff.Sleep(ctx, leadEvery/10) { // This node has yet to learn of the other cursor.
			return ctx.Err()
		}
	}
}

// Change commits what edit makes of the cursor, unless that is the same, and returns the result. edit is called again if another
// cursor is faster. This node may apply the result later.
func (c *Cluster) Change(ctx context.Context, edit func(*Cursor) error) (next Cursor, _ error) {
	err := change(ctx, c.state, c.propose, func(before Cursor) (Cursor, error) {
		next = before
		err := edit(&next)
		if !reflect.DeepEqual(next, before) {
			next.Number++
		}
		return next, err
	})
	return next, err
}
