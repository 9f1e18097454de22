package filemode

import (
	"io/fs"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExcludeOthers(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("file", nil, 0o600))
	require.NoError(t, os.Mkdir("folder", 0o700))
	require.NoError(t, syscall.Mkfifo("pipe", 0o600))

	for path, mode := range map[string]struct{ before, after fs.FileMode }{
		"file":   {before: 0o666, after: 0o660},
		"folder": {before: fs.ModeSetgid | 0o775, after: fs.ModeDir | fs.ModeSetgid | 0o770},
		"pipe":   {before: 0o666, after: fs.ModeNamedPipe | 0o666},
	} {
		require.NoError(t, os.Chmod(path, mode.before))
		require.NoError(t, ExcludeOthers(path))
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.Equal(t, mode.after, info.Mode(), path)
	}
}
