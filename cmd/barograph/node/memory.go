package node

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

// memory is the number of bytes that the process should use at most; 0: unknown. Limits that are not set are shares of
// it, so that they fit together: a quarter for queries, an eighth for writes in progress, half for series, and a little
// for caches.
type memory int64

// ownMemory returns GOMEMLIMIT, which is set from the control group's limit by default. Without either, it returns nine
// tenths of the machine's memory.
func ownMemory() memory {
	if limit := debug.SetMemoryLimit(-1); limit < math.MaxInt64 {
		return memory(limit)
	}
	total, err := memlimit.FromSystem()
	if err != nil || total > math.MaxInt64 {
		return 0
	}
	return memory(total / 10 * 9)
}

// share returns one of so many parts of the memory, but no more than most.
func (m memory) share(parts, most int64) int64 {
	if m == 0 {
		return most
	}
	return min(int64(m)/parts, most)
}

const noMost = 1 << 62

func (m memory) queries(o *querier.Options) {
	setDefault(&o.CacheBytes, m.share(32, 256<<20)) // The cache has a size even if the memory is unknown.
	if m == 0 {
		return
	}
	setDefault(&o.MaxBytes, m.share(4, noMost))
	if o.MaxBytes > 0 {
		setDefault(&o.MaxQueryBytes, o.MaxBytes/2)
	}
	setDefault(&o.MaxMemory, int64(m)/5*4)
}

// seriesBytes is the memory for an active series, with its open chunk and its entry in the index.
const seriesBytes = 450

// cachedSeries returns the maximum size of the Writer's cache: all series that fit into the memory, and at least its default.
func (m memory) cachedSeries() int { return max(int(m/seriesBytes), 8<<20) }

func (m memory) writes(o *limit.Options) {
	setDefault(&o.ActiveSeries, int(m/(2*seriesBytes))) // If the memory is unknown, package limit has a default.
	setDefault(&o.InFlightBytes, m.share(8, 512<<20))   // The limits of a single request are shares of this one.
}

// labelRoom returns a function that says how much of the memory for labels is left. That is a third, out of the half for
// series. others is nil on a single node.
func (m memory) labelRoom(db *storage.DB, others *member) func() int64 {
	return func() int64 {
		room := m.share(3, noMost) - db.LabelBytes()
		if others != nil {
			room -= others.router.LabelBytes()
		}
		return room
	}
}

func (m memory) pairs(s *dedup.Settings) { setDefault(&s.KeepBytes, m.share(32, 256<<20)) }

func (m memory) storage(o *storage.Options) {
	o.CacheBytes = m.share(16, 64<<20)
	o.LateBytes = m.share(8, 96<<20)
}

// chunkMemory returns the memory for closed chunks of the head.
func (n *Node) chunkMemory() int64 {
	return cmp.Or(int64(n.cfg.Storage.ChunkMemory), n.memory.share(16, 32<<20))
}
