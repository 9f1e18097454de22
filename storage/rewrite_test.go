package storage

import (
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// pausing is the context of rewrites in a bubble. At each step, where one checks it, the rewrite may be paused for other work.
type pausing struct {
	context.Context
	t      *testing.T
	db     *DB
	choose func(step int) (work func())
	// patience is how long a pause lasts if the work waits for the rewrite.
	patience time.Duration
	// inspections says that those are paused in place of rewrites.
	inspections bool

	steps  int
	busy   atomic.Bool
	done   chan struct{} // of the last work
	waited bool          // some work has waited for the rewrite
}

func pauseRewrites(t *testing.T, db *DB, choose func(step int) func()) *pausing {
	return &pausing{Context: t.Context(), t: t, db: db, choose: choose, patience: time.Second}
}

func pauseAt(t *testing.T, db *DB, at int, work func()) *pausing {
	return pauseRewrites(t, db, func(step int) func() {
		if step == at {
			return work
		}
		return nil
	})
}

func (p *pausing) Err() error {
	if p.busy.Load() || !p.db.maintenance.TryLock() {
		return p.Context.Err()
	}
	running := p.db.rewriter.running
	p.db.maintenance.Unlock()

	if running != nil && running.writes() != p.inspections {
		p.steps++
		if work := p.choose(p.steps); work != nil {
			p.pause(work)
		}
	}
	return p.Context.Err()
}

func (p *pausing) pause(work func()) {
	done := make(chan struct{})
	p.done = done
	p.busy.Store(true)
	go func() {
		defer close(done)
		defer p.busy.Store(false)
		work()
	}()

	select {
	case <-done:
	case <-time.After(p.patience):
		p.waited = true
	}
}

func (p *pausing) wait() {
	if p.done != nil {
		<-p.done
	}
}

// requireOutcome checks that the work has abandoned one rewrite for a reason or, without a reason, has not waited at all.
func (p *pausing) requireOutcome(reason abandonReason) {
	p.t.Helper()
	require.NotNil(p.t, p.done, "no rewrite was paused")
	p.wait()
	require.Equal(p.t, reason != "", p.waited, "whether the work has waited")
	if reason != "" {
		require.Equal(p.t, 1.0, testutil.ToFloat64(p.db.metrics.abandoned.WithLabelValues(string(reason))))
	}
}

func buildFiles(t *testing.T, db *DB) []string {
	names, err := db.opts.FS.List(db.path(buildDir))
	require.NoError(t, err)
	return names
}

// While Run's own seal is stuck for hours, it goes on with checkpoints, the line, flushes and retention.
func TestRunDoesShortWorkDuringItsRewrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		today := time.Now().UnixMilli() // A bubble begins at midnight.
		var stickNext atomic.Bool
		stuck, resume := make(chan struct{}), make(chan struct{})
		fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpCreate && strings.Contains(op.Path, buildDir) && stickNext.Swap(false) {
				close(stuck)
				<-resume
			}
			return nil
		}))
		db, err := Open("data", Options{FS: fs, Retention: 74 * time.Hour, CheckpointBytes: 16 << 10})
		require.NoError(t, err)
		defer db.Close()
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		release := sync.OnceFunc(func() { close(resume) })
		defer release()
		wg.Go(func() { _ = db.Run(ctx) })

		refs := define(t, db, 1)
		expiring, sealed := today-3*dayMillis, today-2*dayMillis
		for _, at := range []int64{expiring, sealed, sealed + testSlot} {
			put(t, db, row(refs, at, 1))
		}
		require.NoError(t, db.Flush(ctx))
		stickNext.Store(true)
		<-stuck
		require.Equal(t, expiring, db.OldestRetained())

		stateAfter := func(d time.Duration) flushState {
			time.Sleep(d)
			db.maintenance.Lock()
			defer db.maintenance.Unlock()
			return db.flusher.state(time.Now())
		}
		refs = define(t, db, 1)
		for at := today; !planFlush(stateAfter(0)).checkpoint; at++ {
			put(t, db, row(refs, at, 1))
		}
		require.False(t, planFlush(stateAfter(2*maintainInterval)).checkpoint)
		require.Equal(t, today+testSlot, stateAfter(time.Hour).line)
		require.Equal(t, today+testSlot, stateAfter(db.opts.Grace).flushedBefore)
		require.Equal(t, sealed, db.OldestRetained())

		release()
		time.Sleep(maintainInterval)
		require.Equal(t, 1.0, testutil.ToFloat64(db.metrics.seals))
	})
}

