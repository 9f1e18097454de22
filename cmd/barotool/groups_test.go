package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/series"
)

func TestDumpOfGroups(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, grouping.FileName)
	f, _, err := grouping.OpenFile(vfs.Default, dir)
	require.NoError(t, err)
	a, b := grouping.Of(map[string]string{"job": "a"}), grouping.Of(map[string]string{"job": "b"})
	l := grouping.List{Common: series.FromStrings("job", "a"), Stay: []series.Fingerprint{1, 2}, Ends: []series.Fingerprint{3}}
	require.NoError(t, f.Put(t.Context(), a, l.Append(nil)))
	require.NoError(t, f.Put(t.Context(), b, nil))
	require.NoError(t, f.Close())
	code, out, errs := do("dump", path)
	require.Zero(t, code, errs)
	require.Equal(t, `{job="a"}: 2 series of {job="a"}: 0000000000000001 0000000000000002; ending: 0000000000000003
{job="b"} has ended
`, out)
	code, out, _ = do("dump", "--format=json", path)
	require.Zero(t, code)
	require.Contains(t, out, `{"type":"group","group":"{job=\"b\"}","ended":true}`)

	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, append(text, "torn"...), 0o600))
	code, out, _ = do("dump", path)
	require.Equal(t, 1, code)
	require.True(t, strings.HasSuffix(out, "damaged: pushed-groups: 4 bytes at the end\n"), out)
}
