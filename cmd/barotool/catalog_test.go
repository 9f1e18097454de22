package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/storage/series"
)

func TestDumpOfACatalog(t *testing.T) {
	code, out, errs := do("dump", "../../cluster/catalog/testdata/v1/catalog")
	require.Zero(t, code, errs)
	require.Contains(t, out, `rule group "team/a": "name: a\n"`)
	require.Contains(t, out, `pushed group "{job=\"backup\"}": "2 series of {job=\"backup\"}"`)

	path := filepath.Join(t.TempDir(), catalog.FileName)
	require.NoError(t, os.WriteFile(path, []byte("\x01corrupt"), 0o600))
	code, out, _ = do("dump", path)
	require.Equal(t, 1, code)
	require.Contains(t, out, "checksum mismatch")
}

func TestDumpOfADeletionHasTheLimitsOfQueries(t *testing.T) {
	dump := func(regex string) (code int, out string) {
		matchers := []series.KeptMatcher{{Type: labels.MatchRegexp, Name: "job", Value: regex}}
		c := catalog.Catalog{Deletions: []catalog.Deletion{{Number: 1, Matchers: matchers}}}
		path := filepath.Join(t.TempDir(), catalog.FileName)
		require.NoError(t, os.WriteFile(path, c.Encode(), 0o600))
		code, out, _ = do("dump", path)
		return code, out
	}
	code, out := dump("a.*")
	require.Zero(t, code, out)
	require.Contains(t, out, `[job=~\"a.*\"]`)
	code, out = dump(strings.Repeat("a.{999}", 20))
	require.Equal(t, 1, code)
	require.Contains(t, out, "too complex")
}
