package feed

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestCheckpointsOfRelease030 reads the states of the backup and of remote write as that release wrote them.
func TestCheckpointsOfRelease030(t *testing.T) {
	const (
		sender = `{"version":1,"number":3,"stamp":null,"at":0,"checkpoint":{"queues":{}}}`
		backup = `{"version":1,"number":3,"stamp":"AaQ=","at":5,"owed":[{"mint":1,"maxt":2,"changed":"all"}],`
	)
	for text, want := range map[string]string{
		sender: sender,
		// No release reads the backup's "stored".
		backup + `"stored":-4539974400000,"checkpoint":{"began":4}}`: backup + `"checkpoint":{"began":4}}`,
	} {
		s := NewState[Checkpointed]("reader", "cursor of reader")
		require.NoError(t, s.Restore([]byte(text)))
		snapshot, err := s.Snapshot()
		require.NoError(t, err)
		require.Equal(t, want, string(snapshot))
	}
}

func TestCommit(t *testing.T) {
	s := NewState[Cursor]("reader", "cursor of reader")
	propose := func(_ context.Context, state string, command []byte) ([]byte, error) {
		require.Equal(t, "reader", state)
		return s.Apply(command), nil
	}
	require.NoError(t, s.Commit(t.Context(), propose, Cursor{Number: 1, At: 5}))
	require.ErrorIs(t, s.Commit(t.Context(), propose, Cursor{Number: 1, At: 6}), ErrOutdated)
	require.Equal(t, Cursor{Number: 1, At: 5}, s.Cursor())
	require.ErrorContains(t, s.Restore([]byte("{")), "cursor of reader")
}
