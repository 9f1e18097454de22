package storage

import (
	"io"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/keys"
)

// A corrupt part is reported, and no longer read once it is quarantined; it stays on disk until it is dropped.
func TestSetAside(t *testing.T) {
	for _, damage := range []string{"chunks", "header"} {
		t.Run(damage, func(t *testing.T) {
			mem := vfs.NewMem()
			var mu sync.Mutex
			var told []integrity.Damage
			opts := Options{Retention: century, Events: Events{Damaged: func(d integrity.Damage) {
				mu.Lock()
				defer mu.Unlock()
				told = append(told, d)
			}}}
			db := run(t, mem, opts)
			require.True(t, db.Created())
			put(t, db.DB, row(define(t, db.DB, 50), dayStart+1, 1))
			require.NoError(t, db.Flush(t.Context()))
			put(t, db.DB, row(define(t, db.DB, 50), dayStart+testSlot, 2))
			require.NoError(t, db.Flush(t.Context()))
			bad := db.parts.snapshot()[0].Meta()
			lower, upper := keys.PartSpan(keys.Chunks, bad.Part)
			if damage == "header" {
				lower, upper = keys.PartSpan(keys.Index, bad.Part)
			}
			it, err := db.store.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
			require.NoError(t, err)
			require.True(t, it.First())
			require.NoError(t, db.store.Set(it.Key(), []byte{255, 255, 255}, pebble.Sync))
			require.NoError(t, it.Close())
			db.stop()

			db = run(t, mem, opts)
			require.False(t, db.Created())
			_, err = read(db.DB, dayStart, dayStart+dayMillis)
			if damage == "chunks" {
				require.ErrorIs(t, err, block.ErrCorrupt)
			} else {
				require.NoError(t, err, "the part is quarantined already")
			}
			require.Len(t, told, 1)
			require.Equal(t, bad.Part.String(), told[0].Part)
			require.LessOrEqual(t, told[0].Mint, bad.MinT)
			require.GreaterOrEqual(t, told[0].Maxt, bad.MaxT)
			require.ErrorIs(t, told[0].Err, block.ErrCorrupt)

			require.NoError(t, db.SetAside(told[0].Part))
			require.NoError(t, db.SetAside("raw/2000-01-01T00:00Z/77"), "an unknown part is no error")
			all, err := read(db.DB, dayStart, dayStart+dayMillis)
			require.NoError(t, err)
			require.Len(t, all, 50)
			for _, w := range all {
				require.Len(t, w, 1)
			}
			require.NoError(t, db.Seal(t.Context()), "a quarantined part is not sealed")
			require.NoError(t, db.DropAside(t.Context(), told[0].Part))
			require.NoError(t, db.DropAside(t.Context(), told[0].Part))
			db.stop()

			told = nil
			db = run(t, mem, opts)
			require.Empty(t, told, "the part has been dropped")
			all, err = read(db.DB, dayStart, dayStart+dayMillis)
			require.NoError(t, err)
			require.Len(t, all, 50)
			for _, w := range all {
				require.Len(t, w, 1)
			}
		})
	}
}

// If corrupt rows prevent the parts from being listed, their part is reported without a read.
func TestDamagedListing(t *testing.T) {
	mem := vfs.NewMem()
	var told []integrity.Damage
	opts := Options{Retention: century, Events: Events{Damaged: func(d integrity.Damage) { told = append(told, d) }}}
	db := run(t, mem, opts)
	refs, r := define(t, db.DB, 50), rand.New(rand.NewPCG(1, 1))
	for i := range int64(1000) {
		f := row(refs, dayStart+i, 0)
		for k := range f.Values {
			f.Values[k] = r.Float64()
		}
		put(t, db.DB, f)
	}
	require.NoError(t, db.Flush(t.Context()))
	bad := db.parts.snapshot()[0].Meta()
	db.stop()
	for _, name := range tableNames(t, mem) {
		path := "data/store/" + name
		f, err := mem.Open(path)
		require.NoError(t, err)
		b, err := io.ReadAll(f)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		if len(b) > 64<<10 { // This table has the chunks.
			b[100] ^= 0x40
			write(t, mem, path, string(b))
		}
	}
	db = run(t, mem, opts)
	require.Len(t, told, 1)
	require.Equal(t, bad.Part.String(), told[0].Part)
	require.NoError(t, db.SetAside(told[0].Part))
	_, err := read(db.DB, dayStart, dayStart+dayMillis)
	require.NoError(t, err)
}

func TestBothTablesOfAPartAreCorrupt(t *testing.T) {
	mem := vfs.NewMem()
	db := run(t, mem, Options{Retention: century})
	refs := define(t, db.DB, 50)
	put(t, db.DB, row(refs, dayStart, 1))
	require.NoError(t, db.Flush(t.Context()))
	bad, badTables := db.parts.snapshot()[0].Meta(), tableNames(t, mem)
	put(t, db.DB, row(refs, dayStart+dayMillis, 2))
	require.NoError(t, db.Flush(t.Context()))
	intact, err := read(db.DB, dayStart+dayMillis, dayStart+2*dayMillis)
	require.NoError(t, err)
	db.stop()

	files := filesOf(t, mem, "data")
	for _, name := range badTables {
		files["data/store/"+name][10] ^= 0xff // This is within the first block.
	}
	db = run(t, diskOf(t, files), Options{Retention: century})
	lost := db.LostParts()
	require.Len(t, lost, 1)
	require.Equal(t, bad.Part.String(), lost[0].Name)
	later, err := read(db.DB, dayStart+dayMillis, dayStart+2*dayMillis)
	require.NoError(t, err)
	require.Equal(t, intact, later)
}
