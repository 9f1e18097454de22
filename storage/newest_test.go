package storage

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

func TestNewest(t *testing.T) {
	fs, opts := vfs.NewMem(), Options{Retention: century}
	db := run(t, fs, opts)
	first, second := series.FromStrings("__name__", "m", "i", "0"), series.FromStrings("__name__", "m", "i", "1")
	refs := define(t, db.DB, 2)
	require.EqualValues(t, math.MinInt64, db.Newest(first))
	put(t, db.DB, row(refs[:1], longAgo+20, 1))
	put(t, db.DB, row(refs[:1], longAgo+10, 1))
	require.EqualValues(t, longAgo+20, db.Newest(first))
	require.EqualValues(t, math.MinInt64, db.Newest(second))

	require.NoError(t, db.Flush(context.Background()))
	db.stop()
	db = run(t, fs, opts)
	require.EqualValues(t, longAgo+20, db.Newest(first), "after a flush and a restart")
	db.head.GC()
	db.head.GC()
	require.GreaterOrEqual(t, db.Newest(first), longAgo+20, "after the series has left the head")

	now := time.Now().UnixMilli()
	put(t, db.DB, row(define(t, db.DB, 1), now, 1))
	require.NoError(t, db.Flush(context.Background()))
	require.Less(t, db.Newest(second), now-time.Minute.Milliseconds(), "a new series may have started just before a flush")
}
