package block

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// compareOrder is a plain version of partOrder.compare.
func compareOrder(o partOrder, a, b chunk.Series) int {
	return cmp.Or(
		cmp.Compare(a.Fingerprint.Shard(o.shardBits-o.bandBits), b.Fingerprint.Shard(o.shardBits-o.bandBits)),
		bytes.Compare(a.Labels.Get("__name__"), b.Labels.Get("__name__")),
		cmp.Compare(a.Fingerprint.Shard(o.shardBits), b.Fingerprint.Shard(o.shardBits)),
		series.CompareBytes(a.Labels, b.Labels),
	)
}

func inPartOrder(o partOrder, all []chunk.Series) []chunk.Series {
	return slices.SortedFunc(slices.Values(all), func(a, b chunk.Series) int { return compareOrder(o, a, b) })
}

// A scan returns what selections do, in the order of a part, however little memory it has.
func TestScanAgainstSelect(t *testing.T) {
	for _, order := range []partOrder{{shardBits: 3}, {shardBits: 3, bandBits: 2}, {shardBits: 6, bandBits: MaxBandBits}} {
		testScanAgainstSelect(t, order)
	}
}

// The parts have bands of all widths up to that of the scan.
func testScanAgainstSelect(t *testing.T, order partOrder) {
	bits := order.shardBits
	fs := vfs.NewMem()
	db := openStore(t, fs)
	r := rand.New(rand.NewPCG(1, 2))
	all := slices.Concat(wavering(40, 12), fleet(3, 2, t0, 30))
	var parts []*Part
	var want [][]chunk.Series
	for seq, share := range []float64{1, 0.5, 0.02, 0.9, 0.5, 0.3} {
		some := slices.DeleteFunc(slices.Clone(all), func(chunk.Series) bool { return r.Float64() > share })
		meta := Meta{Part: partAt(0, uint32(seq)), ShardBits: bits, BandBits: uint8(seq) % (order.bandBits + 1)}
		p := Open(ingest(t, fs, db, meta, some), newTestCache(t))
		hidden := &series.ShardSet{Bits: bits}
		for range seq {
			hidden.Add(series.Shard(r.IntN(1 << bits)))
			p.Hide(hidden)
		}
		selected, err := p.Select(db, everything)
		require.NoError(t, err)
		parts, want = append(parts, p), append(want, inPartOrder(order, selected))
	}
	for _, s := range []*scan{{ahead: 1, indexLimit: 1}, {ahead: 2000, indexLimit: 20_000}, {ahead: 1 << 20, indexLimit: 1 << 20}} {
		s.reader, s.order = db, order
		seen := make([]int, len(parts))
		var last chunk.Series
		require.NoError(t, s.run(parts, func(pieces []Piece) error {
			require.True(t, last.Labels == nil || compareOrder(order, last, pieces[0].Series) < 0)
			last = chunk.Series{Fingerprint: pieces[0].Fingerprint, Labels: slices.Clone(pieces[0].Labels)}
			for i, p := range pieces {
				require.True(t, i == 0 || pieces[i-1].Part < p.Part)
				require.Equal(t, last.Labels, p.Labels)
				require.Equal(t, printSeries(want[p.Part][seen[p.Part]:][:1]), printSeries([]chunk.Series{p.Series}))
				seen[p.Part]++
			}
			var held int64
			for _, c := range s.inputs {
				for _, b := range c.times {
					held += int64(len(b))
				}
				symbols, bytes := 0, int64(0)
				for _, b := range c.text.symbols {
					if b != nil {
						symbols, bytes = symbols+len(b.ends), bytes+b.size()
					}
				}
				if ofOneSeries := symbols <= 2*len(c.text.ends); !ofOneSeries {
					held += bytes
				}
			}
			require.LessOrEqual(t, held, s.indexLimit)
			return nil
		}))
		for i := range parts {
			require.Len(t, want[i], seen[i])
		}
	}
}

