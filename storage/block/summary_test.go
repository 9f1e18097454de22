package block

import (
	"encoding/hex"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// summarized stores a part with a summary.
func summarized(t *testing.T, all []chunk.Series) (*pebble.DB, *Part) {
	fs := vfs.NewMem()
	db := openStore(t, fs)
	b := NewBuilder(fs, buildDir, db, Meta{Part: partAt(0, 1), ShardBits: 4})
	b.Summarize()
	for _, s := range all {
		require.NoError(t, b.Add(s))
	}
	tables, meta, err := b.Finish()
	require.NoError(t, err)
	require.NoError(t, db.Ingest(t.Context(), tables))
	return db, Open(meta, newTestCache(t))
}

func sampledAt(ls series.Labels, ts ...int64) chunk.Series {
	c, _ := chunk.EncodeFloats(nil, ts, make([]float64, len(ts)))
	return oneSeries(ls, []chunk.Chunk{c})
}

// sporadic returns series with samples at the borders of some of the ten days around the epoch, and the days of each. Day 2 is empty.
func sporadic(t *testing.T, count int) (all []chunk.Series, days [][]int64) {
	random := rand.New(rand.NewPCG(1, 2))
	for i := 0; len(all) < count; i++ {
		var ts, live []int64
		for day := int64(-5); day < 5; day++ {
			if day == 2 || random.IntN(4) > 0 {
				continue
			}
			live = append(live, day)
			if i%2 == 0 {
				ts = append(ts, day*dayMillis)
				continue
			}
			for before := int64(40); before > 0; before-- {
				ts = append(ts, (day+1)*dayMillis-before)
			}
		}
		if len(ts) == 0 {
			continue
		}

		s := sampledAt(series.FromStrings("__name__", "m", "pod", fmt.Sprint(i), fmt.Sprint("from", live[0]+5), "yes"), ts...)
		if i%4 == 1 && live[0] >= 0 {
			var err error
			s.Chunks, err = chunk.Downsample(nil, s.Chunks, 300_000)
			require.NoError(t, err)
		}
		all, days = append(all, s), append(days, live)
	}
	return all, days
}

func TestOnlySeriesOfTheSelectedDaysAreFound(t *testing.T) {
	all, days := sporadic(t, 100)
	db, p := summarized(t, all)
	selectors := [][]*labels.Matcher{nil, {labels.MustNewMatcher(labels.MatchNotEqual, "absent", "")}}
	for _, typ := range []labels.MatchType{labels.MatchEqual, labels.MatchNotEqual, labels.MatchRegexp, labels.MatchNotRegexp} {
		for _, value := range []string{"", ".+", ".*", "yes"} {
			selectors = append(selectors, []*labels.Matcher{labels.MustNewMatcher(typ, "from0", value)})
		}
	}
	oneShard := &series.ShardSet{Bits: 4}
	oneShard.Add(3)

	check := func(ms []*labels.Matcher, first, last int64) {
		pods, names := map[string]bool{}, map[string]bool{}
		for i, s := range all {
			lives := slices.ContainsFunc(days[i], func(day int64) bool { return first <= day && day <= last })
			isHidden := p.Hidden() != nil && p.Hidden().Has(s.Fingerprint)
			if !lives || isHidden || len(ms) > 0 && !ms[0].Matches(string(s.Labels.Get(ms[0].Name))) {
				continue
			}
			pods[string(s.Labels.Get("pod"))] = true
			for name := range s.Labels.All() {
				names[string(name)] = true
			}
		}

		sel := series.Selector{Mint: first * dayMillis, Maxt: (last+1)*dayMillis - 1, Matchers: ms}
		list, err := p.LabelValues(db, "pod", sel)
		require.NoError(t, err)
		require.Equal(t, slices.Sorted(maps.Keys(pods)), list, "%+v", sel)
		list, err = p.LabelNames(db, sel)
		require.NoError(t, err)
		require.Equal(t, slices.Sorted(maps.Keys(names)), list, "%+v", sel)
		for _, sel.SkipChunks = range []bool{false, true} {
			found, err := p.Select(db, sel)
			require.NoError(t, err)
			require.Len(t, found, len(pods), "%+v", sel)
			for _, s := range found {
				require.True(t, pods[string(s.Labels.Get("pod"))])
			}
		}
	}
	for _, hidden := range []*series.ShardSet{nil, oneShard} {
		p.Hide(hidden)
		require.NoError(t, p.Verify(db))
		for _, ms := range selectors {
			for first := int64(-5); first < 5; first++ {
				check(ms, first, first)
				check(ms, first, 4)
			}
		}
	}
}

func TestADamagedSummaryHidesNothing(t *testing.T) {
	all, _ := sporadic(t, 30)
	name := partAt(0, 1)
	for what, damage := range map[string]struct{ key, value []byte }{
		"summary":        {keys.AppendSummary(nil, name), []byte{summaryVersion}},
		"number of days": {keys.AppendSummary(nil, name), summary{labelBytes: 1, days: 3, seriesDays: 1}.encode()},
		"day":            {keys.AppendBlock(nil, name, keys.Days, 5), []byte("garbage")},
		"missing day":    {key: keys.AppendBlock(nil, name, keys.Days, 5)},
		"name":           {keys.AppendName(nil, name, "pod"), []byte("garbage")},
		"missing name":   {key: keys.AppendName(nil, name, "pod")},
	} {
		t.Run(what, func(t *testing.T) {
			db, p := summarized(t, all)
			if damage.value == nil {
				require.NoError(t, db.Delete(damage.key, nil))
			} else {
				require.NoError(t, db.Set(damage.key, damage.value, nil))
			}

			sel := series.Selector{Maxt: 1, SkipChunks: true, Matchers: []*labels.Matcher{labels.MustNewMatcher(labels.MatchNotEqual, "pod", "")}}
			names, err := p.LabelNames(db, sel)
			require.NoError(t, err)
			require.Contains(t, names, "pod")
			found, err := p.Select(db, sel)
			require.NoError(t, err)
			require.Len(t, found, len(all))
			require.EqualValues(t, 1, testutil.ToFloat64(p.cache.metrics.corruptions))
			require.ErrorIs(t, p.Verify(db), ErrCorrupt)
		})
	}
}

func TestVerifyComparesDaysWithChunks(t *testing.T) {
	all, _ := sporadic(t, 30)
	db, p := summarized(t, all)
	require.NoError(t, db.Set(keys.AppendBlock(nil, p.meta.Part, keys.Days, 5), nil, nil))
	require.ErrorContains(t, p.Verify(db), "day 5")
}

func TestAPartWithTooManyDaysAndNamesHasNoPostingsForThem(t *testing.T) {
	var all []chunk.Series
	for i := range int64(maxSummaryNames + 1) {
		all = append(all, sampledAt(series.FromStrings(fmt.Sprint("name", i), "yes"), i*dayMillis))
	}
	db, p := summarized(t, all)
	require.NoError(t, p.Verify(db))
	names, err := p.LabelNames(db, series.Selector{Maxt: 1})
	require.NoError(t, err)
	require.Len(t, names, len(all))
}

func TestEstimatesFollowDaysAndLabels(t *testing.T) {
	const days, podsPerDay, idBytes = 10, 100, 2000
	var all []chunk.Series
	for i := range int64(days * podsPerDay) {
		all = append(all, sampledAt(series.FromStrings("id", fmt.Sprintf("%0*d", idBytes, i)), i%days*dayMillis))
	}
	db, p := summarized(t, all)
	for _, n := range []int64{1, 3, days} {
		bytes, err := p.EstimateBytes(db, series.Selector{Maxt: n*dayMillis - 1})
		require.NoError(t, err)
		require.InEpsilon(t, n*podsPerDay*idBytes, bytes, 0.25)
	}
}

func TestGoldenSummary(t *testing.T) {
	db, p := summarized(t, []chunk.Series{
		sampledAt(series.FromStrings("__name__", "up", "pod", "a"), t0),
		sampledAt(series.FromStrings("__name__", "up", "pod", "b"), t0+dayMillis, t0+3*dayMillis),
		sampledAt(series.FromStrings("__name__", "up"), t0, t0+dayMillis),
	})
	var b strings.Builder
	for _, row := range allRows(t, db) {
		if k, err := keys.ParseIndex(row.key); err == nil && k.Section >= keys.Summary {
			fmt.Fprintf(&b, "%q\n%s", row.key, hex.Dump(row.value))
		}
	}
	require.NoError(t, p.DumpIndex(db, true, func(row IndexRow) error {
		fmt.Fprintln(&b, row.Section, row.Name, row.Content)
		return row.Err
	}))
	same(t, "summary.txt", b.String())
}

func FuzzSummary(f *testing.F) {
	const count = 1 << 20
	f.Add(summary{labelBytes: 900, days: 31, seriesDays: 70, names: 5}.encode(), uint32(0))
	postings, err := roaring.BitmapOf(1, 7, 70_000, 200_000, 200_002).ToBytes()
	require.NoError(f, err)
	for _, ordinal := range []uint32{7, 70_000 % containerValues, 70_000, 200_001, 200_002} {
		f.Add(postings, ordinal)
	}

	f.Fuzz(func(t *testing.T, b []byte, ordinal uint32) {
		if s, err := decodeSummary(b); err == nil {
			again, err := decodeSummary(s.encode())
			require.NoError(t, err)
			require.Equal(t, s, again)
		}

		ordinal %= count
		filter := postingsFilter{ordinals: roaring.BitmapOf(ordinal), count: count}
		got, gotErr := filter.intersects(b)
		decoded, err := decodePostings(b, count)
		require.Equal(t, err == nil, gotErr == nil)
		require.Equal(t, err == nil && decoded.Contains(ordinal), got)
	})
}
