package storage

import (
	"context"
	"math"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// pausedMove is a move of two series with a day of samples each, which has stopped at the first table of its part.
type pausedMove struct {
	*running
	t      *testing.T
	fs     vfs.FS
	finish func() // lets the move go on, and waits for it
}

// duringMove runs a test in a bubble, on the third day after that of the samples.
func duringMove(t *testing.T, test func(*pausedMove)) {
	bubble.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.UnixMilli(midnight + 3*dayMillis)))
		var pauseNext atomic.Bool
		paused, resume := make(chan struct{}), make(chan struct{})
		m := &pausedMove{t: t, fs: vfs.NewMem()}
		m.running = run(t, errorfs.Wrap(m.fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") && pauseNext.Swap(false) {
				close(paused)
				<-resume
			}
			return nil
		})), Options{Retention: century})

		pauseNext.Store(true)
		moved := make(chan error)
		go func() {
			_, err := m.Receive(t.Context(), chunk.SetOf(someDays(2, midnight, 1, time.Hour, everySeries)))
			moved <- err
		}()
		m.finish = sync.OnceFunc(func() {
			close(resume)
			require.NoError(t, <-moved)
		})
		defer m.finish()

		<-paused
		test(m)
	})
}

// requireLeft finishes the move, and checks which series the store has, also after a restart.
func (m *pausedMove) requireLeft(want ...string) {
	m.t.Helper()
	check := func(db *DB) {
		all := readAll(m.t, db)
		require.Len(m.t, all, len(want))
		for _, i := range want {
			require.Len(m.t, all[key(i)], 24)
		}
	}

	m.finish()
	check(m.DB)
	m.stop()
	check(run(m.t, m.fs, Options{Retention: century}).DB)
}

// requireWaiting checks that some work returns only once the move has finished.
func (m *pausedMove) requireWaiting(work func() error) {
	m.t.Helper()
	done := make(chan error, 1)
	go func() { done <- work() }()
	synctest.Wait()
	require.Empty(m.t, done)

	m.finish()
	require.NoError(m.t, <-done)
}

func TestFlushDoesNotWaitForAMove(t *testing.T) {
	duringMove(t, func(m *pausedMove) {
		put(m.t, m.DB, row(define(m.t, m.DB, 1), midnight+dayMillis, 1))
		require.NoError(m.t, m.Flush(m.t.Context()))
		require.Len(m.t, m.parts.snapshot(), 1)

		m.finish()
		require.Len(m.t, readAll(m.t, m.DB)[key("0")], 24+1)
	})
}

func TestDeletionDuringAMove(t *testing.T) {
	duringMove(t, func(m *pausedMove) {
		require.NoError(m.t, m.Delete(m.t.Context(), math.MinInt64, math.MaxInt64, equal("i", "0")))
		m.requireLeft("1")
	})
}

func TestCleanTombstonesWaitsForAMove(t *testing.T) {
	duringMove(t, func(m *pausedMove) {
		require.NoError(m.t, m.Delete(m.t.Context(), math.MinInt64, math.MaxInt64, equal("i", "0")))

		impatient, cancel := context.WithTimeout(m.t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(m.t, m.CleanTombstones(impatient), context.DeadlineExceeded)

		m.requireWaiting(func() error { return m.CleanTombstones(m.t.Context()) })
		require.Empty(m.t, m.deletes.all())
		m.requireLeft("1")
	})
}

// Maintenance finds no part to which the correction applies, but must keep it.
func TestCorrectionDuringAMove(t *testing.T) {
	duringMove(t, func(m *pausedMove) {
		erase := chunk.Correction{Fingerprint: series.Labels(key("0")).Fingerprint(), Mint: midnight, Maxt: midnight + dayMillis, Step: 1}
		encoded, _, err := chunk.Corrections{erase}.Encode(math.MaxInt)
		require.NoError(m.t, err)
		require.NoError(m.t, m.Correct(m.t.Context(), 0, encoded))

		m.Maintain(m.t.Context(), time.Now())
		m.requireLeft("1")
	})
}

// Maintenance finds no part to which the retired policy applies, but must keep it.
func TestRetiredPolicyDuringAMove(t *testing.T) {
	duringMove(t, func(m *pausedMove) {
		policy := expiry.Policy{Number: 1, Rules: expiry.Rules{keepFor(1, "i", "0")}, Today: midnight + 3*dayMillis}
		require.NoError(m.t, m.Expire(m.t.Context(), expiry.History{policy}))
		require.NoError(m.t, m.Expire(m.t.Context(), nil))

		m.Maintain(m.t.Context(), time.Now())
		m.requireLeft("1")
	})
}

// A drop only deletes samples that its caller could see, and may have saved in a snapshot.
func TestDropLeavesAnUnfinishedMove(t *testing.T) {
	duringMove(t, func(m *pausedMove) {
		held, err := m.Holdings(m.t.Context())
		require.NoError(m.t, err)
		require.Zero(m.t, held.Shards.Len())

		m.finish()
		require.NoError(m.t, m.DropShards(m.t.Context(), shardRange(0, 1<<DefaultShardBits), held.Before))
		m.requireLeft("0", "1")
	})
}

func TestMoveFixesTheShards(t *testing.T) {
	duringMove(t, func(m *pausedMove) {
		require.ErrorIs(m.t, m.SetShardBits(DefaultShardBits-1), ErrShardsFixed)
	})
}

func TestCloseWaitsForAMove(t *testing.T) {
	duringMove(t, func(m *pausedMove) {
		m.requireWaiting(m.Close)
		m.stop()
		require.Len(m.t, readAll(m.t, run(m.t, m.fs, Options{Retention: century}).DB), 2)
	})
}

func TestMoveOnManyCoresWritesOnePart(t *testing.T) {
	const enoughToShare = 1500 // series, so that chunk rows and index are written side by side
	sender := run(t, vfs.NewMem(), dueBy(december))
	var all []chunk.Series
	for _, s := range someDays(enoughToShare, midnight, 1, time.Hour, everySeries) {
		all = append(all, encoded(t, s.Labels, floats(midnight, midnight+hour/2, 15_000), 0))
	}
	sender.backfill(t, all...)

	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(16))
	db := run(t, vfs.NewMem(), dueBy(december))
	_, err := db.Receive(t.Context(), everythingOf(t, sender.DB))
	require.NoError(t, err)

	require.Equal(t, []keys.Tier{keys.M5}, db.tiers())
	require.EqualValues(t, enoughToShare, db.parts.snapshot()[0].days.Meta().Series)
	require.Equal(t, digests(t, sender.DB, midnight, december, 0), digests(t, db.DB, midnight, december, 0))
	require.Empty(t, buildFiles(t, db.DB))
}

func TestImportKeepsOnlySharedTimes(t *testing.T) {
	irregular, _ := chunk.EncodeFloats(nil, []int64{0, 15_003, 29_998, 45_011}, make([]float64, 4))
	column, err := irregular.AppendTimes(nil)
	require.NoError(t, err)
	times, err := chunk.DecodeTimes(column)
	require.NoError(t, err)

	chunks := []chunk.Chunk{{Times: times}, {Times: times}}
	run(t, vfs.NewMem(), Options{}).newImporting(&ImportInfo{}, changes.Copied).keepOnlySharedTimes(chunks)
	require.Less(t, chunks[0].Times.Size(), times.Size(), "the first use keeps no decoded timestamps")
	require.Same(t, times, chunks[1].Times)
}
