package storage

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
	"github.com/barograph-db/barograph/storage/wal"
)

// mergeLoad describes parts that are written directly, which is much quicker than appending their samples. There are only two
// shards, so a million series make a shard as large as in a cluster with 128 million.
type mergeLoad struct {
	series, parts int
	samples       int // of a series in each part
	tier          keys.Tier
	unique        bool // each series has a label value of its own
}

// seriesPerTarget is the number of series of a mergeLoad that have the same irregular timestamps.
const seriesPerTarget = 200

// open returns a DB with the parts: slots of one day, or downsampled days of one month.
func (l mergeLoad) open(tb testing.TB) *DB {
	tb.Helper()
	db, err := Open(tb.TempDir(), Options{FS: vfs.Default, Retention: century, WALSync: wal.Off, ShardBits: 1, CacheBytes: 8 << 20})
	require.NoError(tb, err)
	tb.Cleanup(start(db).stop)
	all := make([]chunk.Series, l.series)
	for i := range all {
		pairs := []string{
			"__name__", fmt.Sprint("metric_", i%seriesPerTarget), "instance", fmt.Sprintf("host-%d:9100", i/seriesPerTarget),
			"job", "node", "namespace", fmt.Sprint("team-", i/seriesPerTarget%50), "region", "eu-west-1",
		}
		if l.unique {
			pairs = append(pairs, "id", fmt.Sprintf("%016x", uint64(i)*0x9e3779b97f4a7c15))
		}
		all[i].Labels = series.FromStrings(pairs...)
		all[i].Fingerprint = all[i].Labels.Fingerprint()
	}
	r := rand.New(rand.NewPCG(1, 1))
	for n := range int64(l.parts) {
		name := keys.Part{Tier: l.tier, Start: monthOf(midnight) + n*testSlot, Seq: db.parts.nextSeq}
		if l.tier != keys.Raw {
			name.Start = monthOf(midnight) + n*dayMillis
		}
		db.parts.nextSeq++
		b := db.newBuilder(block.Meta{Part: name, ShardBits: 1})
		for target := range slices.Chunk(all, seriesPerTarget) {
			chunks := l.chunks(tb, r, name.Start)
			for _, s := range target {
				s.Chunks = chunks[r.IntN(len(chunks))]
				require.NoError(tb, b.Add(s))
			}
		}
		_, parts, err := db.ingest(tb.Context(), []*block.Builder{b})
		require.NoError(tb, err)
		db.parts.add(parts...)
	}
	return db
}

// chunks returns a few alternatives for the chunks of a target's series in one part.
func (l mergeLoad) chunks(tb testing.TB, r *rand.Rand, start int64) (alternatives [][]chunk.Chunk) {
	tb.Helper()
	ts, vs := make([]int64, l.samples), make([]float64, l.samples)
	for i := range ts {
		ts[i] = start + int64(i)*windowWidth + r.Int64N(100)
	}
	for range 8 {
		for i := range vs {
			vs[i] = float64(r.IntN(100))
		}
		c, _ := chunk.EncodeFloats(nil, ts, vs)
		chunks := []chunk.Chunk{c}
		if l.tier != keys.Raw {
			var err error
			chunks, _, err = downsampleTo(windowWidth, new(int64))(chunk.Series{Chunks: chunks})
			require.NoError(tb, err)
		}
		alternatives = append(alternatives, chunks)
	}
	return alternatives
}

// merge seals the day or merges the month, and returns the new part.
func (l mergeLoad) merge(tb testing.TB, db *DB) block.Meta {
	tb.Helper()
	if l.tier == keys.Raw {
		require.NoError(tb, db.Seal(tb.Context()))
	} else {
		require.NoError(tb, runJob(tb.Context(), db, downsampleJob{monthOf(midnight), monthEnd(midnight), windowWidth, false}))
	}
	parts := db.parts.snapshot()
	require.Len(tb, parts, 1)
	require.EqualValues(tb, l.series, parts[0].Meta().Series)
	return parts[0].Meta()
}

// peakHeap returns by how many MiB the heap grows while fn runs: what the garbage collector found alive, and all objects
// including garbage.
func peakHeap(fn func()) (live, all float64) {
	read := func() (live, all float64) {
		m := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}}
		runtimemetrics.Read(m)
		return float64(m[0].Value.Uint64()) / (1 << 20), float64(m[1].Value.Uint64()) / (1 << 20)
	}
	runtime.GC()
	runtime.GC() // The second one empties the pools.
	before, _ := read()
	var wg sync.WaitGroup
	done := make(chan struct{})
	wg.Go(func() {
		for tick := time.Tick(2 * time.Millisecond); ; {
			l, a := read()
			live, all = max(live, l-before), max(all, a-before)
			select {
			case <-done:
				return
			case <-tick:
			}
		}
	})
	defer wg.Wait()
	defer close(done)
	fn()
	return
}

// BenchmarkMergeHeap reports the additional heap for a seal and for a monthly merge. Run it with -benchtime 1x.
func BenchmarkMergeHeap(b *testing.B) {
	for _, c := range []struct {
		name string
		load mergeLoad
	}{
		{"seal", mergeLoad{parts: 4, samples: 8, tier: keys.Raw}},
		{"month", mergeLoad{parts: 3, samples: 6, tier: keys.M5}},
		{"unique", mergeLoad{parts: 2, samples: 4, tier: keys.Raw, unique: true}},
	} {
		for _, c.load.series = range []int{100_000, 1_000_000} {
			b.Run(fmt.Sprintf("%s/series=%d", c.name, c.load.series), func(b *testing.B) {
				for range b.N {
					db := c.load.open(b)
					var merged block.Meta
					begin := cpuTime()
					live, all := peakHeap(func() { merged = c.load.merge(b, db) })
					b.ReportMetric(live, "live-MiB")
					b.ReportMetric(all, "peak-MiB")
					b.ReportMetric(float64((cpuTime()-begin).Nanoseconds())/float64(merged.Series), "cpu-ns/series")
					b.ReportMetric(float64(merged.Bytes)/float64(merged.Series), "disk-B/series")
					b.ReportMetric(0, "ns/op")
				}
			})
		}
	}
}

// A merge does not hold a whole shard, which would take over 100 MiB here.
func TestMergeHeapIsBounded(t *testing.T) {
	testenv.NoRace(t)
	testenv.Slow(t)
	load := mergeLoad{series: 100_000, parts: 4, samples: 8, tier: keys.Raw}
	db := load.open(t)
	defer debug.SetGCPercent(debug.SetGCPercent(25))
	live, _ := peakHeap(func() { load.merge(t, db) })
	require.Less(t, live, 56.0)
}
