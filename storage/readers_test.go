package storage

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestReadersComeFromOnePool(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const selections, parts = 5, 100
		var pool readerPool
		var reading, done atomic.Int64
		var all sync.WaitGroup
		for range selections {
			all.Go(func() {
				_ = pool.each(t.Context(), parts, maxReadersOfOne, func(int) error {
					reading.Add(1)
					defer reading.Add(-1)
					time.Sleep(time.Second)
					done.Add(1)
					return nil
				})
			})
		}

		time.Sleep(readerDelay / 2)
		require.EqualValues(t, selections, reading.Load())
		time.Sleep(readerDelay)
		require.EqualValues(t, selections+maxExtraReaders, reading.Load())
		all.Wait()
		require.EqualValues(t, selections*parts, done.Load())
		require.Zero(t, pool.busy.Load())
	})
}

func TestFailedReaderStopsTheOthers(t *testing.T) {
	broken := errors.New("broken")
	for want, fail := range map[error]func() error{broken: func() error { return broken }, panics.Err: func() error { panic("a bug") }} {
		bubble.Test(t, func(t *testing.T) {
			var pool readerPool
			began := time.Now()
			require.ErrorIs(t, pool.each(t.Context(), 100, maxReadersOfOne, func(i int) error {
				if i == 3 {
					return fail()
				}
				time.Sleep(time.Second)
				return nil
			}), want)
			require.Less(t, time.Since(began), 2*time.Second)
			require.Zero(t, pool.busy.Load())
		})
	}
}

// tableCounter counts the tables that one goroutine has open for writing.
type tableCounter struct {
	vfs.FS
	open, peak int
}

type countedTable struct {
	vfs.File
	fs *tableCounter
}

func (fs *tableCounter) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, category)
	if err != nil || !strings.Contains(name, buildDir) {
		return f, err
	}
	fs.open++
	fs.peak = max(fs.peak, fs.open)
	return countedTable{f, fs}, nil
}

func (f countedTable) Close() error {
	f.fs.open--
	return f.File.Close()
}

func TestFlushOfManySlotsOpensFewFiles(t *testing.T) {
	fs := &tableCounter{FS: vfs.NewMem()}
	db := run(t, fs, Options{Retention: century})
	refs := define(t, db.DB, 3)
	for slot := range int64(2 * maxOpenTables) {
		put(t, db.DB, row(refs, longAgo+slot*testSlot, 1))
	}
	want := readAll(t, db.DB)

	require.NoError(t, db.Flush(t.Context()))
	require.Equal(t, maxOpenTables, fs.peak)
	require.EqualValues(t, 2*len(db.parts.snapshot()), db.store.Metrics().Total().TablesIngested, "one for chunks, and one for the index")
	require.Equal(t, want, readAll(t, db.DB))
}
