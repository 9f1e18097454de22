package restore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

type times = map[string][]int64

func TestRunMergesEachDayAndSendsTheNewestFirst(t *testing.T) {
	f := newFixture(t)
	f.add(floats("a", day0+1, day0+20*day)) // a month, which is listed under its first day
	f.add(floats("a", day0+5*day))
	today := day0 + 40*day
	f.add(floats("a", today+1, today+2), floats("b", today+1))
	f.add(floats("a", today+2, today+3), floats("c", today+3))
	f.add(floats("a", today+5*hour), floats("b", today+5*hour))
	f.commit()

	r := mustRestore(t, f.open(newest), everything)
	require.Empty(t, r.losses)
	require.Equal(t, times{
		"a": {today + 1, today + 2, today + 3, today + 5*hour, day0 + 1, day0 + 20*day, day0 + 5*day},
		"b": {today + 1, today + 5*hour},
		"c": {today + 3},
	}, r.times)
	require.Len(t, r.added, 5)
	require.True(t, slices.IsSortedFunc(r.added[:3], chunk.CompareSeries))
	require.Equal(t, series.Span{Mint: day0 + 1, Maxt: today + 5*hour}, r.plan.Read.Span)
	require.EqualValues(t, 11, r.plan.Read.Samples)
	require.EqualValues(t, 11, r.progress)
}

// The objects of a large day are sent in several batches, and downloads do not run far ahead of them.
func TestRunBoundsItsMemory(t *testing.T) {
	const objects = 24
	f := newFixture(t)
	for i := range int64(objects) {
		all := make([]chunk.Series, 128)
		for j := range all {
			all[j] = floats(fmt.Sprint(j, strings.Repeat("x", batchBytes/8/len(all))), day0+i)
		}
		f.add(all...)
	}
	f.commit()
	var downloads atomic.Int32
	f.hook(func(key string) error {
		if strings.Contains(key, "/data/") {
			downloads.Add(1)
		}
		return nil
	})
	p, err := f.open(newest).Plan(t.Context(), everything, math.MinInt64)
	require.NoError(t, err)
	full := errors.New("full")
	_, err = p.Run(t.Context(), sinkFunc(func(s chunk.Series) error {
		if n := chunk.CountSamples(s.Chunks); n != 8 {
			return fmt.Errorf("a batch of %d objects", n)
		}
		return full
	}), func(int64) {})
	require.ErrorIs(t, err, full)
	require.LessOrEqual(t, int(downloads.Load()), 8+maxDownloads)
}

type sinkFunc func(chunk.Series) error

func (f sinkFunc) Add(s chunk.Series) error { return f(s) }
func (sinkFunc) Flush() error               { return nil }

func TestDeletionsHideOnlyWhatWasReadBeforeThem(t *testing.T) {
	f := newFixture(t)
	f.add(floats("a", day0+1, day0+2, day0+3, day0+4), floats("b", day0+2))
	before, _ := f.commit()
	f.delete("a", day0+2, day0+3)
	f.commit()
	r := mustRestore(t, f.open(newest), everything)
	require.Equal(t, times{"a": {day0 + 1, day0 + 4}, "b": {day0 + 2}}, r.times)
	require.Equal(t, r.plan.Read.Samples, r.progress)
	require.Empty(t, r.plan.Catalog.Deletions)
	require.Len(t, r.plan.Deletions, 1)
	require.Equal(t, before.Time, r.plan.Deletions[0].Before)

	r = mustRestore(t, f.open(before.Time), everything)
	require.Len(t, r.times["a"], 4)
	require.Empty(t, r.plan.Deletions)

	f.add(floats("a", day0+3)) // written again
	f.commit()
	require.Equal(t, []int64{day0 + 1, day0 + 3, day0 + 4}, mustRestore(t, f.open(newest), everything).times["a"])
}

func TestPlanNamesTheDeletionsThatConcernTheSelection(t *testing.T) {
	f := newFixture(t)
	f.delete(`{job="x"}`, day0, day0+10)
	f.commit()
	b := f.open(newest)
	require.Zero(t, b.Deletions[0].Before)
	for match, want := range map[string]int{`up`: 1, `{job=~"x|y"}`: 1, `up{job="y"}`: 0, `up{job!="x"}`: 0} {
		s := Selection{Span: series.Always(), Selectors: [][]*labels.Matcher{selector(t, match)}}
		require.Len(t, mustRestore(t, b, s).plan.Deletions, want, match)
	}
	require.Empty(t, mustRestore(t, b, Selection{Span: series.Span{Mint: day0 + 11, Maxt: newest}}).plan.Deletions)
}

