package standby

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/feed"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestPromote(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, at := NewState(), time.Now()
		proposals := 0
		propose := func(_ context.Context, _ string, proposed []byte) ([]byte, error) {
			proposals++
			return s.Apply(proposed), nil
		}
		require.ErrorIs(t, promote(t.Context(), s, propose, at), ErrEmpty)
		require.Zero(t, proposals)

		followed := Cursor{Cursor: feed.Cursor{Number: 1, Stamp: []byte{1}, At: at.Add(-time.Minute).UnixMilli()}}
		s.Apply(command(followed))
		// The node that follows is faster.
		require.NoError(t, promote(t.Context(), s, func(ctx context.Context, _ string, proposed []byte) ([]byte, error) {
			if proposals == 0 {
				next := followed
				next.Number++
				s.Apply(command(next))
			}
			return propose(ctx, StateName, proposed)
		}, at))
		require.Equal(t, 2, proposals)
		m := s.Cursor()
		require.Equal(t, at.UnixMilli(), m.Promoted)
		require.Equal(t, followed.At, m.Until(), "rules continue from then")
		require.NoError(t, promote(t.Context(), s, propose, at.Add(time.Second)))
		require.Equal(t, m, s.Cursor())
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
		require.NoError(t, promote(t.Context(), w.state, func(_ context.Context, _ string, proposed []byte) ([]byte, error) {
			return w.state.Apply(proposed), nil
		}, time.Now()))
		received := w.received()
		w.write(time.Now())
		time.Sleep(10 * time.Minute)
		require.Equal(t, received, w.received())
		require.Positive(t, w.lacks())
	})
}
