package durable

import (
	"bytes"
	"os"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func TestReplace(t *testing.T) {
	fs := vfs.NewCrashableMem()
	_, err := Read(fs, "file", 10)
	require.ErrorIs(t, err, os.ErrNotExist)
	require.NoError(t, Replace(fs, "file", []byte("one")))
	require.NoError(t, Replace(fs, "file", []byte("another")))
	got, err := Read(fs.CrashClone(vfs.CrashCloneCfg{}), "file", 7)
	require.NoError(t, err)
	require.Equal(t, "another", string(got))
	_, err = Read(fs, "file", 6)
	require.Error(t, err)
}

func TestDecode(t *testing.T) {
	type state struct {
		Version int `json:"version"`
	}
	var got state
	require.NoError(t, Decode(Encode(state{3}), &got))
	require.Equal(t, state{3}, got)
	for text, message := range map[string]string{
		``:                          "EOF",
		`{"version":3`:              "unexpected EOF",
		`{"version":3,"more":1}`:    "unknown field",
		`{"version":3}{"version":4`: "more than one JSON value",
	} {
		require.ErrorContains(t, Decode([]byte(text), &got), message)
	}
	require.Panics(t, func() { Encode(func() {}) })
}

func TestMaybeChecked(t *testing.T) {
	type state struct {
		Before int `json:"before"`
	}
	const checkedVersion = 2
	plain, checked := Encode(state{1234}), EncodeChecked(checkedVersion, state{1234})
	for _, text := range [][]byte{plain, checked} {
		var got state
		require.NoError(t, DecodeMaybeChecked(text, checkedVersion, &got))
		require.Equal(t, state{1234}, got)
	}

	// No change of a bit may make the file pass for one without a checksum.
	for i := range checked {
		changed := bytes.Clone(checked)
		changed[i] ^= 1
		require.Error(t, DecodeMaybeChecked(changed, checkedVersion, new(state)), "%s", changed)
	}
}