func TestCorrectionDuringRewrite(t *testing.T) {
	for name, c := range map[string]struct {
		rewrite  func(*DB, context.Context) error
		day      int64
		abandons abandonReason
	}{
		"seal":                        {rewrite: (*DB).Seal, day: midnight},
		"downsampling":                {rewrite: (*DB).Downsample, day: midnight, abandons: samplesCorrected},
		"downsampling of another day": {rewrite: (*DB).Downsample, day: midnight + dayMillis},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newBusyStore(t, 1)
				erase := chunk.Correction{Fingerprint: series.Labels(key("0")).Fingerprint(), Mint: c.day, Maxt: c.day + hour, Step: 1}
				encoded, _, err := chunk.Corrections{erase}.Encode(math.MaxInt)
				require.NoError(t, err)

				ctx := pauseAt(t, s.DB, 1, func() {
					s.remove(func(at spot) bool { return at == spot{0, c.day + burstStep} }, func() error { return s.Correct(t.Context(), 0, encoded) })
				})
				require.NoError(t, c.rewrite(s.DB, ctx))
				ctx.requireOutcome(c.abandons)
				s.Maintain(t.Context(), time.Now())
				s.verify()
			})
		})
	}
}

// The result of the seal still has the deleted samples, so it must be cleaned before the tombstone goes.
func TestCleanTombstonesWaitsForAnOlderRewrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newBusyStore(t, 1)
		ctx := pauseAt(t, s.DB, 1, func() {
			s.deleteSome()
			require.NoError(t, s.CleanTombstones(t.Context()))
		})
		require.NoError(t, s.Seal(ctx))
		ctx.wait()
		require.Empty(t, s.deletes.all())
		s.verify()
	})
}

func TestCloseWaitsForARewrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newBusyStore(t, 1)
		ctx := pauseAt(t, s.DB, 1, s.stop)
		require.ErrorIs(t, s.Seal(ctx), ErrClosed, "the second day is not sealed any more")
		ctx.wait()
		require.True(t, ctx.waited)
		require.Equal(t, s.want, readBursts(t, run(t, s.disk, busyOptions(t)).DB))
	})
}

func TestRequestStopsWaitingForARewrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newBusyStore(t, 1)
		ctx := pauseAt(t, s.DB, 1, func() {
			impatient, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			require.ErrorIs(t, s.Downsample(impatient), context.DeadlineExceeded)
		})
		require.NoError(t, s.Seal(ctx))
		ctx.requireOutcome("")
	})
}

func TestRequestedRewriteHasLimitedAttempts(t *testing.T) {
	db := run(t, vfs.NewMem(), Options{})
	attempts := 0
	require.ErrorIs(t, db.withRewriting(t.Context(), func() error {
		attempts++
		return inputRemoved
	}), inputRemoved)
	require.Equal(t, maxRewriteAttempts, attempts)
}

func TestDownsampleDoesNotFollowAnImportForEver(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newBusyStore(t, 1)
		s.downsampleDays()
		merges := map[*longWork]bool{}
		ctx := pauseRewrites(t, s.DB, func(int) func() {
			if merges[s.rewriter.running] || len(merges) > 3 {
				return nil
			}
			merges[s.rewriter.running] = true
			return s.backfill
		})
		require.NoError(t, s.Downsample(ctx))
		require.Len(t, merges, 1)
	})
}

func TestShortWorkDuringAnInspection(t *testing.T) {
	for name, work := range map[string]func(*busyStore){
		"the rules change":         (*busyStore).expireSome,
		"parts are dropped":        (*busyStore).ageOutFirstDay,
		"the next part is dropped": func(s *busyStore) { s.quarantinePartAt(1) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newBusyStore(t, 1)
				s.expireSeries(busySeries) // It does not exist, so the sweep would rewrite nothing, and forget the retired rules.
				ctx := pauseAt(t, s.DB, 1, func() { work(s) })
				ctx.inspections = true
				listed := s.parts.snapshot()

				require.NoError(t, s.withRewriting(ctx, func() error { return s.sweeper.runDue(ctx, time.Now()) }))
				require.NotNil(t, ctx.done)
				ctx.wait()
				for _, p := range listed {
					require.False(t, p.gone && p.swept.Load() != nil, "part %s was read after its removal", p.Meta().Part)
				}
				s.verify()
			})
		})
	}
}