func TestScanNamesCorruptPart(t *testing.T) {
	name := partAt(0, 2)
	for what, key := range map[string][]byte{
		"symbols": keys.AppendBlock(nil, name, keys.Symbols, 0),
		"labels":  keys.AppendBlock(nil, name, keys.Labels, 0),
		"times":   keys.AppendBlock(nil, name, keys.Times, 0),
		"chunks":  keys.AppendChunk(nil, name, 0, 7),
	} {
		t.Run(what, func(t *testing.T) {
			fs := vfs.NewMem()
			db, cache := openStore(t, fs), newTestCache(t)
			parts := []*Part{
				Open(ingest(t, fs, db, Meta{Part: partAt(0, 1)}, wavering(3, 20)), cache),
				Open(ingest(t, fs, db, Meta{Part: name}, wavering(3, 20)), cache),
			}
			require.NoError(t, db.Set(key, []byte{200, 1}, pebble.NoSync))
			err := Scan(db, parts, func([]Piece) error { return nil })
			require.ErrorIs(t, err, ErrCorrupt)
			require.ErrorContains(t, err, what)
			var failed *ScanError
			require.ErrorAs(t, err, &failed)
			require.Equal(t, 1, failed.Part)
			require.EqualValues(t, 1, testutil.ToFloat64(cache.metrics.corruptions))
		})
	}
}

// Timestamps are shared even if no two series of a target are ever in memory together.
func TestAppendSharesTimes(t *testing.T) {
	fs := vfs.NewMem()
	db := openStore(t, fs)
	const targets, each = 20, 100
	all := wavering(targets, each)
	_, atOnce := build(t, fs, db, Meta{Part: partAt(0, 1)}, all)
	b := NewBuilder(fs, buildDir, db, Meta{Part: partAt(0, 2)})
	b.appendLimit = 2000
	for _, s := range inPartOrder(partOrder{}, all) {
		s.Labels = slices.Clone(s.Labels)
		require.NoError(t, b.Append(s))
		clear(s.Labels) // The builder has a copy.
		require.Less(t, len(b.entries), targets/2)
	}
	tables, meta, err := b.Finish()
	require.NoError(t, err)
	require.InEpsilon(t, atOnce.ChunkBytes, meta.ChunkBytes, 0.02)
	require.NoError(t, db.Ingest(t.Context(), tables))
	p := Open(meta, newTestCache(t))
	require.NoError(t, p.Verify(db))
	requireSelect(t, p, db, all, everything)
}

// buildInRuns builds a part with a small collector.
func buildInRuns(fs vfs.FS, db *pebble.DB, all []chunk.Series, limit int) (tables []string, runs int, err error) {
	b := NewBuilder(fs, buildDir, db, Meta{Part: partAt(0, 1), ShardBits: 2})
	b.collectorLimit = limit
	for _, s := range all {
		if err := b.Add(s); err != nil {
			return nil, 0, err
		}
	}
	if err := b.Spill(); err != nil {
		return nil, 0, err
	}
	runs = len(b.runs)
	tables, _, err = b.Finish()
	return tables, runs, err
}

// An index that was merged from runs is the same as one that was built in memory.
func TestIndexFromRuns(t *testing.T) {
	for _, all := range [][]chunk.Series{
		slices.Concat(wavering(600, 2), fleet(3, 2, t0, 3), fixtureSeries()),
		wavering(4*rowsPerBlock, 1),
		wavering(2*symbolsPerBlock-3, 1), // With the names and the metric, the symbols fill two blocks.
	} {
		var want [][]byte
		for _, limit := range []int{maxCollectorBytes, 20_000, 1} {
			fs := vfs.NewMem()
			tables, runs, err := buildInRuns(fs, openStore(t, fs), all, limit)
			require.NoError(t, err)
			require.Equal(t, limit < maxCollectorBytes, runs > 0)
			var got [][]byte
			for _, path := range tables {
				got = append(got, readFile(t, fs, path))
			}
			if want == nil {
				want = got
			}
			require.Equal(t, want, got)
			left, err := fs.List(buildDir)
			require.NoError(t, err)
			require.Len(t, left, len(tables))
		}
	}
}

// Whichever operation on a scratch table fails, the builder reports it and leaves no files.
func TestRunsFail(t *testing.T) {
	db, all := openStore(t, vfs.NewMem()), wavering(rowsPerBlock+1, 1)
	for n := int64(1); ; n++ {
		mem := vfs.NewMem()
		require.NoError(t, mem.MkdirAll(buildDir, 0o755))
		var ops atomic.Int64
		fs := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if strings.Contains(op.Path, "-run") && op.Kind != errorfs.OpRemove && ops.Add(1) == n {
				return syscall.EIO
			}
			return nil
		}))
		_, _, err := buildInRuns(fs, db, all, 1)
		if ops.Load() < n {
			require.NoError(t, err)
			require.Greater(t, n, int64(10))
			return
		}
		require.ErrorIs(t, err, syscall.EIO, "operation %d", n)
		left, err := mem.List(buildDir)
		require.NoError(t, err)
		require.Empty(t, left)
	}
}
