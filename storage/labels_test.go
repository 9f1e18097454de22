package storage

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// Label names and values must belong to series with samples in the time range, even if these are still in memory: a
// dashboard of last week does not offer today's pods, and one of today does not offer labels imported for last week.
func TestLabelsHeedTimes(t *testing.T) {
	ctx := context.Background()
	db := run(t, vfs.NewMem(), Options{Retention: century})
	refs, err := db.Refs(ctx, nil, []series.Labels{
		series.FromStrings("__name__", "up", "pod", "new", "since", "today"),
		series.FromStrings("__name__", "up", "pod", "old"),
		series.FromStrings("__name__", "down", "pod", "both"),
	})
	require.NoError(t, err)
	const day = 24 * 3_600_000
	now, then := longAgo+10*day, longAgo
	put(t, db.DB, row(refs[2:], then, 1))
	put(t, db.DB, row(refs[1:2], then, 1))
	put(t, db.DB, row(refs[:1], now, 1))
	put(t, db.DB, row(refs[2:], now, 1))

	check := func(mint, maxt int64, names, pods, ups []string) {
		t.Helper()
		sel := series.Selector{Mint: mint, Maxt: maxt}
		got, err := db.LabelNames(ctx, sel)
		require.NoError(t, err)
		require.Equal(t, names, got)
		got, err = db.LabelValues(ctx, "pod", sel)
		require.NoError(t, err)
		require.Equal(t, pods, got)
		sel.Matchers = []*labels.Matcher{equal("__name__", "up")}
		got, err = db.LabelValues(ctx, "pod", sel)
		require.NoError(t, err)
		require.Equal(t, ups, got)
	}
	for range 3 { // In memory, in parts, and from the cache.
		check(now-3_600_000, now, []string{"__name__", "pod", "since"}, []string{"both", "new"}, []string{"new"})
		check(then-1000, then+1000, []string{"__name__", "pod"}, []string{"both", "old"}, []string{"old"})
		check(then, now, []string{"__name__", "pod", "since"}, []string{"both", "new", "old"}, []string{"new", "old"})
		check(then+day, now-day, nil, nil, nil)
		require.NoError(t, db.Flush(ctx))
	}
}

// A flush between the reads of parts and head must not hide the series that it moves.
func TestLabelsDuringFlush(t *testing.T) {
	ctx := context.Background()
	db := run(t, vfs.NewMem(), Options{Retention: century})
	refs, err := db.Refs(ctx, nil, []series.Labels{series.FromStrings("__name__", "up")})
	require.NoError(t, err)
	put(t, db.DB, row(refs, longAgo, 1))
	sel := series.Selector{Mint: longAgo, Maxt: longAgo}
	got, err := db.labelQuery(ctx, sel, func(p *part) ([]string, error) {
		return p.LabelValues(db.store, "__name__", sel)
	}, func(known []string) ([]string, error) {
		require.Empty(t, known)
		require.NoError(t, db.Flush(ctx))
		return db.head.LabelValues("__name__", sel, known)
	})
	require.NoError(t, err)
	require.Equal(t, []string{"up"}, got)
}

// A value must be gone with the last part that has it, also from lists that compete for the cache.
func TestManyLabelValues(t *testing.T) {
	testenv.NoRace(t)
	const each, shared, day = 3_600, 400, 24 * 3_600_000
	ctx := context.Background()
	db := run(t, vfs.NewMem(), Options{Retention: 5 * 24 * time.Hour, CacheBytes: 400 << 10})
	var all []string
	for part := range 3 {
		sets := make([]series.Labels, each)
		for i := range sets {
			n := part*(each-shared) + i
			pod := fmt.Sprintf("pod-%06d", n)
			sets[i] = series.FromStrings("__name__", "up", "pod", pod)
			if n == len(all) {
				all = append(all, pod)
			}
		}
		refs, err := db.Refs(ctx, nil, sets)
		require.NoError(t, err)
		put(t, db.DB, row(refs, longAgo+int64(part)*2*day, 1))
		if part < 2 { // The last ones stay in memory.
			require.NoError(t, db.Flush(ctx))
		}
	}
	require.Len(t, all, 10_000)
	check := func(want []string) {
		t.Helper()
		for _, ms := range [][]*labels.Matcher{nil, {equal("__name__", "up")}} {
			got, err := db.LabelValues(ctx, "pod", series.Selector{Mint: longAgo, Maxt: longAgo + 5*day, Matchers: ms})
			require.NoError(t, err)
			require.True(t, slices.Equal(want, got), "%d values, not %d", len(got), len(want))
		}
	}
	check(all)
	check(all)
	now := time.UnixMilli(longAgo + 6*day)
	db.Maintain(ctx, now)
	db.Maintain(ctx, now.Add(trial))
	require.Len(t, db.parts.snapshot(), 2, "the oldest part is gone")
	check(all[each-shared:])
}

func TestUnion(t *testing.T) {
	for _, tc := range [][3][]string{
		{nil, nil, nil},
		{nil, {"a"}, {"a"}},
		{{"a"}, nil, {"a"}},
		{{"a", "b", "c"}, {"a", "c"}, {"a", "b", "c"}},
		{{"b", "d"}, {"a", "b", "c", "e"}, {"a", "b", "c", "d", "e"}},
		{{"a", "b"}, {"b", "c"}, {"a", "b", "c"}},
	} {
		a, b := fmt.Sprint(tc[0]), fmt.Sprint(tc[1])
		require.Equal(t, tc[2], union(tc[0], tc[1]))
		require.Equal(t, a+b, fmt.Sprint(tc[0])+fmt.Sprint(tc[1]), "the inputs don't change")
	}
}
