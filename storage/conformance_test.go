package storage

import (
	"context"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/storagetest"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestConformance compares the DB with the oracle. When the suite flushes, a random kind of maintenance runs instead; when
// it reopens the store, power is lost half of the time.
func TestConformance(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	storagetest.Run(t, dbOpener())
}

func TestConcurrentConformance(t *testing.T) { storagetest.RunConcurrent(t, dbOpener()) }

// dbOpener returns a function that opens DBs for the conformance suite.
func dbOpener() func(*testing.T, string) storagetest.Store {
	const seeds = 5
	disks := map[string]*disk{}
	return func(t *testing.T, dir string) storagetest.Store {
		d := disks[dir]
		if d == nil {
			if !*thorough && len(disks) == seeds && strings.Contains(t.Name(), "random") {
				t.Skip("only with -thorough")
			}
			d = &disk{fs: crashfs.New(), r: rand.New(rand.NewPCG(uint64(len(disks)), 11))}
			disks[dir] = d
		}
		return d.open(t)
	}
}

// disk has the files, which survive when a DB is closed or crashes.
type disk struct {
	fs *crashfs.Disk
	r  *rand.Rand
}

func (d *disk) open(t *testing.T) *randomly {
	return &randomly{
		disk: d, forgets: strings.Contains(t.Name(), "random"),
		running: run(t, d.fs, Options{
			Retention: century, WALSegmentBytes: 16 << 10, CheckpointBytes: 64 << 10, ClosedBytes: 1 << d.r.IntN(26),
			SeriesBytes: d.r.Int64N(2), // With 1, chunks close early.
			Events:      Events{Background: func(what string, err error) { t.Errorf("%s: %v", what, err) }},
		}),
	}
}

// randomly is a DB that runs a random kind of maintenance in place of a flush.
type randomly struct {
	*disk
	*running
	forgets bool // The garbage collector may remove series: writers look up references again.
}

func (db *randomly) Flush(ctx context.Context) error {
	if db.forgets && db.r.IntN(4) == 0 {
		db.head.GC() // As if all series had been idle for long.
	}
	switch db.r.IntN(7) {
	case 0:
		return db.DB.Flush(ctx)
	case 1:
		return db.CleanTombstones(ctx)
	case 2, 3:
		return db.Seal(ctx)
	case 4:
		db.maintenance.Lock()
		defer db.maintenance.Unlock()
		return db.checkpointer.checkpoint(context.Background())
	default:
		at := storagetest.Base + db.r.Int64N(16*time.Hour.Milliseconds())
		db.maintenance.Lock()
		defer db.maintenance.Unlock()
		return db.flusher.flush(ctx, floor(at, testSlot))
	}
}

func (db *randomly) Close() error {
	crashed := db.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: db.r.IntN(101), RNG: db.r})
	power := db.r.IntN(2) == 0
	db.stop()
	if power {
		db.fs = crashed
	}
	return nil
}
