package storage

import (
	"context"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestWaitForMerges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		db := run(t, vfs.NewMem(), Options{})
		addDays := func(n int64) {
			var parts []*part
			for day := range n {
				parts = append(parts, db.newPart(block.Meta{Part: keys.Part{Start: day * dayMillis}}))
			}
			db.parts.add(parts...)
		}
		wait := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute+time.Millisecond)
			defer cancel()
			return db.WaitForMerges(ctx)
		}
		waitDuringRewrite := func() error { return db.withRewriting(t.Context(), wait) }

		addDays(2 * maxUnmergedParts)
		addDays(maxUnmergedParts)
		require.NoError(t, waitDuringRewrite(), "the first part of a day does not count")

		addDays(1)
		require.NoError(t, wait(), "nothing is being merged")
		require.ErrorIs(t, waitDuringRewrite(), context.DeadlineExceeded)
		require.Equal(t, time.Minute.Seconds(), testutil.ToFloat64(db.metrics.mergeWait))

		time.AfterFunc(time.Minute/2, func() { db.parts.replace(db.parts.snapshot()[:1]) })
		require.NoError(t, waitDuringRewrite())
	})
}
