package storage

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func TestPlanFlush(t *testing.T) {
	const slot, grace = int64(7_200_000), int64(600_000)
	base := flushState{
		slot: slot, grace: grace, oldest: math.MaxInt64, lateLimit: 100, checkpointMin: 1000,
	}
	for _, tc := range []struct {
		name string
		set  func(*flushState)
		want flushPlan
	}{
		{"empty head", func(s *flushState) { s.now = 10 * slot }, flushPlan{before: 9 * slot}},
		{"slot running", func(s *flushState) { s.now = 10*slot + grace - 1; s.flushedBefore = 9 * slot; s.oldest = 9 * slot }, flushPlan{before: 9 * slot, line: true}},
		{"slot ended, grace over", func(s *flushState) { s.now = 10*slot + grace; s.flushedBefore = 9 * slot; s.oldest = 9 * slot }, flushPlan{flush: true, before: 10 * slot}},
		{"slot running, line drawn", func(s *flushState) {
			s.now, s.line, s.flushedBefore, s.oldest = 10*slot+1, 10*slot, 9*slot, 9*slot
		}, flushPlan{before: 9 * slot}},
		{"slot running, grace as long as a slot", func(s *flushState) {
			s.now, s.grace, s.flushedBefore, s.oldest = 11*slot-1, slot, 9*slot, 9*slot
		}, flushPlan{before: 9 * slot}},
		{"slot ended, nothing of it", func(s *flushState) { s.now = 10 * slot; s.flushedBefore = 9 * slot; s.oldest = 10 * slot }, flushPlan{before: 9 * slot}},
		{"few late samples wait", func(s *flushState) {
			s.now, s.flushedBefore, s.oldest, s.lateBytes = 10*slot+grace, 10*slot, slot, 100
		}, flushPlan{before: 10 * slot}},
		{"many late samples do not", func(s *flushState) {
			s.now, s.flushedBefore, s.oldest, s.lateBytes = 10*slot+grace, 10*slot, slot, 101
		}, flushPlan{flush: true, before: 10 * slot}},
		{"little log", func(s *flushState) { s.logBytes = 1000 }, flushPlan{before: -slot}},
		{"much log", func(s *flushState) { s.logBytes = 1001 }, flushPlan{before: -slot, checkpoint: true}},
		{"much log for a small head only", func(s *flushState) { s.logBytes, s.lastCheckpoint = 1001, 1001 }, flushPlan{before: -slot}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := base
			tc.set(&s)
			require.Equal(t, tc.want, planFlush(s))
		})
	}
}

func TestExpired(t *testing.T) {
	parts := []retained{
		{maxT: 10, bytes: 5, width: 1}, {maxT: 12, bytes: 5}, {maxT: 20, bytes: 5, width: 1}, {maxT: 30, bytes: 5}, {maxT: 40, bytes: 5},
	}
	for _, tc := range []struct {
		name                   string
		samples, windows, size int64
		want                   []int
	}{
		{"nothing due", 0, 0, 0, nil},
		{"a part whose end is the bound stays", 12, 10, 0, nil},
		{"samples", 31, 0, 0, []int{1, 3}},
		{"windows", 0, 21, 0, []int{0, 2}},
		{"all", 41, 41, 0, []int{0, 1, 2, 3, 4}},
		{"by size", 0, 0, 15, []int{0, 1}},
		{"by size, the newest stays", 0, 0, 1, []int{0, 1, 2, 3}},
		{"both", 13, 0, 15, []int{0, 1}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			require.Equal(t, tc.want, expired(parts, func(width int64) int64 {
				if width > 0 {
					return tc.windows
				}
				return tc.samples
			}, oversize(parts, tc.size)))
		})
	}
}

// A new store waits for more old samples before it flushes them, and an older one does not.
func TestFirstFlush(t *testing.T) {
	ctx, now := context.Background(), time.UnixMilli(longAgo+10*testSlot)
	mem := vfs.NewMem()
	db := run(t, mem, Options{Retention: century})
	db.putOffFirstFlush(now)
	refs := define(t, db.DB, 10)
	put(t, db.DB, row(refs, longAgo, 1))
	db.Maintain(ctx, now)
	require.Empty(t, db.parts.snapshot())
	now = now.Add(2 * time.Hour)
	db.Maintain(ctx, now)
	require.Len(t, db.parts.snapshot(), 1)

	now = now.Add(4 * time.Hour)
	put(t, db.DB, row(refs, longAgo+3*testSlot, 1))
	db.stop()
	db = run(t, mem, Options{Retention: century})
	db.putOffFirstFlush(now)
	db.Maintain(ctx, now)
	require.Len(t, db.parts.snapshot(), 2)

	t.Run("restart before the first flush", func(t *testing.T) {
		mem := vfs.NewMem()
		db := run(t, mem, Options{Retention: century})
		put(t, db.DB, row(define(t, db.DB, 10), longAgo, 1))
		db.stop()

		db = run(t, mem, Options{Retention: century})
		db.putOffFirstFlush(now)
		db.Maintain(ctx, now)
		require.Len(t, db.parts.snapshot(), 1)
	})
}

func TestMarksKeep(t *testing.T) {
	ms := flushCursors{{before: 100, segment: 5}, {before: 200, segment: 7}, {before: 50, segment: 9}}
	require.Equal(t, uint64(10), ms.nextSegment())
	require.Nil(t, ms.keep(9), "nothing of segment 9 was flushed")
	for _, tc := range []struct {
		segment uint64
		t       int64
		want    bool
	}{
		{4, 199, false},
		{4, 200, true},
		{6, 199, false},
		{7, 49, false},
		{7, 50, true},
		{8, 49, false},
	} {
		require.Equal(t, tc.want, ms.keep(tc.segment)(tc.t), "segment %d, time %d", tc.segment, tc.t)
	}
}

// Idle series leave the head within an hour of the flush of their last samples, and no others do. The test controls the
// clock.
func TestQuietSeriesLeave(t *testing.T) {
	ctx := context.Background()
	db := run(t, vfs.NewMem(), Options{Retention: century})
	refs := define(t, db.DB, 10)
	stay := refs[:4]
	var flushed, left int64
	for at := longAgo; left == 0; at += time.Minute.Milliseconds() {
		put(t, db.DB, row(stay, at, 1))
		if at < longAgo+testSlot/2 {
			put(t, db.DB, row(refs[4:], at, 1))
		}
		db.Maintain(ctx, time.UnixMilli(at))
		if flushed == 0 && len(db.Stats(1).Parts) > 0 {
			flushed = at
		}
		switch db.Active() {
		case len(refs):
		case len(stay):
			left = at
		default:
			require.Fail(t, "%d remain", "%d are there", db.Active())
		}
		require.LessOrEqual(t, at, longAgo+10*testSlot+time.Hour.Milliseconds(), "no idle series has left the head")
	}
	require.NotZero(t, flushed)
	require.LessOrEqual(t, left-flushed, time.Hour.Milliseconds())
	require.Len(t, readAll(t, db.DB), len(refs), "samples of series that left the head are readable")
}
