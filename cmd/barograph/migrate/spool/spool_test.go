//go:build !race

package spool

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each bucket returns its own records in order, whether they are in memory or in the file, and no file is visible.
func TestBuckets(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	for _, limit := range []int{0, 100, 1 << 20} {
		s := New(limit)
		buckets, want := []*Bucket{s.NewBucket(), s.NewBucket(), s.NewBucket(), s.NewBucket()}, make([]string, 4)
		for i := range 500 {
			record, to := fmt.Sprint(i, ";"), i*i%3 // The last two stay empty.
			require.NoError(t, buckets[to].Append([]byte(record)))
			require.LessOrEqual(t, len(buckets[0].buf)+len(buckets[1].buf), limit)
			want[to] += record
		}
		require.Equal(t, limit < 1<<20, s.file != nil)
		for i, b := range buckets {
			var got string
			for block, err := range b.Blocks() {
				require.NoError(t, err)
				require.True(t, strings.HasSuffix(string(block), ";"), "a block ends with a whole record")
				got += string(block)
			}
			require.Equal(t, want[i], got)
		}
		files, err := os.ReadDir(dir)
		require.NoError(t, err)
		require.Empty(t, files)
		require.NoError(t, s.Close())
	}
}

func TestUnusableDirectory(t *testing.T) {
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	s := New(3)
	b := s.NewBucket()
	require.NoError(t, b.Append([]byte("abc")))
	require.ErrorContains(t, b.Append([]byte("d")), "set TMPDIR")
	require.NoError(t, s.Close())
}
