package storage

import (
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

// Other nodes forget what they have dropped as soon as this one says that it has nothing older.
func TestOldestRetainedDuringAFlush(t *testing.T) {
	var flushing atomic.Pointer[DB]
	var checked, missed atomic.Int64
	check := errorfs.InjectorFunc(func(errorfs.Op) error {
		if db := flushing.Load(); db != nil {
			checked.Add(1)
			if db.OldestRetained() > longAgo {
				missed.Add(1)
			}
		}
		return nil
	})
	db := run(t, errorfs.Wrap(vfs.NewMem(), check), Options{Retention: century})
	put(t, db.DB, row(define(t, db.DB, 10), longAgo, 1))

	flushing.Store(db.DB)
	require.NoError(t, db.Flush(t.Context()))
	flushing.Store(nil)

	require.Positive(t, checked.Load())
	require.Zero(t, missed.Load())
}
