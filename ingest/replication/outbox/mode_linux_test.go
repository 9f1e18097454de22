package outbox

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOtherUsersCannotReadHints(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox")
	o, err := Open(Options{Dir: dir})
	require.NoError(t, err)
	require.NoError(t, o.Close())

	info, err := os.Stat(dir)
	require.NoError(t, err)
	require.Zero(t, info.Mode().Perm()&^0o750)
}
