package standby

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/base/fields"
)

func TestRole(t *testing.T) {
	fs := vfs.NewMem()
	r, err := ReadRole(fs, "role.json")
	require.NoError(t, err)
	require.Zero(t, r, "a copy")
	_, differs := r.Next(Cursor{Number: 5, At: 7})
	require.False(t, differs)

	r, differs = r.Next(Cursor{Number: 8, At: 1767225600000, Promoted: 1767225700000})
	require.True(t, differs)
	require.NoError(t, r.Save(fs, "role.json"))
	text, err := durable.Read(fs, "role.json", maxRole)
	require.NoError(t, err)
	require.Equal(t, `{"version":1,"number":8,"promoted":1767225700000,"until":1767225600000}`+"\n", string(text))
	again, err := ReadRole(fs, "role.json")
	require.NoError(t, err)
	require.Equal(t, r, again)

	_, differs = r.Next(Cursor{Number: 7, At: 1767225600000})
	require.False(t, differs, "a mark from before, which a node has right after its start")
	r, differs = r.Next(Cursor{Number: 9})
	require.True(t, differs)
	require.Equal(t, Role{Version: 1, Number: 9}, r)

	require.NoError(t, durable.Replace(fs, "role.json", []byte(`{"version":2,"number":1}`)))
	_, err = ReadRole(fs, "role.json")
	require.ErrorIs(t, err, fields.ErrVersion)
}