// Above the size limit, a raw day is downsampled in place of deleting old data, and does not wait for a month to be merged.
func TestSizeLimitPreemptsAMonthlyMerge(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newBusyStore(t, 1)
		s.downsampleDays()
		recent := floor(time.Now().UnixMilli(), dayMillis) - 3*dayMillis
		_, err := s.Import(t.Context(), chunk.SetOf(someDays(busySeries, recent, 1, 30*time.Second, everySeries)))
		require.NoError(t, err)
		s.Maintain(t.Context(), time.Now().Add(-trial))

		ctx := pauseAt(t, s.DB, 1, func() {
			require.NoError(t, s.SetRetention(Retention{Tiers: fiveMinutes(century), Bytes: s.Extent().Bytes - 1}))
			time.Sleep(maintainInterval)
			s.maintainBesideRewrite(t.Context())
		})
		ctx.patience = 2 * maintainInterval
		s.Maintain(ctx, time.Now())
		ctx.requireOutcome(sizeExceeded)

		s.Maintain(t.Context(), time.Now())
		require.Equal(t, []keys.Tier{keys.M5, keys.M5, keys.M5}, s.tiers())
		s.Maintain(t.Context(), time.Now())
		require.Equal(t, []keys.Tier{keys.M5, keys.M5}, s.tiers())
		require.Zero(t, testutil.ToFloat64(s.metrics.retained))
	})
}

// tightStore has a day to seal and a sample to flush. Its disk refuses the tables of that flush while noRoom says so.
func tightStore(t *testing.T, noRoom func(*DB) bool) (*DB, *meteredFS) {
	time.Sleep(time.Until(time.UnixMilli(midnight + 2*dayMillis)))
	now := time.Now().UnixMilli()
	var db *DB
	disk := &meteredFS{FS: errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && strings.Contains(op.Path, strconv.FormatInt(now, 10)) && noRoom(db) {
			return syscall.ENOSPC
		}
		return nil
	}))}
	disk.free.Store(1 << 30)

	db = run(t, disk, Options{Retention: century}).DB
	putTwoSlots(t, db, 3)
	require.NoError(t, db.Flush(t.Context()))
	put(t, db, row(define(t, db, 1), now, 1))
	return db, disk
}

func TestFlushTakesTheSpaceOfARewrite(t *testing.T) {
	var last int
	bubble.Test(t, func(t *testing.T) {
		db, _ := tightStore(t, nil)
		ctx := pauseAt(t, db, 0, nil)
		require.NoError(t, db.Seal(ctx))
		last = ctx.steps
	})

	for _, step := range []int{last / 2, last} { // After the last step, the result is complete.
		bubble.Test(t, func(t *testing.T) {
			db, _ := tightStore(t, func(db *DB) bool {
				return slices.ContainsFunc(buildFiles(t, db), func(name string) bool { return strings.Contains(name, strconv.FormatInt(midnight, 10)) })
			})
			want := readAll(t, db)
			ctx := pauseAt(t, db, step, func() { require.NoError(t, db.Flush(t.Context())) })
			require.ErrorIs(t, db.Seal(ctx), ErrFull)
			ctx.requireOutcome(spaceNeeded)
			require.Equal(t, want, readAll(t, db))
		})
	}
}

// Otherwise the retries of such a flush would prevent every rewrite that frees space.
func TestFlushThatDoesNotFitAnywayLeavesARewriteAlone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const needed = 2 << 30
		db, disk := tightStore(t, func(db *DB) bool { return db.room(needed) != nil })
		require.ErrorIs(t, db.Flush(t.Context()), syscall.ENOSPC)

		ctx := pauseAt(t, db, 1, func() {
			require.ErrorIs(t, db.Flush(t.Context()), ErrFull)
			disk.free.Store(needed)
			require.NoError(t, db.Flush(t.Context()))
		})
		require.NoError(t, db.Seal(ctx))
		ctx.requireOutcome("")
	})
}

func TestSealLeavesTheReserve(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		db, disk := tightStore(t, nil)
		ctx := pauseAt(t, db, 1, func() {
			disk.free.Store(uint64(db.reserve() - 1))
			db.maintainBesideRewrite(t.Context())
		})
		require.ErrorIs(t, db.Seal(ctx), ErrFull)
		ctx.requireOutcome(spaceNeeded)
	})
}
