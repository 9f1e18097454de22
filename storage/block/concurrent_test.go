package block

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
)

// summarizingBuilder returns a builder with all kinds of index rows, to which some series have been added.
func summarizingBuilder(t *testing.T, fs vfs.FS, db *pebble.DB, all []chunk.Series) *Builder {
	b := NewBuilder(fs, buildDir, db, Meta{Part: partAt(0, 1), ShardBits: 4, BandBits: 2})
	b.Summarize()
	for _, s := range all {
		require.NoError(t, b.Add(s))
	}
	return b
}

// rowsOf returns each key of a store, followed by its value.
func rowsOf(t *testing.T, db *pebble.DB) (rows []string) {
	it, err := db.NewIter(nil)
	require.NoError(t, err)
	for ok := it.First(); ok; ok = it.Next() {
		rows = append(rows, string(it.Key()), string(it.Value()))
	}
	require.NoError(t, it.Close())
	return rows
}

func TestConcurrentBuilderWritesTheSameRows(t *testing.T) {
	all := slices.Concat(wavering(minConcurrentSeries, 2), fleet(3, 2, t0, 3), fixtureSeries())
	fs := vfs.NewMem()
	serial := openStore(t, fs)
	serialTables, _, err := summarizingBuilder(t, fs, serial, all).Finish()
	require.NoError(t, err)
	require.NoError(t, serial.Ingest(t.Context(), serialTables))

	for name, collectorLimit := range map[string]int{"index in memory": maxCollectorBytes, "index in runs": 20_000} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMem()
			db := openStore(t, fs)
			b := summarizingBuilder(t, fs, db, all)
			b.collectorLimit = collectorLimit
			tables, meta, err := b.FinishConcurrently(t.Context())
			require.NoError(t, err)
			require.Len(t, tables, len(serialTables)+1, "the header has a table of its own")

			files, err := fs.List(buildDir)
			require.NoError(t, err)
			require.Len(t, files, len(tables))
			size := 0
			for _, path := range tables {
				size += len(readFile(t, fs, path))
			}
			require.EqualValues(t, size, meta.Bytes)

			require.NoError(t, db.Ingest(t.Context(), tables))
			require.Equal(t, rowsOf(t, serial), rowsOf(t, db))
			require.NoError(t, Open(meta, newTestCache(t)).Verify(db))
		})
	}
}

// Whichever operation on a table fails, the builder reports it and leaves no files.
func TestConcurrentBuilderFails(t *testing.T) {
	errDisk := errors.New("the disk has failed")
	db, all := openStore(t, vfs.NewMem()), wavering(minConcurrentSeries, 1)
	for failing := int64(1); ; failing++ {
		mem := vfs.NewMem()
		require.NoError(t, mem.MkdirAll(buildDir, 0o755))
		var operations atomic.Int64
		fs := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			writes := op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpFileWrite
			if writes && strings.HasSuffix(op.Path, ".sst") && operations.Add(1) == failing {
				return errDisk
			}
			return nil
		}))

		_, _, err := summarizingBuilder(t, fs, db, all).FinishConcurrently(t.Context())
		if operations.Load() < failing {
			require.NoError(t, err)
			require.Greater(t, failing, int64(6), "three tables are created and written")
			return
		}
		require.ErrorIs(t, err, errDisk)
		files, err := mem.List(buildDir)
		require.NoError(t, err)
		require.Empty(t, files)
	}
}
