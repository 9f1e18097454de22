package standby

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// command returns the command that commits a cursor.
func command(m Cursor) (text []byte) {
	_ = NewState().Commit(context.Background(), func(_ context.Context, _ string, command []byte) ([]byte, error) { // It has no result.
		text = command
		return nil, nil
	}, m)
	return text
}

// TestStateOfRelease030 reads and writes all fields as that release did.
func TestStateOfRelease030(t *testing.T) {
	const text = `{"version":1,"number":7,"stamp":"AaQ=","at":5,"owed":[{"mint":1,"maxt":2,"doubtful":"all"}],` +
		`"stored":3,"promoted":6,"primary":"east","replaced":4}`
	s := NewState()
	require.NoError(t, s.Restore([]byte(text)))
	require.Equal(t, Cursor{
		Number: 7, Stamp: []byte{1, 164}, At: 5, Backlog: feed.Backlog{{Mint: 1, Maxt: 2, Unverified: feed.AllPartitions()}},
		Stored: 3, Promoted: 6, Primary: "east", Replaced: 4,
	}, s.Cursor())
	require.Equal(t, text, string(command(s.Cursor())))
}

func TestGoldenState(t *testing.T) {
	s := NewState()
	empty, err := s.Snapshot()
	require.NoError(t, err)
	require.Empty(t, empty, "older nodes can read snapshots without a mark")
	var text []string
	first := Cursor{Number: 1, Stamp: []byte{1, 164}, At: 1767225600000}
	second := first
	second.Number, second.Backlog = 2, []feed.BacklogRange{
		{Mint: 1, Maxt: 2, Changed: feed.AllPartitions()}, {Mint: 5, Maxt: 6, Changed: parts(0, 65), Unverified: parts(255)},
	}
	for _, m := range []Cursor{first, first, second} {
		text = append(text, string(command(m)), string(s.Apply(command(m))))
	}
	require.Equal(t, second, s.Cursor())
	text = append(text, string(s.Apply([]byte("{}"))), "")
	golden.Equal(t, "testdata/state.txt", strings.Join(text, "\n"))

	snapshot, err := s.Snapshot()
	require.NoError(t, err)
	other := NewState()
	require.NoError(t, other.Restore(snapshot))
	require.Equal(t, second, other.Cursor())
	require.ErrorIs(t, other.Reads([]byte(`{"version":2}`)), fields.ErrVersion)
	require.NoError(t, other.Reads(snapshot))
	require.ErrorIs(t, other.Restore([]byte(`{"version":2}`)), fields.ErrVersion)
	require.Equal(t, second, other.Cursor())
	require.NoError(t, other.Restore(nil))
	require.Zero(t, other.Cursor())
}
