package summaries

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const samplesPerPart = 3

// store has some series with the same samples in each of its parts. The samples of part n are at 1000 n and after.
type store struct {
	t      *testing.T
	cache  *Cache
	series []chunk.Series
	// reads counts the parts that were summarized.
	reads int
}

func newStore(t *testing.T, seriesCount int, maxBytes int64) *store {
	s := &store{t: t, cache: NewCache(maxBytes, nil)}
	for i := range seriesCount {
		ls := series.FromStrings("__name__", "m", "pod", fmt.Sprint(strings.Repeat("x", 100), i))
		s.series = append(s.series, chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls})
	}
	slices.SortFunc(s.series, chunk.CompareSeries)
	return s
}

func (s *store) read(part PartID, shards *series.ShardSet) (all []chunk.Series) {
	s.reads++
	start := 1000 * int64(part)
	c, _ := chunk.EncodeFloats(nil, []int64{start, start + 1, start + 2}, []float64{float64(start), float64(start + 1), float64(start + 2)})
	for _, one := range s.series {
		if shards.Has(one.Fingerprint) {
			one.Chunks = []chunk.Chunk{c}
			all = append(all, one)
		}
	}
	return all
}

// selectParts selects the parts from first to last, checks the result, and returns how many parts it has read.
func (s *store) selectParts(name string, first, last PartID, shards *series.ShardSet) (reads int) {
	s.t.Helper()
	var parts []PartID
	for id := first; id <= last; id++ {
		parts = append(parts, id)
	}
	matchers := []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, "rule", name)}
	selection := s.cache.Select(&series.Selector{Matchers: matchers, Shards: shards, Summaries: series.Summaries{Kind: series.SummarizeCounter}}, parts)

	s.reads = 0
	for i, id := range parts {
		if !selection.IsCached(i) {
			require.NoError(s.t, selection.Summarize(i, s.read(id, shards)))
		}
	}
	selection.Admit()
	joined, err := selection.Join(nil, func(int, *chunk.Series, int64) bool { return false })
	require.NoError(s.t, err)

	want := slices.DeleteFunc(slices.Clone(s.series), func(one chunk.Series) bool { return !shards.Has(one.Fingerprint) })
	require.Len(s.t, joined.Series, len(want))
	for i, one := range joined.Series {
		require.Equal(s.t, want[i].Labels, one.Labels)
		require.Len(s.t, one.Chunks, 1, "adjacent summaries are merged")
		require.Equal(s.t, samplesPerPart*len(parts), one.Chunks[0].Samples)
	}
	require.LessOrEqual(s.t, s.bytes(), s.cache.maxBytes)
	return s.reads
}

func (s *store) bytes() int64 { return int64(testutil.ToFloat64(s.cache.metrics.bytes)) }

func shardsOf(bits uint8, shards ...series.Shard) *series.ShardSet {
	set := &series.ShardSet{Bits: bits}
	for _, shard := range shards {
		set.Add(shard)
	}
	return set
}

func TestWindowsShareTheirParts(t *testing.T) {
	s := newStore(t, 50, 1<<30)
	require.Equal(t, 3, s.selectParts("a", 26, 28, nil))
	require.Equal(t, 25, s.selectParts("a", 1, 28, nil))
	require.Equal(t, 1, s.selectParts("a", 2, 29, nil))
	require.Zero(t, s.selectParts("a", 10, 12, nil))
	require.Equal(t, 3, s.selectParts("other matchers", 10, 12, nil))
}

func TestBatchesMayChange(t *testing.T) {
	s := newStore(t, 200, 1<<30)
	require.Equal(t, 5, s.selectParts("a", 1, 5, shardsOf(2, 0)))
	require.Equal(t, 5, s.selectParts("a", 1, 5, shardsOf(2, 1, 3)))
	require.Zero(t, s.selectParts("a", 1, 5, shardsOf(1, 0)))
	require.Zero(t, s.selectParts("a", 1, 5, shardsOf(8, 3, 77, 255)))

	require.Equal(t, 5, s.selectParts("a", 1, 5, nil), "a quarter is missing")
	require.Zero(t, s.selectParts("a", 1, 5, shardsOf(2, 2)))
}

// An LRU cache would evict each part just before it is needed again.
func TestThoseThatFitStillHit(t *testing.T) {
	const parts = 40
	unlimited := newStore(t, 100, 1<<30)
	unlimited.selectParts("a", 1, parts, nil)

	s := newStore(t, 100, unlimited.bytes()*3/4)
	require.Equal(t, parts, s.selectParts("a", 1, parts, nil))
	for range 3 {
		require.InDelta(t, parts/4, s.selectParts("a", 1, parts, nil), 2)
	}
	require.Zero(t, s.selectParts("a", parts/2, parts, nil), "the newest parts are kept")
	require.Positive(t, testutil.ToFloat64(s.cache.metrics.refused))

	tiny := newStore(t, 100, 100)
	require.Equal(t, parts, tiny.selectParts("a", 1, parts, nil))
	require.Zero(t, tiny.bytes())
}

func TestEviction(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		all := func(PartID) bool { return true }
		s := newStore(t, 100, 1<<30)
		s.selectParts("a", 1, 10, nil)
		tenParts := s.bytes()

		s.cache.Evict(func(id PartID) bool { return id != 4 })
		require.Less(t, s.bytes(), tenParts)
		require.Equal(t, 1, s.selectParts("a", 1, 10, nil), "a removed part")

		time.Sleep(maxIdle)
		s.selectParts("a", 3, 10, nil)
		time.Sleep(time.Minute)
		s.cache.Evict(all)
		require.Equal(t, 2, s.selectParts("a", 1, 10, nil), "the parts that have left the window")

		time.Sleep(maxIdle + time.Minute)
		s.cache.Evict(all)
		require.Zero(t, s.bytes())
		require.Empty(t, s.cache.mu.tables)
	})
}

func TestIdleSummariesMakeRoom(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newStore(t, 100, 100<<10)
		s.selectParts("once", 1, 40, nil)
		s.selectParts("rule", 1, 5, nil)
		require.Equal(t, 5, s.selectParts("rule", 1, 5, nil))

		time.Sleep(minIdle + time.Minute)
		s.selectParts("rule", 1, 5, nil)
		require.Zero(t, s.selectParts("rule", 1, 5, nil))
	})
}

func TestMemoryIsThatOfTheHeap(t *testing.T) {
	const seriesCount, parts = 2000, 84
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	s := newStore(t, seriesCount, 1<<30)

	before := heap()
	s.selectParts("a", 1, parts-1, nil)
	s.selectParts("a", 1, parts, nil)
	require.InEpsilon(t, heap()-before, s.bytes(), 0.1)
	require.Less(t, s.bytes()/(seriesCount*parts), int64(68), "bytes of a summary, with its share of the labels")
}
