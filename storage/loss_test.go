package storage

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
	"github.com/barograph-db/barograph/storage/wal"
)

func afterPowerLoss(disk *crashfs.Disk) *crashfs.Disk { return disk.CrashClone(vfs.CrashCloneCfg{}) }

func TestLossVerdict(t *testing.T) {
	flush := func(t *testing.T, db *running) { require.NoError(t, db.Flush(t.Context())) }
	backfill := func(t *testing.T, db *running) {
		_, err := db.Backfill(t.Context(), sampleOfMinute(2), nil)
		require.NoError(t, err)
	}
	logGarbage := func(t *testing.T, db *running) {
		_, err := db.wal.Append(KindFrame, []byte("not a frame"))
		require.NoError(t, err)
	}

	for name, c := range map[string]struct {
		work     func(*testing.T, *running) // after the earlier copy was taken
		deleted  []string
		outdated string
		want     Loss
	}{
		"intact":                      {work: flush, want: NoLoss},
		"no WAL":                      {deleted: []string{"data/wal"}, want: WALMissing},
		"no WAL after a flush":        {work: flush, deleted: []string{"data/wal"}, want: WALMissing},
		"WAL from before a flush":     {work: flush, outdated: "data/wal", want: WALMissing},
		"WAL from before an import":   {work: backfill, outdated: "data/wal", want: WALMissing},
		"no store":                    {deleted: []string{"data/store"}, want: StoreMissing},
		"neither store nor WAL":       {deleted: []string{"data/store", "data/wal"}, want: StoreMissing},
		"store from before a flush":   {work: flush, outdated: "data/store", want: StoreOutdated},
		"store from before an import": {work: backfill, outdated: "data/store", want: StoreOutdated},
		"store that the WAL covers":   {outdated: "data/store", want: NoLoss},
		"undecodable frame":           {work: logGarbage, want: WALCorrupt},
	} {
		t.Run(name, func(t *testing.T) {
			disk := crashfs.New()
			db := run(t, disk, Options{Retention: century})
			require.Equal(t, NoLoss, db.Loss())
			writeMinute(t, db, 0)
			earlier := afterPowerLoss(disk)
			writeMinute(t, db, 1)
			if c.work != nil {
				c.work(t, db)
			}
			reader := follow(t, db)
			db.stop()

			for _, dir := range c.deleted {
				require.NoError(t, disk.RemoveAll(dir))
			}
			if c.outdated != "" {
				require.NoError(t, disk.RemoveAll(c.outdated))
				_, err := vfs.Clone(earlier, disk, c.outdated, c.outdated, vfs.CloneSync)
				require.NoError(t, err)
			}

			// The verdict survives a crash, and the change log agrees with it.
			run(t, disk, Options{Retention: century})
			disk = afterPowerLoss(disk)
			db = run(t, disk, Options{Retention: century})
			require.Equal(t, c.want, db.Loss())
			written, _ := reader.since(t, db)
			require.Equal(t, c.want.includesSynced(), changes.Unknown(written))

			if c.want == WALCorrupt { // The record stays until the next checkpoint.
				flush(t, db)
			}
			require.NoError(t, db.ForgetLoss())
			require.Equal(t, NoLoss, run(t, afterPowerLoss(disk), Options{Retention: century}).Loss())
		})
	}
}

func TestTruncatedWALAfterACleanStop(t *testing.T) {
	mem := vfs.NewMem()
	for minute := range int64(2) { // Each start begins a segment.
		db := run(t, mem, Options{Retention: century})
		writeMinute(t, db, minute)
		db.stop()
	}
	files := filesOf(t, mem, "data")
	var last string
	for path := range files {
		if strings.HasSuffix(path, ".wal") {
			last = max(last, path)
		}
	}
	whole := files[last]

	const removed, onlyHeader = -1, 4096
	for _, size := range []int{len(whole), len(whole) - 1, onlyHeader, 0, removed} {
		delete(files, last)
		if size != removed {
			files[last] = whole[:size]
		}
		want := WALMissing
		if size == len(whole) {
			want = NoLoss
		}

		disk := diskOf(t, files)
		db := run(t, disk, Options{Retention: century})
		require.Equal(t, want, db.Loss(), "with %d of %d bytes", size, len(whole))
		require.NoError(t, db.ForgetLoss())
		require.Equal(t, NoLoss, run(t, diskOf(t, filesOf(t, disk, "data")), Options{Retention: century}).Loss(), "it is reported once")
	}
}

// A power loss at any sync, from the first start on, neither counts as a loss nor makes a stamp unknown.
func TestPowerLossInventsNoLoss(t *testing.T) {
	testenv.NoRace(t)
	for _, mode := range []wal.Mode{wal.Batch, wal.Interval, wal.Off} {
		t.Run(mode.String(), func(t *testing.T) {
			var mu sync.Mutex
			var stamp changes.Stamp
			crashes := map[*crashfs.Disk]changes.Stamp{}
			disk, opts := crashfs.New(), Options{Retention: century}
			opts.WALSync = mode
			db := run(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData {
					mu.Lock()
					defer mu.Unlock()
					crashes[afterPowerLoss(disk)] = stamp
				}
				return nil
			})), opts)

			for minute := range int64(2) {
				writeMinute(t, db, minute)
				next := db.SyncedStamp()
				require.NotZero(t, next)
				mu.Lock()
				stamp = next
				mu.Unlock()
			}
			require.NoError(t, db.Flush(t.Context()))
			db.stop()

			for crashed, stamp := range crashes {
				db := run(t, crashed, opts)
				require.False(t, db.Loss().includesSynced(), db.Loss())
				require.True(t, stamp == changes.Stamp{} || db.Knows(stamp))
				db.stop()
			}
		})
	}
}

func TestUnsyncedWAL(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk, opts := crashfs.New(), Options{Retention: century}
		opts.WALSync = wal.Off
		db := run(t, disk, opts)
		first := db.SyncedStamp()
		writeMinute(t, db, 0)
		require.Equal(t, first, db.SyncedStamp())

		crashed := run(t, afterPowerLoss(disk), opts)
		require.Empty(t, readAll(t, crashed.DB))
		require.Equal(t, UnsyncedTail, crashed.Loss())

		time.Sleep(offSyncInterval)
		require.False(t, crashed.Knows(db.SyncedStamp()))
		db.stop()
		require.Equal(t, NoLoss, run(t, afterPowerLoss(disk), opts).Loss())
	})
}

func TestSideFileFormat(t *testing.T) {
	fs := vfs.NewMem()
	require.NoError(t, writeSideFile(fs, "/"+LossFile, uint64(WALCorrupt)))
	content, err := readAtMost(fs, "/"+LossFile, sideFileBytes)
	require.NoError(t, err)
	require.Equal(t, "\x01\x00\x00\x00\x00\x00\x00\x00\x04\xf6\x1f\xc4\xf4", string(content))

	f, err := fs.OpenReadWrite("/"+LossFile, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	const lastByteOfNumber = 8
	_, err = f.WriteAt([]byte{byte(NoLoss)}, lastByteOfNumber)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	require.Equal(t, UnknownLoss, RecordedLoss(fs, "/"))
}
