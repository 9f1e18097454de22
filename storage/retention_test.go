package storage

import (
	"context"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// tables returns the total size of all tables in the store.
func tables(t *testing.T, fs vfs.FS) (total int64) {
	t.Helper()
	names, err := fs.List("data/store")
	require.NoError(t, err)
	for _, name := range names {
		// A table may be removed in the meantime.
		if info, err := fs.Stat("data/store/" + name); err == nil && strings.HasSuffix(name, ".sst") {
			total += info.Size()
		}
	}
	return total
}

// fill writes a part for each of n slots.
func fill(t *testing.T, db *DB, slots int64) {
	t.Helper()
	refs := define(t, db, 50)
	for i := range slots * 20 {
		put(t, db, row(refs, longAgo+i*testSlot/20, float64(i*i)))
	}
	require.NoError(t, db.Flush(context.Background()))
	require.Len(t, db.parts.snapshot(), int(slots))
}

func TestRetentionByTime(t *testing.T) {
	ctx := context.Background()
	mem := vfs.NewMem()
	var names []string
	db := run(t, mem, Options{Retention: 24 * time.Hour, Events: Events{
		Retained: func(part string) { names = append(names, part) },
	}})
	fill(t, db.DB, 5)
	before := tables(t, mem)
	oldest := db.parts.snapshot()[0]

	// A reader is in the middle of the oldest part when it is dropped.
	set, err := db.Select(ctx, series.Selector{
		Mint: math.MinInt64, Maxt: math.MaxInt64, Matchers: []*labels.Matcher{equal("__name__", "m")},
	})
	require.NoError(t, err)
	require.True(t, set.Next())

	due := time.UnixMilli(longAgo + 2*testSlot).Add(24 * time.Hour)
	db.Maintain(ctx, due.Add(-trial))
	db.Maintain(ctx, due.Add(-1))
	require.Empty(t, names, "nothing is dropped while the clock is on trial")
	db.Maintain(ctx, due)
	require.Len(t, names, 2)
	require.Len(t, db.parts.snapshot(), 3)
	require.Zero(t, db.Extent().LimitReached)
	for s := set.At(); ; s = set.At() {
		it, n := chunk.NewIterator(s.Chunks), 0
		for it.Next() != 0 {
			n++
		}
		require.NoError(t, it.Err())
		require.Equal(t, 100, n)
		if !set.Next() {
			break
		}
	}
	require.NoError(t, set.Err())
	require.NoError(t, set.Close())

	// A reader's list still has the part.
	found, err := db.listParts(everything(oldest.Meta()), nil, db.policies.Load()).selectPart(oldest, everything(oldest.Meta()))
	require.NoError(t, err)
	require.Empty(t, found)

	require.Eventually(t, func() bool { return tables(t, mem) < before*3/4 }, time.Minute, time.Millisecond)
	for _, class := range []keys.Class{keys.Index, keys.Chunks} {
		lower, upper := keys.PartSpan(class, oldest.Meta().Part)
		it, err := db.store.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
		require.NoError(t, err)
		require.False(t, it.First())
		require.NoError(t, it.Close())
	}
	want := readAll(t, db.DB)
	require.Len(t, want[key("0")], 60)
	db.stop()
	db = run(t, mem, Options{Retention: century})
	require.Equal(t, want, readAll(t, db.DB), "dropped samples don't reappear")
}

func TestRetentionBySize(t *testing.T) {
	ctx := context.Background()
	mem := vfs.NewMem()
	db := run(t, mem, Options{Retention: century})
	fill(t, db.DB, 6)
	sizes := int64(0)
	for _, p := range db.parts.snapshot()[3:] {
		sizes += p.Meta().Bytes
	}
	require.Positive(t, sizes)
	require.NoError(t, db.SetRetention(Retention{Raw: db.opts.Retention, Tiers: db.opts.Tiers, Bytes: sizes}))
	db.Maintain(ctx, time.UnixMilli(longAgo+6*testSlot))
	require.Len(t, db.parts.snapshot(), 3)
	require.Equal(t, sizes, db.Extent().LimitReached)
	want := readAll(t, db.DB)
	require.Len(t, want[key("0")], 60)
	for at := range want[key("0")] {
		require.GreaterOrEqual(t, at, longAgo+3*testSlot)
	}
	db.stop()
	require.Equal(t, want, readAll(t, run(t, mem, Options{Retention: century}).DB))
}

// A failed drop is retried.
func TestDropIsTriedAgain(t *testing.T) {
	ctx := context.Background()
	mem := vfs.NewMem()
	db := run(t, mem, Options{Retention: century})
	fill(t, db.DB, 2)
	p := db.parts.snapshot()[0]
	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	db.maintenance.Lock()
	db.supersede([]*part{p})
	err := db.obsolete.dropAll(cancelled)
	left := len(db.obsolete.names)
	db.maintenance.Unlock()
	require.Equal(t, err != nil, left == 1)
	want := readAll(t, db.DB)
	require.Len(t, want[key("0")], 20)
	db.Maintain(ctx, time.UnixMilli(longAgo))
	require.Empty(t, db.obsolete.names)
	db.stop()
	require.Equal(t, want, readAll(t, run(t, mem, Options{Retention: century}).DB))
}

func TestInvalidRetentionIsNotSet(t *testing.T) {
	db, err := Open("data", Options{FS: vfs.NewMem()})
	require.NoError(t, err)
	defer db.Close()
	require.Empty(t, db.Extent().Oldest)

	require.NoError(t, db.SetRetention(Retention{Raw: time.Hour}))
	require.Error(t, db.SetRetention(Retention{Raw: 2 * time.Hour, Tiers: fiveMinutes(time.Minute)}))
	now := time.Now()
	require.Equal(t, now.Add(-time.Hour).UnixMilli(), db.KeptFrom(now))
}

func TestOpenKeepsMarkers(t *testing.T) {
	fs := vfs.NewMem()
	require.NoError(t, fs.MkdirAll("data/"+buildDir, 0o700))
	for _, name := range []string{MarkerPrefix + "a", buildDir + "/1.sst"} {
		f, err := fs.Create("data/"+name, vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}

	db, err := Open("data", Options{FS: fs})
	require.NoError(t, err)
	require.NoError(t, db.Close())
	names, err := fs.List("data/" + buildDir)
	require.NoError(t, err)
	require.Equal(t, []string{"marker-a"}, names)
}

func TestSizeCutIsWhatRetentionDrops(t *testing.T) {
	const slots, dropped = 5, 2
	db := run(t, vfs.NewMem(), Options{Retention: century})
	fill(t, db.DB, slots)
	began, parts := time.Now(), retainedOf(db.parts.snapshot())
	requireCut := func(since time.Time, before int64) {
		t.Helper()
		cut, err := db.SizeCut(since.UnixMilli())
		require.NoError(t, err)
		require.Equal(t, SizeCut{Before: before}, cut)
	}
	requireCut(began, math.MinInt64)

	limited := *db.retention.Load()
	for _, p := range parts[dropped:] {
		limited.Bytes += p.bytes
	}
	db.retention.Store(&limited)
	want := parts[dropped-1].maxT + 1
	requireCut(began, want)

	db.maintenance.Lock()
	err := db.retainer.runDue(t.Context(), time.Now())
	db.maintenance.Unlock()
	require.NoError(t, err)
	require.Len(t, db.parts.snapshot(), slots-dropped)
	requireCut(began, want)
	requireCut(time.Now().Add(time.Second), math.MinInt64)
}

// Other nodes forget what they have dropped as soon as this one says that it has nothing older.
func TestOldestRetainedDuringAFlush(t *testing.T) {
	var flushing atomic.Pointer[DB]
	var checked, missed atomic.Int64
	check := errorfs.InjectorFunc(func(errorfs.Op) error {
		if db := flushing.Load(); db != nil {
			checked.Add(1)
			if db.OldestRetained() > longAgo {
				missed.Add(1)
			}
		}
		return nil
	})
	db := run(t, errorfs.Wrap(vfs.NewMem(), check), Options{Retention: century})
	put(t, db.DB, row(define(t, db.DB, 10), longAgo, 1))

	flushing.Store(db.DB)
	require.NoError(t, db.Flush(t.Context()))
	flushing.Store(nil)

	require.Positive(t, checked.Load())
	require.Zero(t, missed.Load())
}
