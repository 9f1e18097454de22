package standby

import (
	"context"
	"errors"
	"reflect"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// ErrEmpty means that a standby can't be promoted, because it has no samples yet.
var ErrEmpty = errors.New("this standby has no samples of its region yet")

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
	err := change(ctx, c.state, c.peers.Propose, func(before Cursor) (Cursor, error) {
		next = before
		err := edit(&next)
		if !reflect.DeepEqual(next, before) {
			next.Number++
		}
		return next, err
	})
	return next, err
}
