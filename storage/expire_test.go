package storage

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func keepFor(days int, name, pattern string) expiry.Rule {
	return expiry.Rule{Matchers: []*labels.Matcher{labels.MustNewMatcher(labels.MatchRegexp, name, pattern)}, Days: days}
}

// someDays returns series that have a sample at each interval of some days, sorted.
func someDays(n int, from int64, days int, interval time.Duration, keep func(i int) bool) (all []chunk.Series) {
	for i := range n {
		if !keep(i) {
			continue
		}
		rng, s := rand.New(rand.NewPCG(uint64(i), uint64(from))), chunk.Series{Labels: series.Labels(key(fmt.Sprint(i)))}
		for day := range int64(days) {
			var ts []int64
			var vs []float64
			for t := int64(0); t < dayMillis; t += interval.Milliseconds() {
				ts, vs = append(ts, from+day*dayMillis+t), append(vs, float64(rng.IntN(1000)))
			}
			c, _ := chunk.EncodeFloats(nil, ts, vs)
			s.Chunks = append(s.Chunks, c)
		}
		s.Fingerprint = s.Labels.Fingerprint()
		all = append(all, s)
	}
	slices.SortFunc(all, chunk.CompareSeries)
	return all
}

func everySeries(int) bool { return true }

// sweepAll frees all space that is due.
func sweepAll(t testing.TB, db *DB) {
	db.maintenance.Lock()
	defer db.maintenance.Unlock()
	for now := time.Now(); db.sweeper.dueAt.Sub(now) != reclaimEvery; {
		db.sweeper.dueAt = time.Time{}
		require.NoError(t, db.sweeper.runDue(t.Context(), now))
		if db.sweeper.dueAt.IsZero() {
			return
		}
	}
}

func storedSamples(db *DB) (n int64) {
	for _, p := range db.Stats(0).Parts {
		n += p.Samples
	}
	return n
}

// Policies change at random, also while the DB is not told of them, between writes, imports, rewrites and power losses.
func TestExpiryAgainstAModel(t *testing.T) {
	for seed := range uint64(20) {
		rng, ctx, mem := rand.New(rand.NewPCG(seed, 54)), t.Context(), crashfs.New()
		db, model := run(t, mem, Options{Retention: century}), map[string]written{}
		first := floor(longAgo, dayMillis)
		var history expiry.History
		today := first + 6*dayMillis
		expire := func(p expiry.Policy) {
			for ls, samples := range model {
				maps.DeleteFunc(samples, func(t int64, _ uint64) bool { return t < p.Cutoff(series.Labels(ls)) })
			}
			maps.DeleteFunc(model, func(_ string, samples written) bool { return len(samples) == 0 })
		}
		add := func(ls string, t int64, v float64) {
			if model[ls] == nil {
				model[ls] = written{}
			}
			model[ls][t] = bits(v)
		}
		for step := range 40 {
			day := first + rng.Int64N(8)*dayMillis
			switch rng.IntN(8) {
			case 0, 1:
				for range 1 + rng.IntN(2) {
					p := expiry.Policy{Origin: "test", Number: history.Current().Number + 1, Rules: history.Current().Rules}
					if today += rng.Int64N(2) * dayMillis; rng.IntN(3) > 0 {
						p.Rules = nil
						for range rng.IntN(3) {
							p.Rules = append(p.Rules, keepFor(1+rng.IntN(9), "i", []string{"0", "[12]", ".+"}[rng.IntN(3)]))
						}
					} else {
						history = history.Past()
					}
					p.Today = today
					history = append(slices.Clip(history), p)
					expire(p)
				}
				require.NoError(t, db.Expire(ctx, history))
			case 2:
				put(t, db.DB, row(define(t, db.DB, 4), day+1+int64(step), 1))
				for i := range 4 {
					add(key(fmt.Sprint(i)), day+1+int64(step), 1)
				}
			case 3:
				all := someDays(4, day, 1, 12*time.Hour, everySeries)
				_, err := db.Backfill(ctx, all, nil)
				require.NoError(t, err)
				for _, s := range all {
					ts, vs, err := chunk.Decode(nil, nil, s.Chunks[0])
					require.NoError(t, err)
					for i := range ts {
						add(string(s.Labels), ts[i], vs[i])
					}
				}
			case 4:
				require.NoError(t, db.Seal(ctx))
			case 5:
				sweepAll(t, db.DB)
			case 6:
				crashed := mem.CrashClone(vfs.CrashCloneCfg{})
				db.stop()
				mem, db = crashed, run(t, crashed, Options{Retention: century})
			case 7:
				if past := history.Past(); len(past) > 0 {
					require.NoError(t, db.Expire(ctx, past), "an outdated history changes nothing")
				}
			}
			expire(history.Current())
			require.Equal(t, model, readAll(t, db.DB), "seed %d, step %d", seed, step)
			set, err := db.Select(ctx, series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64, SkipChunks: true, Limit: 2})
			require.NoError(t, err)
			require.Equal(t, min(len(model), 2), chunk.Left(set), "seed %d, step %d", seed, step)
		}
		require.NoError(t, db.Seal(ctx))
		sweepAll(t, db.DB)
		samples := 0
		for _, s := range model {
			samples += len(s)
		}
		require.EqualValues(t, samples, storedSamples(db.DB), "seed %d: no expired sample takes space", seed)
		require.Empty(t, db.policies.Load().Retired)
		db.stop()
	}
}