// A deletion removes each window that it touches, even beside the samples of an object. Other windows stay windows.
func TestWindows(t *testing.T) {
	f := newFixture(t)
	var raw []int64
	for at := day0 + 1000; at <= day0+8*minute; at += 1000 {
		raw = append(raw, at)
	}
	s := floats("a", raw...)
	var err error
	s.Chunks, err = chunk.Downsample(nil, s.Chunks, 5*minute)
	require.NoError(t, err)
	f.add(s)
	f.delete("a", day0+9*minute, newest)
	f.commit()
	r := mustRestore(t, f.open(newest), everything)
	require.Len(t, r.added, 1)
	windows, err := chunk.AppendWindows(nil, r.added[0].Chunks[0])
	require.NoError(t, err)
	require.Len(t, windows, 1)
	require.EqualValues(t, 300, windows[0].Count)
}

func TestReplacedPartitionsAreLeftOut(t *testing.T) {
	f := newFixture(t)
	a := floats("a", day0+1)
	replaced := &series.ShardSet{Bits: feed.PartitionBits}
	replaced.Add(a.Fingerprint.Shard(feed.PartitionBits))
	f.segment(feed.AllPartitions().Without(feed.PartitionsOf(replaced)), a, floats("b", day0+1))
	f.segment(feed.PartitionsOf(replaced), floats("a", day0+2))
	f.commit()
	require.Equal(t, times{"a": {day0 + 2}, "b": {day0 + 1}}, mustRestore(t, f.open(newest), everything).times)
}

func TestSelection(t *testing.T) {
	f := newFixture(t)
	f.add(floats("a", day0+1, day0+2, day0+3), floats("b", day0+2), floats("c", day0+2))
	f.remove(f.add(floats("a", day0+hour)).Key) // These two are not needed.
	f.remove(f.add(floats("a", day0+day)).Key)
	f.catalog.RuleGroups = []catalog.RuleGroup{{Namespace: "n", Name: "g", Definition: "name: g"}}
	f.catalog.Metadata = []frame.Metadata{{Metric: "a", Help: "A."}}
	e, _ := f.commit()
	b := f.open(newest)

	ab := [][]*labels.Matcher{selector(t, "a"), selector(t, `{__name__=~"b|d"}`)}
	r := mustRestore(t, b, Selection{Span: series.Span{Mint: day0 + 2, Maxt: day0 + 2}, Selectors: ab})
	require.Empty(t, r.losses)
	require.Equal(t, times{"a": {day0 + 2}, "b": {day0 + 2}}, r.times)
	require.EqualValues(t, 5, r.plan.Read.Samples)
	require.EqualValues(t, 5, r.progress)

	for i, s := range []Selection{
		everything,
		{Span: series.Always(), SamplesOnly: true},
		{Span: series.Always(), Selectors: ab},
		{Span: series.Span{Mint: 0, Maxt: newest}},
	} {
		p, err := b.Plan(t.Context(), s, day0+2) // The retention does not make a restore partial.
		require.NoError(t, err)
		require.Equal(t, i == 0, len(p.Catalog.RuleGroups) == 1, i)
		require.Len(t, p.Catalog.Metadata, 1)
		require.Equal(t, e.Time, p.Catalog.Time)
	}
}

func TestWhatRetentionDropsIsNotDownloaded(t *testing.T) {
	f := newFixture(t)
	f.remove(f.add(floats("a", day0+1, day0+2, day0+3)).Key)
	f.add(floats("a", day0+day+1, day0+day+2, day0+day+3, day0+day+4))
	f.commit()
	r, err := tryRestore(t.Context(), f.open(newest), everything, day0+day+3)
	require.NoError(t, err)
	require.Empty(t, r.losses)
	require.Equal(t, times{"a": {day0 + day + 3, day0 + day + 4}}, r.times)
	require.Equal(t, series.Span{Mint: day0 + 1, Maxt: day0 + day + 2}, r.plan.Dropped.Span)
	require.EqualValues(t, 5, r.plan.Dropped.Samples)
}

func TestALostObjectCostsOnlyItself(t *testing.T) {
	f := newFixture(t)
	corrupt, missing := f.add(floats("a", day0+1, day0+2)), f.add(floats("b", day0+1))
	f.add(floats("c", day0+1))
	f.add(floats("d", day0+day))
	f.add(floats("e", day0+2*day))
	_, m := f.commit()
	f.flipBit(corrupt.Key)
	f.remove(missing.Key)
	f.flipBit(m.Days[1].List.Key)

	r := mustRestore(t, f.open(newest), everything)
	require.Equal(t, times{"c": {day0 + 1}, "e": {day0 + 2*day}}, r.times)
	require.Equal(t, []string{"c1/" + m.Days[1].List.Key, "c1/" + corrupt.Key, "c1/" + missing.Key}, lossKeys(r.losses))
	require.Equal(t, series.Span{Mint: day0 + day, Maxt: day0 + day}, r.losses[0].Span)
	require.Equal(t, series.Span{Mint: day0 + 1, Maxt: day0 + 2}, r.losses[1].Span)
	require.ErrorIs(t, r.losses[1].Err, archive.ErrCorrupt)
	require.ErrorIs(t, r.losses[2].Err, bucket.ErrNotFound)
}

