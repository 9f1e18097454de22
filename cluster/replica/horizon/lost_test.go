package horizon

import (
	"context"
	"log/slog"
	"math"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestConcurrentLossesEndWithTheLatest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, err := placement.Bootstrap(3, 3, peerstest.Members(3))
		require.NoError(t, err)
		cluster := peerstest.New(p)

		// Each node takes so long that all get the same epoch.
		epochAfter := func(_ context.Context, last uint64) (uint64, error) {
			time.Sleep(time.Second)
			return last + 1, nil
		}

		now := time.Now()
		var trackers []*Tracker
		var losing errgroup.Group
		for _, end := range []time.Time{now.Add(-day), now, now.Add(-2 * day)} {
			tracker := Open(Options{
				Peers: cluster.Add(), FS: vfs.NewMem(), Dir: "/", Logger: slog.New(slog.DiscardHandler),
				Oldest: func() int64 { return math.MaxInt64 }, Retention: func() time.Duration { return 30 * day },
			})
			trackers = append(trackers, tracker)
			losing.Go(func() error {
				return tracker.Lost(t.Context(), placement.Loss{Shards: bitmapOf(0).set(p.Bits), Before: end.UnixMilli()}, epochAfter)
			})
		}
		require.NoError(t, losing.Wait())

		for _, tracker := range trackers {
			_, lost := tracker.View()
			require.Equal(t, now.UnixMilli(), lost.Before)
		}
	})
}
