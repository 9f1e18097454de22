package grouping

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

// Merged follows the lists, also when it has missed more changes than the index remembers.
func TestMergedFollowsTheLists(t *testing.T) {
	for _, laterChanges := range []int{0, maxRecent - 1, maxRecent} {
		file, _, err := OpenFile(vfs.NewMem(), "")
		require.NoError(t, err)
		put := func(g Group, stay ...series.Fingerprint) {
			require.NoError(t, file.Put(t.Context(), g, List{Stay: stay}.Append(nil)))
		}
		relabeled, plain := Of(map[string]string{"job": "relabeled"}), Of(map[string]string{"job": "plain"})
		merged := NewMerged(file, func(g Group) bool { return g == relabeled })
		holder := func(fp series.Fingerprint) Group {
			g, _ := merged.Find(fp, func(Group) bool { return true })
			return g
		}

		put(plain, 1)
		require.False(t, merged.Refresh())
		put(relabeled, 1)
		require.True(t, merged.Refresh())
		require.Equal(t, relabeled, holder(1))

		put(relabeled, 2)
		for range laterChanges {
			put(plain, 1)
		}
		require.True(t, merged.Refresh())
		require.Empty(t, holder(1))
		require.Equal(t, relabeled, holder(2))

		require.NoError(t, file.Put(t.Context(), relabeled, nil))
		require.False(t, merged.Refresh())
		require.NoError(t, file.Close())
	}
}
