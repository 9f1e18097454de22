package standby

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestOwnLossIsCopiedAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var noticed atomic.Int64
		old := time.Now().Add(-time.Hour)
		w := newWorld(t, 1, func(w *world) {
			w.configure = func(_ int, opts *Options, _ *Settings) { opts.LossNoticed = noticed.Load }
			w.scrape(old)
		})
		time.Sleep(10 * time.Minute)
		require.Zero(t, w.lacks())

		everything := labels.MustNewMatcher(labels.MatchEqual, "__name__", "m")
		w.set(func() { require.NoError(t, w.copy.Delete(t.Context(), 0, time.Now().UnixMilli(), everything)) })
		time.Sleep(10 * time.Minute)
		require.NotZero(t, w.lacks(), "nothing has changed at the primary")

		noticed.Store(time.Now().UnixMilli())
		time.Sleep(10 * time.Minute)
		require.Zero(t, w.lacks())
	})
}
