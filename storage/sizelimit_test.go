package storage

import (
	"math"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func TestSizeCutIsWhatRetentionDrops(t *testing.T) {
	const slots, dropped = 5, 2
	db := run(t, vfs.NewMem(), Options{Retention: century})
	fill(t, db.DB, slots)
	began, parts := time.Now(), retainedOf(db.parts.snapshot())
	requireCut := func(since time.Time, before int64) {
		t.Helper()
		cut, err := db.SizeCut(since.UnixMilli())
		require.NoError(t, err)
		require.Equal(t, SizeCut{Before: before}, cut)
	}
	requireCut(began, math.MinInt64)

	limited := *db.retention.Load()
	for _, p := range parts[dropped:] {
		limited.Bytes += p.bytes
	}
	db.retention.Store(&limited)
	want := parts[dropped-1].maxT + 1
	requireCut(began, want)

	db.maintenance.Lock()
	err := db.retainLocked(t.Context(), time.Now())
	db.maintenance.Unlock()
	require.NoError(t, err)
	require.Len(t, db.parts.snapshot(), slots-dropped)
	requireCut(began, want)
	requireCut(time.Now().Add(time.Second), math.MinInt64)
}
