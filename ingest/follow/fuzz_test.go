package follow

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// FuzzState checks that a state that has accepted a command survives a snapshot.
func FuzzState(f *testing.F) {
	f.Add(Cursor{Number: 1, Stamp: []byte{1}, At: 2, Primary: "east", Checkpoint: []byte(`{}`)}.encode())
	f.Add([]byte(`{"version": 1, "number": 1, "owed": [{}, null]}`))
	f.Fuzz(func(t *testing.T, command []byte) {
		var s, restored State
		if s.Reads(command) != nil || string(s.Apply(command)) != accepted {
			return
		}
		snapshot, err := s.Snapshot()
		require.NoError(t, err)
		require.NoError(t, restored.Restore(snapshot))
		require.Equal(t, snapshot, restored.Cursor().encode())
	})
}
