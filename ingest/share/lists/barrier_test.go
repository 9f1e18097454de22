package lists

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestCatchUp(t *testing.T) {
	for lag, want := range map[time.Duration]error{0: nil, 2500 * time.Millisecond: nil, time.Minute: errBehind} {
		bubble.Test(t, func(t *testing.T) {
			leader, follower := NewState(), NewState()
			l := New(Options{
				Propose: func(_ context.Context, command []byte) ([]byte, error) {
					time.Sleep(time.Millisecond) // So the follower applies the commands in their order.
					time.AfterFunc(lag, func() { follower.Apply(command) })
					return leader.Apply(command), nil
				},
			})
			require.NoError(t, l.Put(t.Context(), "group", []byte("list")))

			require.ErrorIs(t, l.CatchUp(t.Context(), follower), want)
			require.Equal(t, want == nil, follower.Get("group") != nil)
			groups, _, changes := leader.Size()
			require.Equal(t, []int{1, 1}, []int{groups, int(changes)}, "a barrier changes nothing")
			require.Empty(t, follower.mu.barriers)
		})
	}
}