// A directory of another cluster keeps what it has expired, but not the rules.
func TestExpiryWithoutHistory(t *testing.T) {
	db, first := run(t, vfs.NewMem(), Options{Retention: century}), floor(longAgo, dayMillis)
	all := someDays(1, first, 3, 24*time.Hour, everySeries)
	samples := func() int { return len(readAll(t, db.DB)[key("0")]) }
	_, err := db.Backfill(t.Context(), all, nil)
	require.NoError(t, err)
	require.NoError(t, db.Expire(t.Context(), expiry.History{{Origin: "a", Number: 9, Rules: expiry.Rules{keepFor(1, "i", "0")}, Today: first + 3*dayMillis}}))
	require.NoError(t, db.Expire(t.Context(), nil))
	require.Empty(t, db.Expiry().Rules)
	require.Equal(t, 1, samples())
	_, err = db.Backfill(t.Context(), all, nil)
	require.NoError(t, err)
	require.Equal(t, 3, samples())
	require.NoError(t, db.Expire(t.Context(), expiry.History{{Origin: "b", Number: 1, Rules: expiry.Rules{keepFor(2, "i", "0")}, Today: first + 3*dayMillis}}))
	require.Equal(t, 2, samples(), "another sequence may have lower numbers")
}

func TestMonthIsRewrittenOnce(t *testing.T) {
	db := run(t, vfs.NewMem(), Options{Retention: 24 * time.Hour, Tiers: []Tier{{Width: 5 * time.Minute, Retention: century}}})
	first := time.Date(2023, 6, 1, 0, 0, 0, 0, time.UTC).UnixMilli()
	_, err := db.Backfill(t.Context(), someDays(2, first, 30, time.Hour, everySeries), nil)
	require.NoError(t, err)
	parts := map[string]bool{}
	for day := range int64(32) {
		p := expiry.Policy{Origin: "test", Number: uint64(day + 1), Rules: expiry.Rules{keepFor(40, "i", "0")}, Today: first + (40+day)*dayMillis}
		require.NoError(t, db.Expire(t.Context(), expiry.History{p}))
		sweepAll(t, db.DB)
		all := readAll(t, db.DB)
		require.Len(t, all[key("0")], 24*int(max(30-day, 0)))
		require.Len(t, all[key("1")], 24*30)
		set, err := db.Select(t.Context(), series.Selector{Mint: first, Maxt: first + 30*dayMillis, Days: true, Matchers: []*labels.Matcher{equal("i", "0")}})
		require.NoError(t, err)
		if require.Equal(t, day < 30, set.Next()); day < 30 {
			require.Equal(t, first+day*dayMillis, set.At().Chunks[0].MinT, "the windows of a day follow")
		}
		parts[db.Stats(0).Parts[0].Name] = true
	}
	require.Len(t, parts, 2)
}

// One series in ten is kept for a year, and the others for 30 days. The ideal is a DB that never got what has expired.
func TestDiskAfterAYear(t *testing.T) {
	testenv.NoRace(t)
	testenv.Slow(t)
	for name, opts := range map[string]Options{
		"raw":         {Retention: century},
		"downsampled": {Retention: 14 * 24 * time.Hour, Tiers: []Tier{{Width: time.Hour, Retention: century}}},
	} {
		const n, days = 50, 365
		ruled, ideal := run(t, vfs.NewMem(), opts), run(t, vfs.NewMem(), opts)
		first := time.Date(2023, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()
		for day := range int64(days) {
			start, today := first+day*dayMillis, first+(day+1)*dayMillis
			_, err := ruled.Backfill(t.Context(), someDays(n, start, 1, 10*time.Minute, everySeries), nil)
			require.NoError(t, err)
			_, err = ideal.Backfill(t.Context(), someDays(n, start, 1, 10*time.Minute, func(i int) bool { return i%10 == 0 || day >= days-30 }), nil)
			require.NoError(t, err)
			rules := expiry.Rules{keepFor(days, "i", ".*0"), keepFor(30, "__name__", ".+")}
			require.NoError(t, ruled.Expire(t.Context(), expiry.History{{Origin: "test", Number: uint64(day + 1), Rules: rules, Today: today}}))
			if monthOf(today) == today || day == days-1 {
				require.NoError(t, ruled.Downsample(t.Context()))
				require.NoError(t, ideal.Downsample(t.Context()))
			}
			sweepAll(t, ruled.DB)
		}
		ratio := float64(ruled.DataBytes()) / float64(ideal.DataBytes())
		t.Logf("%s: %.2f times the ideal", name, ratio)
		require.Equal(t, readAll(t, ideal.DB), readAll(t, ruled.DB))
		require.Less(t, ratio, 1.2)
	}
}
