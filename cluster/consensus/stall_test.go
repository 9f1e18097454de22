package consensus

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// A leader whose syncs hang goes on sending heartbeats (https://github.com/hashicorp/raft/issues/503).
func TestLeaderWithAStalledDisk(t *testing.T) {
	for name, notice := range map[string]func(leader *node){
		"it is told":           func(leader *node) { leader.SetStalled(true) },
		"its entry is overdue": func(*node) { time.Sleep(2 * time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := newTestCluster(t)
				var stalled atomic.Int32 // the number of a node
				r.tune = func(o *Options) {
					n := int32(o.ID[0])
					o.FS = errorfs.Wrap(o.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
						for op.Kind == errorfs.OpFileSync && stalled.Load() == n {
							time.Sleep(time.Second)
						}
						return nil
					}))
				}
				sick := r.bootstrap(3)
				defer r.stopAll()

				stalled.Store(int32(sick.n))
				defer stalled.Store(0)
				ctx, cancel := context.WithTimeout(t.Context(), commitTimeout-time.Second)
				defer cancel()
				_, err := sick.Propose(ctx, "list", []byte("pending"))
				require.ErrorIs(t, err, ErrLost)
				require.True(t, sick.Leading())

				notice(sick)
				_, hasLeader := sick.Leader()
				require.False(t, hasLeader)
				successor := r.leader()
				require.NotEqual(t, sick.n, successor.n)
				successor.propose("after")

				stalled.Store(0)
				sick.SetStalled(false)
				until(t, "the former leader follows", func() bool { return slices.Contains(sick.state.all(), "after") })
				require.False(t, sick.Stuck())
			})
		})
	}
}
