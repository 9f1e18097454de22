package protocol

import (
	"os"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/durable"
)

func TestCache(t *testing.T) {
	for text, want := range map[string]struct {
		version uint8
		err     error
	}{
		`{"cluster":"prod","protocol":8}`:              {version: 8},
		`{"cluster":"other","protocol":8}`:             {},
		`{"cluster":"prod","protocol":8`:               {},
		`{"cluster":"prod","protocol":200,"new":true}`: {err: ErrTooNew},
	} {
		fs := vfs.NewMem()
		require.NoError(t, durable.Replace(fs, "/version", []byte(text)))
		cached, err := ReadCached(fs, "/")
		require.ErrorIs(t, err, want.err, text)
		require.Equal(t, want.version, cached.For("prod"), text)
	}
}

func TestTableNamesThisRelease(t *testing.T) {
	version, err := os.ReadFile("../../VERSION")
	require.NoError(t, err)
	minor := strings.TrimSuffix(Release(Current), "0")
	require.True(t, strings.HasPrefix(string(version), minor), "release %s has the protocol of %s", version, Release(Current))
}
