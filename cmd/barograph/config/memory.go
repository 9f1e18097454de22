package config

import (
	"cmp"
	"math"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/barograph-db/barograph/ingest/dedup"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage"
)

// Memory is the number of bytes that the process should use at most; 0: unknown. Limits that are not set are shares of
// it, so that they fit together: a quarter for queries, an eighth for writes in progress, half for series, and a little
// for caches and copies.
type Memory int64

// ProcessMemory returns GOMEMLIMIT, which is set from the control group's limit by default. Without either, it returns nine
// tenths of the machine's memory.
func ProcessMemory() Memory {
	if limit := debug.SetMemoryLimit(-1); limit < math.MaxInt64 {
		return Memory(max(limit, 1)) // 0 would mean that it is unknown.
	}
	total, err := memlimit.FromSystem()
	if err != nil || total > math.MaxInt64 {
		return 0
	}
	return Memory(total / 10 * 9)
}

// share returns one of so many parts of the memory, but no more than most.
func (m Memory) share(parts, most int64) int64 {
	if m == 0 {
		return most
	}
	return min(int64(m)/parts, most)
}

// These sizes apply if the memory is unknown. Above 6 GiB they grow, and take a sixteenth of it together.
const baseChunkMemory, baseLateBytes, baseResultCache = 32 << 20, 96 << 20, 256 << 20

// surplus returns by how much these three grow in all.
func (m Memory) surplus() int64 {
	return max(0, int64(m)/16-baseChunkMemory-baseLateBytes-baseResultCache)
}

const unlimited = 1 << 62

// LimitQueries sets the memory limits of queries that are not set.
func (m Memory) LimitQueries(o *querier.Options) {
	o.CacheBytes = cmp.Or(o.CacheBytes, m.share(32, baseResultCache)+m.surplus()/4) // The cache has a size even if the memory is unknown.
	o.CopyBytes = cmp.Or(o.CopyBytes, m.share(16, 256<<20))
	if m == 0 {
		return
	}
	o.MaxBytes = cmp.Or(o.MaxBytes, m.share(4, unlimited))
	if o.MaxBytes > 0 {
		o.MaxQueryBytes = cmp.Or(o.MaxQueryBytes, o.MaxBytes/2)
	}
	o.MaxMemory = cmp.Or(o.MaxMemory, m.MaxHeap(0))
}

// SummaryBytes returns the memory for the summaries of long windows: an eighth of that for all queries, or of its default if queries
// are unlimited. It returns 0 if both are unknown.
func (m Memory) SummaryBytes(forQueries int64) int64 {
	if forQueries <= 0 {
		forQueries = int64(m) / 4
	}
	return forQueries / 8
}

// MaxHeap returns how large queries may make the heap: four fifths of the memory, or query.max_memory if that is set and lower.
func (m Memory) MaxHeap(maxMemory int64) int64 {
	heap := int64(m) / 5 * 4
	if maxMemory > 0 {
		return min(heap, maxMemory)
	}
	return heap
}

// seriesBytes is the memory for an ordinary series, with its open chunk and its entry in the index.
const seriesBytes = 450

// SeriesBytes returns the memory for active series, or 0 if it is unknown.
func (m Memory) SeriesBytes() int64 { return int64(m) / 2 }

// ActiveSeries returns how many ordinary series fit into SeriesBytes.
func (m Memory) ActiveSeries() int { return int(m.SeriesBytes() / seriesBytes) }

// CachedSeries returns the maximum size of the Writer's cache: all series that fit into the memory, and at least its default.
func (m Memory) CachedSeries() int { return max(int(m/seriesBytes), 8<<20) }

// LimitWrites sets the limits of series and of writes in flight that are not set.
func (m Memory) LimitWrites(o *limit.Options) {
	if o.ActiveSeries == 0 && m > 0 { // If the memory is unknown, package limit has a default.
		o.ActiveSeries, o.SeriesBytes = m.ActiveSeries(), m.SeriesBytes()
	}
	if o.InFlightBytes == 0 {
		// A large node has room for more requests, but not for larger ones.
		o.RequestBytes = m.share(8, 512<<20)
		o.InFlightBytes = max(o.RequestBytes, int64(m)/8)
	}
}

// RequestBytes returns the memory for the heads of requests. The bodies of those that are not writes have as much.
func (m Memory) RequestBytes() int64 { return max(m.share(16, 512<<20), 16<<20) }

// LimitHA sets the memory for requests of HA replicas that are not elected, if it is not set.
func (m Memory) LimitHA(s *dedup.Settings) {
	s.KeepBytes = cmp.Or(s.KeepBytes, m.share(32, 256<<20))
}

// LimitStorage sets the memory of the storage's series, caches and buffer for late samples. The storage has two caches of
// CacheBytes, for tables and for decoded rows of the index, so that a large node gives them a thirty-second together.
func (m Memory) LimitStorage(o *storage.Options) {
	o.SeriesBytes = m.SeriesBytes()
	o.CacheBytes = max(m.share(16, 64<<20), int64(m)/64)
	o.LateBytes = m.share(8, baseLateBytes) + m.surplus()/4
}

// LabelBytes returns the memory for the labels of active series: a third, out of the half for series.
func (m Memory) LabelBytes() int64 { return m.share(3, unlimited) }

// ChunkMemory returns the memory for closed chunks of the head.
func (c *Flags) ChunkMemory(m Memory) int64 {
	return cmp.Or(int64(c.Storage.ChunkMemory), m.share(16, baseChunkMemory)+m.surplus()/2)
}
