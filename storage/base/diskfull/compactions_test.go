package diskfull

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

// Compactions that have to wait for another one start when it ends.
func TestWaitingCompactionsRun(t *testing.T) {
	options := &pebble.Options{FS: vfs.NewMem(), FormatMajorVersion: Format, DisableAutomaticCompactions: true}
	options.Experimental.CompactionScheduler = Compactions()
	db, err := pebble.Open("store", options)
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	const ranges = 8
	for range 3 { // Tables of all ranges overlap, so that each has something to compact.
		for i := range ranges {
			require.NoError(t, db.Set(fmt.Appendf(nil, "%d", i), []byte("value"), pebble.NoSync))
		}
		require.NoError(t, db.Flush())
	}
	var g errgroup.Group
	for i := range ranges {
		g.Go(func() error {
			return db.Compact(t.Context(), fmt.Appendf(nil, "%d", i), fmt.Appendf(nil, "%d~", i), false)
		})
	}
	require.NoError(t, g.Wait())
	require.Zero(t, db.Metrics().Levels[0].TablesCount)
	require.Positive(t, db.Metrics().Compact.Count)
}
