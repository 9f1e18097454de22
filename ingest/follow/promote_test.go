package follow

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestPromote(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, at := NewState(), time.Now()
		proposals := 0
		propose := func(_ context.Context, command []byte) ([]byte, error) {
			proposals++
			return s.Apply(command), nil
		}
		require.ErrorIs(t, s.Promote(t.Context(), propose, at), ErrEmpty)
		require.NoError(t, s.Demote(t.Context(), propose))
		require.Zero(t, proposals, "it is a copy already")

		followed := Cursor{Number: 1, Stamp: []byte{1}, At: at.Add(-time.Minute).UnixMilli()}
		s.Apply(followed.encode())
		// The node that follows is faster.
		require.NoError(t, s.Promote(t.Context(), func(ctx context.Context, command []byte) ([]byte, error) {
			if proposals == 0 {
				next := followed
				next.Number++
				s.Apply(next.encode())
			}
			return propose(ctx, command)
		}, at))
		require.Equal(t, 2, proposals)
		m := s.Cursor()
		require.Equal(t, at.UnixMilli(), m.Promoted)
		require.Equal(t, followed.At, m.Until(), "rules continue from then")
		require.NoError(t, s.Promote(t.Context(), propose, at.Add(time.Second)))
		require.Equal(t, m, s.Cursor())

		lost := errors.New("no leader")
		require.ErrorIs(t, s.Demote(t.Context(), func(context.Context, []byte) ([]byte, error) { return nil, lost }), lost)
		require.NoError(t, s.Demote(t.Context(), propose))
		require.Equal(t, Cursor{Number: m.Number + 1}, s.Cursor(), "everything is compared again")
	})
}

// TestPromotedFollowsNoMore has a promoted copy leave the region alone.
func TestPromotedFollowsNoMore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.write(time.Now())
		time.Sleep(150 * time.Second) // between two rounds
		m := w.state.Cursor()
		require.NotZero(t, m.At)
		require.NoError(t, w.state.Promote(t.Context(), func(_ context.Context, command []byte) ([]byte, error) { return w.state.Apply(command), nil }, time.Now()))
		received := w.received()
		w.write(time.Now())
		time.Sleep(10 * time.Minute)
		require.Equal(t, received, w.received())
		require.Positive(t, w.lacks())
	})
}
