package block

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// containerBytes is about the size of the symbols of each series of containers.
const containerBytes = 200

// containers returns series with two long labels of their own.
func containers(n int) (all []chunk.Series) {
	c, _ := chunk.EncodeFloats(nil, []int64{t0}, []float64{1})
	for i := range n {
		id := sha256.Sum256(fmt.Append(nil, i))
		name := sha256.Sum256(id[:])
		ls := series.FromStrings("__name__", "memory", "id", fmt.Sprintf("%x/%x", id, name), "name", fmt.Sprintf("%x", name))
		all = append(all, chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: []chunk.Chunk{c}})
	}
	return all
}

// blocksRead returns how many blocks of its tables a store has read.
func blocksRead(db *pebble.DB) int64 {
	cache := db.Metrics().BlockCache
	return cache.Hits + cache.Misses
}

func scanWithin(tb testing.TB, db *pebble.DB, p *Part, indexLimit int64) {
	var visited int64
	s := &scan{reader: db, order: p.meta.order(), ahead: maxCursorAheadBytes, indexLimit: indexLimit}
	require.NoError(tb, s.run([]*Part{p}, func([]Piece) error {
		visited++
		return nil
	}))
	require.Equal(tb, p.meta.Series, visited)
}

func TestScanReadsSymbolsInBatches(t *testing.T) {
	const n = 8000
	fs := vfs.NewMem()
	db := openStore(t, fs)
	p := Open(ingest(t, fs, db, Meta{Part: partAt(0, 1), ShardBits: 4}, containers(n)), newTestCache(t))

	before := blocksRead(db)
	scanWithin(t, db, p, n*containerBytes/4)
	require.Less(t, blocksRead(db)-before, int64(n/8), "reading on demand takes more than a block for each series")
}

func BenchmarkScanOfManySymbols(b *testing.B) {
	const n = 200_000
	fs := vfs.NewMem()
	db := openStore(b, fs)
	p := Open(ingest(b, fs, db, Meta{Part: partAt(0, 1), ShardBits: 8}, containers(n)), newTestCache(b))

	for _, excess := range []float64{0.5, 2, 8} {
		b.Run(fmt.Sprintf("symbols=%gx", excess), func(b *testing.B) {
			for b.Loop() {
				scanWithin(b, db, p, int64(n*containerBytes/excess))
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*n), "ns/series")
		})
	}
}

// A fraction of a shard takes memory for its own series, not for the symbols or the labels of the whole shard.
func TestBulkSelectionOfFractions(t *testing.T) {
	const n, bits = 4000, 5
	fs := vfs.NewMem()
	db, all := openStore(t, fs), containers(n)
	p := Open(ingest(t, fs, db, Meta{Part: partAt(0, 1), ShardBits: 1}, all), newTestCache(t))

	var got []chunk.Series
	for shard := range series.Shard(1 << bits) {
		var taken int64
		sel := everything
		sel.Shards = &series.ShardSet{Bits: bits}
		sel.Shards.Add(shard)
		sel.Take = func(bytes int64) error {
			taken += bytes
			return nil
		}

		found, err := p.Select(db, sel)
		require.NoError(t, err)
		require.Less(t, taken, int64(n*containerBytes/5))
		got = append(got, found...)
	}
	require.Equal(t, printSeries(chunk.JoinSeries(all)), printSeries(got))
}
