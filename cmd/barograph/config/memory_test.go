package config

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/dedup"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage"
)

// On an idle node of any memory size there is room for one request at the size limits.
func TestARequestHasRoom(t *testing.T) {
	const window, quantum = 8 << 20, 256 << 10 // the window of a stream decoder, and the step by which columns grow
	for m := int64(256 << 20); m < 1<<42; m += 1<<20 + m/50 {
		var o limit.Options
		Memory(m).LimitWrites(&o)
		l, err := limit.New(o, nil)
		require.NoError(t, err)
		body, decoded := l.Options().BodyBytes, l.Options().DecodedBytes
		require.GreaterOrEqual(t, body, int64(8<<20))
		require.GreaterOrEqual(t, decoded, int64(15<<20))
		h := l.Hold()
		for _, n := range []int64{body + 1, window, decoded + 1} {
			require.NoError(t, h.Grow(n), "a node with %d bytes of memory must have room for the request", m)
		}
		h.Shrink(body + 1 + window)
		require.NoError(t, h.Grow(decoded+quantum), "a node with %d bytes of memory must have room for the request", m)
		h.Release()
	}
}

// On a large node the storage's caches and the memory for writes grow with the budget, and all shares still fit into it.
func TestSharesGrowWithTheBudget(t *testing.T) {
	for m := Memory(4 << 30); m < 1<<42; m += m / 50 {
		var (
			q  querier.Options
			l  limit.Options
			s  storage.Options
			ha dedup.Settings
		)
		m.LimitQueries(&q)
		m.LimitWrites(&l)
		m.LimitStorage(&s)
		m.LimitHA(&ha)
		require.EqualValues(t, m/8, l.InFlightBytes)
		require.EqualValues(t, m/64, s.CacheBytes)
		require.EqualValues(t, m/900, l.ActiveSeries)
		caches := q.CacheBytes + 2*s.CacheBytes + s.LateBytes + ha.KeepBytes + new(Flags).ChunkMemory(m)
		require.LessOrEqual(t, int64(l.ActiveSeries)*seriesBytes+q.MaxBytes+l.InFlightBytes+caches, int64(m))
	}
}

// By default one request may use 512 MiB, however large the node is. If in_flight_bytes is set, it may use all of that.
func TestOneRequestDoesNotGrowWithTheBudget(t *testing.T) {
	for configured, most := range map[int64]int64{0: 512 << 20, 64 << 20: 64 << 20, 2 << 30: 2 << 30} {
		o := limit.Options{InFlightBytes: configured}
		Memory(64 << 30).LimitWrites(&o)
		l, err := limit.New(o, nil)
		require.NoError(t, err)
		require.Equal(t, min(most/4, 32<<20), l.Options().BodyBytes)
		require.LessOrEqual(t, l.Options().DecodedBytes, min(most/2, 128<<20))
		first, second := l.Hold(), l.Hold()
		require.NoError(t, first.Grow(most))
		require.Equal(t, ingest.DecodedTooLarge, ingest.AsError(first.Grow(1)).Reason)
		require.Equal(t, configured == 0, second.Grow(most) == nil)
	}

	o := limit.Options{BodyBytes: 1 << 30}
	Memory(64 << 30).LimitWrites(&o)
	_, err := limit.New(o, nil)
	require.ErrorContains(t, err, "unless in_flight_bytes is set")
}

// The default limits fit the memory together. Limits that are set stay as they are.
func TestShares(t *testing.T) {
	const mib = 1 << 20
	var (
		q querier.Options
		l limit.Options
		s storage.Options
	)
	small := Memory(460 * mib)
	small.LimitQueries(&q)
	small.LimitWrites(&l)
	small.LimitStorage(&s)
	require.EqualValues(t, 115*mib, q.MaxBytes)
	require.Equal(t, q.MaxBytes/2, q.MaxQueryBytes)
	require.EqualValues(t, 368*mib, q.MaxMemory/mib*mib)
	q.EnsureDefaults()
	require.LessOrEqual(t, int64(q.MaxSamples)*16, q.MaxQueryBytes)
	l.EnsureDefaults()
	require.NoError(t, l.Validate())
	const seriesBytes = 450
	require.Less(t, q.MaxBytes+l.InFlightBytes+int64(l.ActiveSeries)*seriesBytes+2*s.CacheBytes, int64(small)+mib)

	large := Memory(64 << 30)
	q, l, s = querier.Options{MaxQueryBytes: 3, MaxBytes: -1, MaxMemory: -1}, limit.Options{ActiveSeries: 7, InFlightBytes: -1}, storage.Options{}
	large.LimitQueries(&q)
	large.LimitWrites(&l)
	large.LimitStorage(&s)
	require.Equal(t, querier.Options{MaxQueryBytes: 3, MaxBytes: -1, MaxMemory: -1, CacheBytes: 1184 * mib, CopyBytes: 256 * mib}, q)
	require.Equal(t, limit.Options{ActiveSeries: 7, InFlightBytes: -1}, l)
	require.EqualValues(t, 1024*mib, s.CacheBytes)

	q, l = querier.Options{}, limit.Options{}
	Memory(0).LimitQueries(&q)
	Memory(0).LimitWrites(&l)
	require.Equal(t, querier.Options{CacheBytes: 256 * mib, CopyBytes: 256 * mib}, q)
	l.EnsureDefaults()
	require.Equal(t, 5_000_000, l.ActiveSeries)

	l = limit.Options{}
	large.LimitWrites(&l)
	require.Greater(t, l.ActiveSeries, 70_000_000, "only the memory limits the series")
	require.Greater(t, large.CachedSeries(), l.ActiveSeries)

	own := ProcessMemory()
	require.Positive(t, own)
	require.Less(t, int64(own), int64(math.MaxInt64))
}
