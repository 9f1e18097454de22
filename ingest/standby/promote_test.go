package standby

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func promoted(m Cursor) (Cursor, error) {
	m.Promoted = time.Now().UnixMilli()
	m.Number++
	return m, nil
}

func TestChangeIsRepeatedAfterAFasterOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, proposals := NewState(), 0
		followed := Cursor{Number: 1, Stamp: []byte{1}, At: time.Now().UnixMilli()}
		require.NoError(t, change(t.Context(), s, func(_ context.Context, _ string, proposed []byte) ([]byte, error) {
			if proposals == 0 {
				s.Apply(command(followed))
			}
			proposals++
			return s.Apply(proposed), nil
		}, func(m Cursor) (Cursor, error) {
			m.Stamp = []byte{1}
			return promoted(m)
		}))

		require.Equal(t, 2, proposals)
		require.NotZero(t, s.Cursor().Promoted)
		require.Equal(t, followed.At, s.Cursor().Until(), "rules continue from then")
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
		require.NoError(t, change(t.Context(), w.state, func(_ context.Context, _ string, proposed []byte) ([]byte, error) {
			return w.state.Apply(proposed), nil
		}, promoted))
		received := w.received()
		w.write(time.Now())
		time.Sleep(10 * time.Minute)
		require.Equal(t, received, w.received())
		require.Positive(t, w.lacks())
	})
}
