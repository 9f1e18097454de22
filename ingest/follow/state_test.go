package follow

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/follow/wire"
	"github.com/barograph-db/barograph/storage/fields"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

func TestGoldenState(t *testing.T) {
	s := NewState()
	empty, err := s.Snapshot()
	require.NoError(t, err)
	require.Empty(t, empty, "older nodes can read snapshots without a mark")
	var text []string
	first := Cursor{Number: 1, Stamp: []byte{1, 164}, At: 1767225600000}
	second := first
	second.Number, second.Backlog = 2, []BacklogRange{
		{Span: series.Span{Mint: 1, Maxt: 2}, Changed: wire.AllParts()}, {Span: series.Span{Mint: 5, Maxt: 6}, Changed: parts(0, 65), Doubtful: parts(255)},
	}
	for _, m := range []Cursor{first, first, second} {
		text = append(text, string(m.encode()), string(s.Apply(m.encode())))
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
