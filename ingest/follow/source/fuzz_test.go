package source

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/changes"
)

func FuzzCursor(f *testing.F) {
	f.Add(cursor{at: 1, deleted: 2, stamps: map[placement.NodeID]changes.Stamp{{3}: {Life: 4, Count: 5}}}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, err := decodeCursor(b); err == nil {
			again, err := decodeCursor(c.encode())
			require.NoError(t, err)
			require.Equal(t, c, again)
		}
	})
}

// FuzzDeletions restores a snapshot and applies a command. The result must survive another snapshot.
func FuzzDeletions(f *testing.F) {
	f.Add([]byte{}, []byte(`{"version": 1, "at": 3, "mint": 1, "maxt": 2, "matchers": [{"type": 2, "name": "job", "value": "a.*"}]}`))
	f.Add([]byte(`{"version": 1, "last": 7, "recent": [{"at": 9}]}`), []byte(`{}`))
	f.Fuzz(func(t *testing.T, snapshot, command []byte) {
		var s, restored Deletions
		if s.Restore(snapshot) != nil || s.Reads(command) != nil {
			return
		}
		s.Apply(command)
		snapshot, err := s.Snapshot()
		require.NoError(t, err)
		require.NoError(t, restored.Restore(snapshot))
		require.Len(t, restored.All(), len(s.All()))
	})
}
