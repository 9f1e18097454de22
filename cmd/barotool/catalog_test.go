package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/catalog"
)

func TestDumpOfACatalog(t *testing.T) {
	code, out, errs := do("dump", "../../ingest/catalog/testdata/v1/catalog")
	require.Zero(t, code, errs)
	require.Contains(t, out, `rule group "team/a": "name: a\n"`)
	require.Contains(t, out, `pushed group "{job=\"backup\"}": "2 series of {job=\"backup\"}"`)

	path := filepath.Join(t.TempDir(), catalog.FileName)
	require.NoError(t, os.WriteFile(path, []byte("\x01corrupt"), 0o600))
	code, out, _ = do("dump", path)
	require.Equal(t, 1, code)
	require.Contains(t, out, "checksum mismatch")
}
