package feed

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/changes"
)

func FuzzStamp(f *testing.F) {
	f.Add(stamp{at: 1, deleted: 2, stamps: map[placement.NodeID]changes.Stamp{{3}: {Life: 4, Count: 5}}}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, err := decodeStamp(b); err == nil {
			again, err := decodeStamp(c.encode())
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

func FuzzPartitions(f *testing.F) {
	for _, p := range []Partitions{{}, AllPartitions(), OnePartition(200)} {
		text, err := p.MarshalText()
		require.NoError(f, err)
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var p, again Partitions
		if p.UnmarshalText(text) == nil {
			text, err := p.MarshalText()
			require.NoError(t, err)
			require.NoError(t, again.UnmarshalText(text))
			require.Equal(t, p, again)
		}
	})
}

// FuzzState checks that a state that has accepted a command survives a snapshot.
func FuzzState(f *testing.F) {
	f.Add([]byte(`{"version": 1, "number": 1, "stamp": "AQ==", "at": 2, "checkpoint": {}}`))
	f.Add([]byte(`{"version": 1, "number": 1, "owed": [{}, null]}`))
	f.Fuzz(func(t *testing.T, command []byte) {
		var s, restored State[Checkpointed]
		if s.Reads(command) != nil || string(s.Apply(command)) != accepted {
			return
		}
		snapshot, err := s.Snapshot()
		require.NoError(t, err)
		require.NoError(t, restored.Restore(snapshot))
		again, err := restored.Snapshot()
		require.NoError(t, err)
		require.Equal(t, snapshot, again)
	})
}
