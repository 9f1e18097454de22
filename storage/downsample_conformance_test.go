package storage

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/barograph-db/barograph/storage/storagetest"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestConformanceOfWindows compares a DB that keeps old days as windows with the oracle. Power is lost half of the times that it is
// reopened, and sometimes while days are folded.
func TestConformanceOfWindows(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	const seeds = 2
	disks := map[string]*disk{}
	storagetest.RunDownsampling(t, func(t *testing.T, dir string) storagetest.Downsampling {
		d := disks[dir]
		if d == nil {
			if !*thorough && len(disks) == seeds {
				t.Skip("only with -thorough")
			}
			d = &disk{fs: crashfs.New(), r: rand.New(rand.NewPCG(uint64(len(disks)), 12))}
			disks[dir] = d
		}
		db := &downsamplingStore{t: t}
		db.randomly = &randomly{disk: d, forgets: true}
		db.open()
		return db
	})
}

// downsamplingStore is a DB that folds old days.
type downsamplingStore struct {
	*randomly
	t *testing.T
}

func (db *downsamplingStore) open() {
	db.running = run(db.t, db.fs, Options{
		Retention: storagetest.KeepRaw,
		Tiers: []Tier{
			{Width: 5 * time.Minute, Retention: storagetest.KeepMinutes}, {Width: time.Hour, Retention: storagetest.KeepHours},
		},
		WALSegmentBytes: 16 << 10, CheckpointBytes: 64 << 10,
		Events: Events{Background: func(what string, err error) { db.t.Errorf("%s: %v", what, err) }},
	})
}

// Flush does some maintenance that folds nothing.
func (db *downsamplingStore) Flush(ctx context.Context) error {
	switch db.r.IntN(4) {
	case 0:
		return db.CleanTombstones(ctx)
	case 1:
		db.maintenance.Lock()
		defer db.maintenance.Unlock()
		return db.checkpointer.checkpoint(context.Background())
	default:
		return db.DB.Flush(ctx)
	}
}

// Maintain does what is due during 16 hours.
func (db *downsamplingStore) Maintain(ctx context.Context, now time.Time) error {
	if err := db.DB.Flush(ctx); err != nil {
		return err
	}
	crash := db.r.IntN(10)
	db.DB.Maintain(ctx, now.Add(-16*time.Hour-trial))
	for _, at := range []time.Time{now.Add(-16 * time.Hour), now.Add(-8 * time.Hour), now} {
		for before := []*part(nil); !slices.Equal(before, db.parts.snapshot()); crash-- {
			before = db.parts.snapshot()
			if db.DB.Maintain(ctx, at); crash != 0 || at.Equal(now) { // What waits begins anew after a start.
				continue
			}
			if err := errors.Join(db.Close(), ctx.Err()); err != nil {
				return err
			}
			db.open()
			db.DB.Maintain(ctx, at.Add(-trial))
			before = nil
		}
	}
	return nil
}
