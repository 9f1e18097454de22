package storage

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// randomDeletion returns matchers for a few of the series that define creates. They are keys of all kinds, or none.
func randomDeletion(rng *rand.Rand, count int) []*labels.Matcher {
	i, j := rng.IntN(count), rng.IntN(count)
	on := func(t labels.MatchType, value string) *labels.Matcher { return labels.MustNewMatcher(t, "i", value) }
	metric := equal("__name__", "m")
	choices := [][]*labels.Matcher{
		{metric, on(labels.MatchEqual, strconv.Itoa(i))},
		{equal("__name__", "other"), on(labels.MatchEqual, strconv.Itoa(i))},
		{on(labels.MatchRegexp, fmt.Sprintf("%d|%d", i, j))},
		{metric, on(labels.MatchRegexp, fmt.Sprintf("%d.+", 10+i))},
		{metric, on(labels.MatchRegexp, fmt.Sprintf(".*%02d", i%100))},
		{metric, on(labels.MatchNotRegexp, fmt.Sprintf(".*[^%d]|.*[^%d].|.", i%10, j%10))},
		{on(labels.MatchRegexp, fmt.Sprintf("|%d", i))},
	}
	return choices[rng.IntN(len(choices))]
}

// Deletions come one by one, between writes, reads, restarts and cleaning.
func TestManyDeletionsHideWhatTheyMatch(t *testing.T) {
	const count, samples = 300, 6
	rng := rand.New(rand.NewPCG(1, 2))
	mem := vfs.NewMem()
	db := run(t, mem, Options{Retention: century})

	want := map[string]written{}
	write := func() {
		refs := define(t, db.DB, count)
		for offset := range int64(samples) {
			put(t, db.DB, row(refs, longAgo+offset, 1))
			for i := range count {
				ls := key(strconv.Itoa(i))
				if want[ls] == nil {
					want[ls] = written{}
				}
				want[ls][longAgo+offset] = bits(1)
			}
		}
	}
	write()

	for n := range 90 {
		ms, mint := randomDeletion(rng, count), longAgo+rng.Int64N(samples)
		maxt := mint + rng.Int64N(samples)
		require.NoError(t, db.Delete(t.Context(), mint, maxt, ms...))
		maps.DeleteFunc(want, func(ls string, left written) bool {
			maps.DeleteFunc(left, func(at int64, _ uint64) bool { return at >= mint && at <= maxt && series.Labels(ls).Matches(ms) })
			return len(left) == 0
		})

		switch n {
		case 30:
			db.stop()
			db = run(t, mem, Options{Retention: century})
		case 45:
			write()
		case 70:
			require.NoError(t, db.CleanTombstones(t.Context()))
		}
		if n < 10 || rng.IntN(3) == 0 {
			require.Equal(t, want, readAll(t, db.DB), "after deletion %d, of %v", n, ms)
		}
	}
}

// partWithDeletions returns a store with one part, and a deletion of each of its first series.
func partWithDeletions(t *testing.T, count, deleted int, matcherOf func(i int) *labels.Matcher) (*DB, *part) {
	db := run(t, vfs.NewMem(), Options{Retention: century})
	put(t, db.DB, row(define(t, db.DB, count), longAgo, 1))
	for i := range deleted {
		require.NoError(t, db.Delete(t.Context(), longAgo, longAgo, equal("__name__", "m"), matcherOf(i)))
	}
	parts := db.parts.snapshot()
	require.Len(t, parts, 1)
	return db.DB, parts[0]
}

func countSelected(t *testing.T, db *DB, ms ...*labels.Matcher) int {
	found, err := db.selectSeries(t.Context(), series.Selector{Mint: longAgo, Maxt: longAgo, Matchers: ms}, true)
	require.NoError(t, err)
	return len(found)
}

func TestDeletionsOfSingleSeriesAreIndexedAtOnce(t *testing.T) {
	const count, deleted = 200, 50
	db, p := partWithDeletions(t, count, deleted, func(i int) *labels.Matcher { return equal("i", strconv.Itoa(i)) })
	require.Zero(t, countSelected(t, db, equal("i", "7")))

	d := p.deletions.Load()
	require.Equal(t, []string{"i"}, d.names)
	require.Len(t, d.indexed, deleted)
	require.Empty(t, d.unresolved)
	require.Empty(t, d.others)

	require.Equal(t, count-deleted, countSelected(t, db, equal("__name__", "m")))
	require.Same(t, d, p.deletions.Load(), "the index is reused")
}

func TestRegularExpressionsAreResolvedOnceThatPays(t *testing.T) {
	const count, deleted = 1000, 20
	db, p := partWithDeletions(t, count, deleted, func(i int) *labels.Matcher {
		return labels.MustNewMatcher(labels.MatchRegexp, "i", fmt.Sprintf(".*%03d", 100+i))
	})

	require.Zero(t, countSelected(t, db, equal("i", "107")))
	require.Len(t, p.deletions.Load().unresolved, deleted, "a small query resolves nothing")

	for range count / deleted {
		require.Zero(t, countSelected(t, db, equal("i", "107")))
	}
	require.Less(t, len(p.deletions.Load().unresolved), deleted, "many small queries do")

	require.Equal(t, count-deleted, countSelected(t, db, equal("__name__", "m")))
	require.Empty(t, p.deletions.Load().unresolved)
	require.Len(t, p.deletions.Load().indexed, deleted)

	// A further deletion keeps what is resolved.
	require.NoError(t, db.Delete(t.Context(), longAgo, longAgo, equal("i", "5")))
	require.Zero(t, countSelected(t, db, equal("i", "5")))
	require.Len(t, p.deletions.Load().indexed, deleted+1)
}

func TestUnselectiveDeletionsTakeNoIndexMemory(t *testing.T) {
	const count = 4 * maxKeyValues
	db, p := partWithDeletions(t, count, fewTombstones+1, func(i int) *labels.Matcher {
		return labels.MustNewMatcher(labels.MatchRegexp, "i", fmt.Sprintf("..+|%d", i))
	})
	require.Equal(t, 10-(fewTombstones+1), countSelected(t, db, equal("__name__", "m")))

	d := p.deletions.Load()
	require.Empty(t, d.indexed)
	require.True(t, slices.Equal(d.stones, d.others))
	require.False(t, d.selects(chunk.Series{Labels: series.Labels(key("9"))}))
}

func TestIndexOfDeletionsIsBounded(t *testing.T) {
	const values, deleted = 3000, 30
	db, p := partWithDeletions(t, values+1, deleted, func(i int) *labels.Matcher {
		return labels.MustNewMatcher(labels.MatchRegexp, "i", fmt.Sprintf("[1-9].*|absent%d", i))
	})
	require.Equal(t, 1, countSelected(t, db, equal("__name__", "m")))

	d := p.deletions.Load()
	require.Len(t, d.indexed, maxIndexedValues/values*values)
	require.Len(t, d.others, deleted-maxIndexedValues/values)
}
