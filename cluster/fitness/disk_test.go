package fitness

import (
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestFrozenTimeIsNoStall(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d := NewDisk(vfs.NewMem(), nil)
		began := time.Now()
		reportAfter := func(gap time.Duration) {
			time.Sleep(gap)
			d.recordSlow(vfs.DiskSlowInfo{Path: "wal", OpType: vfs.OpTypeSync, Duration: time.Since(began)})
		}

		reportAfter(2 * time.Second)
		reportAfter(time.Hour)
		require.Equal(t, 2*time.Second+maxReportGap, d.stall())
		reportAfter(2 * time.Second)
		require.Equal(t, 4*time.Second+maxReportGap, d.stall(), "the stall goes on")

		began = time.Now()
		reportAfter(2 * time.Second)
		require.Equal(t, 2*time.Second, d.stall(), "slow operations don't add up")

		time.Sleep(endedAfter)
		require.Zero(t, d.stall())
	})
}

func TestFailureIsAnnouncedFirst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		failing := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			return map[errorfs.OpKind]error{errorfs.OpFileWrite: syscall.ENOSPC, errorfs.OpFileSync: syscall.EIO}[op.Kind]
		}))
		var announcements atomic.Int32
		d := NewDisk(failing, func() {
			time.Sleep(time.Second)
			announcements.Add(1)
		})
		defer d.Close()

		for round := range int32(2) {
			var syncs sync.WaitGroup
			for _, name := range []string{"wal", "raft"} {
				f, err := d.Create(name, vfs.WriteCategoryUnspecified)
				require.NoError(t, err)
				_, err = f.Write([]byte{1})
				require.ErrorIs(t, err, syscall.ENOSPC)
				require.Equal(t, round, announcements.Load(), "a full disk has not failed")

				syncs.Go(func() {
					assert.ErrorIs(t, f.Sync(), syscall.EIO)
					assert.Equal(t, round+1, announcements.Load())
					assert.NoError(t, f.Close())
					assert.ErrorIs(t, f.Close(), os.ErrClosed)
				})
			}
			syncs.Wait()

			require.ErrorIs(t, d.Failure(), syscall.EIO)
			time.Sleep(recoveryTime)
			require.NoError(t, d.Failure())
		}
	})
}
