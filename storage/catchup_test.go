package storage

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
	"github.com/barograph-db/barograph/storage/wal"
)

func liveHeap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // Pools are emptied by the second.
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// A replica that was away while a slot ended gets those samples late. It needs little more memory than one that got them in order,
// also after a replay of its log, and flushes the same samples.
func TestReplicaCatchesUp(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	const n, step, left, back, end = 70_000, 15_000, 20, 60, 65
	const first = longAgo + testSlot - 45*step
	type outcome struct {
		caughtUp, replayed float64 // heap
		samples            map[string]written
	}
	play := func(away bool) (o outcome) {
		base, dir, opts := liveHeap(), t.TempDir(), Options{WALSync: wal.Off, Retention: century, ClosedBytes: 1 << 20}
		open := func() *running {
			db, err := Open(dir, opts)
			require.NoError(t, err)
			return start(db)
		}
		db := open()
		defer func() { db.stop() }()
		write := func(s *scrapes, from, to int64, wanted func(round int64) bool) {
			for round := from; round < to; round++ {
				s.round(first+round*step, perWrite, func(f *frame.Frame) {
					if wanted(round) {
						put(t, db.DB, f)
					}
				})
			}
		}
		missed := func(round int64) bool { return away && left <= round && round < back }
		write(newScrapes(t, db.DB, n), 0, end, func(round int64) bool { return !missed(round) })
		write(newScrapes(t, db.DB, n), 0, end, missed)
		o.caughtUp = liveHeap() - base
		db.stop()
		db = open()
		o.replayed = liveHeap() - base
		require.NoError(t, db.Flush(t.Context()))
		var err error
		o.samples, err = read(db.DB, first, first+2*testSlot, equal("instance", "10.0.7.1:9100"))
		require.NoError(t, err)
		require.Len(t, o.samples, busyMachine)
		return o
	}
	others, replica := play(false), play(true)
	t.Logf("bytes a series: %.0f and %.0f, after the replay %.0f and %.0f",
		replica.caughtUp/n, others.caughtUp/n, replica.replayed/n, others.replayed/n)
	require.Equal(t, others.samples, replica.samples)
	require.Less(t, replica.caughtUp, 1.3*others.caughtUp)
	require.Less(t, replica.replayed, 1.3*others.replayed)
}
