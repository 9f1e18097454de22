package storage

import (
	"context"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
)

// TestChanges checks that everything that changes the result of a selection is reported, and nothing else.
func TestChanges(t *testing.T) {
	ctx := context.Background()
	mem := vfs.NewMem()
	db := run(t, mem, Options{Retention: century})
	now, told, err := db.Changes(ctx, changes.Stamp{})
	require.NoError(t, err)
	require.Equal(t, []series.Span{series.Always()}, told)
	since := func() []series.Span {
		var told []series.Span
		now, told, err = db.Changes(ctx, now)
		require.NoError(t, err)
		return told
	}
	// In the middle of ten seconds, the precision of reported changes.
	const at, minute = longAgo/10_000*10_000 + 5000, 60_000
	around := func(t int64) series.Span { return series.Span{Mint: t - 5000, Maxt: t + 4999} }

	refs := define(t, db.DB, 2)
	require.Empty(t, since(), "a series without samples")
	put(t, db.DB, row(refs, at, 1))
	put(t, db.DB, row(refs, at+2*minute, 1))
	require.Equal(t, []series.Span{around(at), around(at + 2*minute)}, since())
	put(t, db.DB, row(refs, at+2*minute, 1))
	put(t, db.DB, row(refs, at, 1))
	require.Empty(t, since(), "the same samples again")
	put(t, db.DB, row(refs[:1], at+minute, 1))
	require.Equal(t, []series.Span{around(at + minute)}, since(), "a late sample")
	put(t, db.DB, row(refs[:1], at+minute, 2))
	require.Equal(t, []series.Span{around(at + minute)}, since(), "another value, which wins")
	put(t, db.DB, row(refs[:1], at+minute, 1))
	require.Empty(t, since(), "another value, which loses")

	require.NoError(t, db.Flush(ctx))
	require.Empty(t, since(), "a flush")
	require.NoError(t, db.Delete(ctx, at+minute-1000, at+minute+1000, equal("i", "0")))
	require.Equal(t, []series.Span{around(at + minute)}, since(), "a deletion")
	require.NoError(t, db.CleanTombstones(ctx))
	require.Empty(t, since(), "cleaning up after a deletion")

	donor := run(t, vfs.NewMem(), Options{Retention: century})
	put(t, donor.DB, row(define(t, donor.DB, 1), at-dayMillis, 1))
	_, err = db.Import(ctx, everythingOf(t, donor.DB))
	require.NoError(t, err)
	require.Equal(t, []series.Span{around(at - dayMillis)}, since(), "an import from another node")

	parts := db.parts.snapshot()
	require.NotEmpty(t, parts)
	db.maintenance.Lock()
	db.supersede(parts[:1])
	db.maintenance.Unlock()
	require.Equal(t, []series.Span{around(at - dayMillis)}, since(), "a dropped part")

	db.stop()
	_, _, err = db.Changes(ctx, now)
	require.ErrorIs(t, err, ErrClosed)
	db = run(t, mem, Options{Retention: century})
	require.Equal(t, []series.Span{series.Always()}, since(), "a restart")
}

// TestWrites checks that only samples that Append accepts are reported as writes.
func TestWrites(t *testing.T) {
	ctx := t.Context()
	db := run(t, vfs.NewMem(), Options{Retention: century})
	const at, hour = longAgo/1000*1000 + 500, 3_600_000
	refs := define(t, db.DB, 2)
	put(t, db.DB, row(refs, at-hour, 1))
	now, written, err := db.Writes(ctx, changes.Stamp{})
	require.NoError(t, err)
	require.Equal(t, []series.Span{series.Always()}, written)
	since := func() []series.Span {
		now, written, err = db.Writes(ctx, now)
		require.NoError(t, err)
		return written
	}
	around := func(t int64) series.Span { return series.Span{Mint: t - 500, Maxt: t + 499} }
	require.Empty(t, since())

	rejected, err := db.Append(ctx, &frame.Frame{
		Refs: []series.Ref{refs[0], refs[1] + 1000, refs[1]}, Times: []int64{at + hour, at + 5000, at}, Values: []float64{1, 1, 1},
		Histograms: []frame.Histogram{{Ref: refs[1], T: at + 9000, H: &histogram.Histogram{}}},
	})
	require.NoError(t, err)
	require.Len(t, rejected, 1)
	require.Equal(t, []series.Span{around(at), around(at + 9000), around(at + hour)}, since())

	_, err = db.Append(ctx, &frame.Frame{Hint: true, Refs: refs[:1], Times: []int64{at + 2*hour}, Values: []float64{1}})
	require.NoError(t, err)
	require.Empty(t, since(), "a hint")

	require.NoError(t, db.Flush(ctx))
	require.NoError(t, db.Delete(ctx, at-1000, at+1000, equal("i", "0")))
	donor := run(t, vfs.NewMem(), Options{Retention: century})
	put(t, donor.DB, row(define(t, donor.DB, 1), at-dayMillis, 1))
	_, err = db.Import(ctx, everythingOf(t, donor.DB))
	require.NoError(t, err)
	require.Empty(t, since(), "a flush, a deletion and an import")
}

func TestWritesAcrossRestarts(t *testing.T) {
	mem := crashfs.New()
	db := run(t, mem, Options{Retention: century})
	const at = longAgo / 1000 * 1000
	before, _, err := db.Writes(t.Context(), changes.Stamp{})
	require.NoError(t, err)
	written := func() []series.Span {
		_, spans, err := db.Writes(t.Context(), before)
		require.NoError(t, err)
		return spans
	}
	put(t, db.DB, row(define(t, db.DB, 1), at, 1))
	db.stop()
	run(t, mem, Options{Retention: century}).stop() // Before anyone has read the log.
	db = run(t, mem, Options{Retention: century})
	put(t, db.DB, row(define(t, db.DB, 1), at+1000, 1))
	require.Equal(t, []series.Span{{Mint: at, Maxt: at + 1999}}, written(), "a clean restart")

	db = run(t, mem.CrashClone(vfs.CrashCloneCfg{}), Options{Retention: century})
	require.Equal(t, []series.Span{{Mint: at, Maxt: at + 1999}}, written(), "a crash")
}

func TestOutOfOrderCountsOnlyNewWrites(t *testing.T) {
	fs := vfs.NewMem()
	db := run(t, fs, Options{})
	refs := define(t, db.DB, 3)
	put(t, db.DB, row(refs, longAgo+10, 1))
	put(t, db.DB, row(refs, longAgo+10, 1))
	hint := row(refs, longAgo+5, 1)
	hint.Hint = true
	put(t, db.DB, hint)
	require.Zero(t, db.OutOfOrder(), "retries and hints")

	put(t, db.DB, row(refs, longAgo+7, 1))
	require.EqualValues(t, len(refs), db.OutOfOrder())
	db.stop()
	require.Zero(t, run(t, fs, Options{}).OutOfOrder(), "the replay")
}
