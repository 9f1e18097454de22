package merge

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestPause(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, true, pushed, nil)
		require.NoError(t, s.duringPause(t.Context(), func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, 3*leaseDuration)
			defer cancel()
			require.False(t, s.opts.State.BetweenPauses(ctx, func() {}), "the lease is renewed")
			return nil
		}))

		// A node takes a lease during a read, and crashes.
		var reads []time.Duration
		began := time.Now()
		require.True(t, s.opts.State.BetweenPauses(t.Context(), func() {
			if reads == nil {
				require.NoError(t, s.lease(t.Context(), "crashed", leaseDuration))
			}
			reads = append(reads, time.Since(began))
		}))
		require.Equal(t, []time.Duration{0, leaseDuration}, reads)
	})
}

func TestStateFormat(t *testing.T) {
	var s, restored State
	encoded, err := s.Snapshot()
	require.NoError(t, err)
	require.Empty(t, encoded)

	require.Empty(t, s.Apply([]byte(`{"version":1,"holder":"a","at":1000,"until":31000}`)))
	encoded, err = s.Snapshot()
	require.NoError(t, err)
	require.JSONEq(t, `{"version":1,"revision":1,"leases":{"a":31000}}`, string(encoded))
	require.NoError(t, restored.Restore(encoded))
	require.Equal(t, s.mu.snapshot, restored.mu.snapshot)

	require.ErrorIs(t, s.Reads([]byte(`{"version":2}`)), fields.ErrVersion)
	require.ErrorIs(t, s.Restore([]byte(`{"version":2}`)), fields.ErrVersion)
}
