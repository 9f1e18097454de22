package textfile

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGlob(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("rules", 0o755))
	require.NoError(t, os.WriteFile("rules/a.yml", nil, 0o644))
	require.NoError(t, os.Symlink("loop", "loop")) // Unlike a mode, this stops root too.

	for pattern, want := range map[string]struct {
		paths []string
		err   error
	}{
		"rules/*.yml":   {paths: []string{"rules/a.yml"}},
		"*/*.yml":       {paths: []string{"rules/a.yml"}},
		"*/*.json":      {},
		"rules/b.yml":   {},
		"rules/a.yml/*": {},
		"missing/*.yml": {},
		"loop/a.yml":    {err: syscall.ELOOP},
		"loop/*.yml":    {err: syscall.ELOOP},
		"loop/a*/b.yml": {err: syscall.ELOOP},
		"rules/[":       {err: filepath.ErrBadPattern},
	} {
		paths, err := Glob(pattern)
		require.ErrorIs(t, err, want.err, pattern)
		require.Equal(t, want.paths, paths, pattern)
	}
}