func TestEarlierVersionsReplaceLostDocuments(t *testing.T) {
	f := newFixture(t)
	f.add(floats("a", day0+1), floats("b", day0+1))
	first, _ := f.commit()
	f.add(floats("a", day0+2))
	f.delete("b", day0, newest)
	second, _ := f.commit()
	f.catalog.RuleGroups = []catalog.RuleGroup{{Namespace: "n", Name: "g", Definition: "name: g"}}
	third, m := f.commit()
	fourth, _ := f.commit()
	f.flipBit(fourth.Key)
	f.flipBit(m.Catalog.Key)
	f.remove(m.Days[0].List.Key)

	b := f.open(newest)
	require.Equal(t, []string{"c1/" + fourth.Key, "c1/" + m.Catalog.Key}, lossKeys(b.Losses))
	require.Equal(t, third.Time, b.Losses[0].Fallback)
	require.Equal(t, second.Time, b.Losses[1].Fallback)
	r := mustRestore(t, b, everything)
	require.Equal(t, times{"a": {day0 + 1}}, r.times, "the deletion applies to the earlier list")
	require.Len(t, r.losses, 1)
	require.Equal(t, first.Time, r.losses[0].Fallback)
}

func TestBucketErrors(t *testing.T) {
	down := errors.New("connection refused")
	// restore restores two objects. fail decides about each read of the first one.
	restore := func(ctx context.Context, t *testing.T, dirsErr error, fail func() bool) (*restored, int, error) {
		f := newFixture(t)
		o := f.add(floats("a", day0+1))
		f.add(floats("b", day0+1))
		f.commit()
		h := f.hook(func(key string) error {
			if strings.HasSuffix(key, o.Key) && fail() {
				return down
			}
			return nil
		})
		var mu sync.Mutex
		warnings := 0
		b := f.openWith(Options{Retrying: func(error) {
			mu.Lock()
			defer mu.Unlock()
			warnings++
		}}, newest)
		h.dirsErr = dirsErr
		r, err := tryRestore(ctx, b, everything, math.MinInt64)
		return r, warnings, err
	}
	always := func() bool { return true }
	bubble.Test(t, func(t *testing.T) {
		begin := time.Now()
		r, warnings, err := restore(t.Context(), t, down, func() bool { return time.Since(begin) < 2*time.Minute })
		require.NoError(t, err, "the server restarts")
		require.Len(t, r.times, 2)
		require.Empty(t, r.losses)
		require.Equal(t, 1, warnings)

		r, _, err = restore(t.Context(), t, nil, always)
		require.NoError(t, err, "only one object fails")
		require.Equal(t, times{"b": {day0 + 1}}, r.times)
		require.Len(t, r.losses, 1)

		r, _, err = restore(t.Context(), t, down, always)
		require.ErrorIs(t, err, down, "the server stays away")
		require.Empty(t, r.losses)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		r, _, err = restore(ctx, t, nil, always)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Empty(t, r.losses)
	})
}

func TestTooManyUnreadableObjectsEndTheRestore(t *testing.T) {
	denied := errors.New("access is denied")
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t)
		for i := range int64(maxUnreadable + 1) {
			f.add(floats("a", day0+i))
		}
		f.commit()
		f.hook(func(key string) error {
			if strings.Contains(key, "/data/") {
				return denied
			}
			return nil
		})
		_, err := tryRestore(t.Context(), f.open(newest), everything, math.MinInt64)
		require.ErrorIs(t, err, denied)
	})
}

// An archived object is skipped at once, and named as such.
func TestArchivedObjects(t *testing.T) {
	f := newFixture(t)
	for i := range int64(2 * maxUnreadable) {
		f.add(floats("a", day0+i))
	}
	f.add(floats("b", day0+day))
	f.commit()
	var refused atomic.Int32
	f.hook(func(key string) error {
		if !strings.Contains(key, "/data/2024-10-04/") {
			return nil
		}
		refused.Add(1)
		return bucket.ErrArchived
	})
	r := mustRestore(t, f.openWith(Options{RetryTimeout: time.Millisecond}, newest), everything)
	require.Equal(t, times{"b": {day0 + day}}, r.times)
	require.Len(t, r.losses, 2*maxUnreadable)
	require.ErrorIs(t, r.losses[0].Err, bucket.ErrArchived)
	require.EqualValues(t, 2*maxUnreadable, refused.Load())
}

func TestDeletionBeyondTheLimitsIsALoss(t *testing.T) {
	f := newFixture(t)
	f.add(floats("a", day0), floats("b", day0))
	f.delete(`{__name__=~"a|b{20}"}`, day0, day0)
	f.delete("b", day0, day0)
	f.commit()
	require.Empty(t, f.open(newest).Losses)
	b := f.openWith(Options{RegexLimits: series.RegexLimits{Size: 10}}, newest)
	require.Equal(t, KindDeletion, b.Losses[0].Kind)
	require.Equal(t, times{"a": {day0}}, mustRestore(t, b, everything).times)
}
