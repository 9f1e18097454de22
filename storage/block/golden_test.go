package block

import (
	"encoding/hex"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/value"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

const fixture = "testdata/v4"

func fixtureMeta() Meta {
	return Meta{Part: partAt(0, 7), ShardBits: 2, FlushedBefore: t0 + slot, FlushedSegment: 12}
}

// eachFixture runs a test on the same series in both orders.
func eachFixture(t *testing.T, test func(t *testing.T, dir string, meta Meta)) {
	inBands := fixtureMeta()
	inBands.BandBits = 1
	t.Run("by shard", func(t *testing.T) { test(t, fixture, fixtureMeta()) })
	t.Run("by band", func(t *testing.T) { test(t, "testdata/v6", inBands) })
}

// fixtureSeries has a few of each kind: shared and unique label names, several chunks in a series, chunks that overlap,
// and values with all kinds of bits.
func fixtureSeries() []chunk.Series {
	var all []chunk.Series
	for i := range int64(70) {
		ls := series.FromStrings("__name__", "requests_total", "code", fmt.Sprint(200+i%3), "pod", fmt.Sprintf("web-%d", i))
		if i%10 == 0 {
			ls = series.FromStrings("__name__", "up", "job", "web", "ünï", "cöde")
			if i > 0 {
				ls = series.FromStrings("Zone", fmt.Sprint(i), "__name__", "up")
			}
		}
		var a, late chunk.XORAppender
		for j := range int64(3) {
			a.Append(t0+j*15_000+i, float64(i*j))
		}
		chunks := []chunk.Chunk{a.Close()}
		if i%7 == 0 {
			late.Append(t0+20_000, math.Float64frombits(value.StaleNaN))
			late.Append(t0+7_000_000, math.Copysign(0, -1))
			chunks = append(chunks, late.Close())
		}
		if i%7 == 1 { // These have the timestamps of two targets.
			ts, vs := make([]int64, 4), make([]float64, 4)
			for j := range ts {
				ts[j], vs[j] = t0+int64(j)*15_000+i%2*1000+int64(j*j), float64(i)
			}
			c, _ := chunk.EncodeFloats(nil, ts, vs)
			chunks[0] = c
		}
		all = append(all, oneSeries(ls, chunks))
	}
	return all
}

func printSeries(all []chunk.Series) string {
	var b strings.Builder
	for _, s := range all {
		fmt.Fprintf(&b, "%016x %s\n", uint64(s.Fingerprint), s.Labels)
		for _, c := range s.Chunks {
			c = whole(c)
			fmt.Fprintf(&b, "  %s %d [%d, %d] %x\n", c.Enc, c.Samples, c.MinT, c.MaxT, c.Data)
		}
	}
	return b.String()
}

// same compares a text with a fixture.
func same(t *testing.T, name, got string) {
	t.Helper()
	require.Equal(t, golden.Fixture(t, filepath.Join(fixture, name), got), got)
}

// TestGoldenWrite checks that the rows of a part are, byte for byte, those of the fixture.
func TestGoldenWrite(t *testing.T) { eachFixture(t, writeFixture) }

func writeFixture(t *testing.T, dir string, meta Meta) {
	fs := vfs.NewMem()
	db := openStore(t, fs)
	tables, meta := build(t, fs, db, meta, fixtureSeries())
	for i, path := range tables { // Not compared: another version of Pebble may write the same rows differently.
		golden.Fixture(t, filepath.Join(dir, fmt.Sprintf("%d.sst", i)), readFile(t, fs, path))
	}
	require.NoError(t, db.Ingest(t.Context(), tables))
	require.NoError(t, Open(meta, newTestCache(t)).Verify(db))
	var b strings.Builder
	for _, row := range allRows(t, db) {
		fmt.Fprintf(&b, "%q\n%s", row.key, hex.Dump(row.value))
	}
	require.Equal(t, golden.Fixture(t, filepath.Join(dir, "rows.txt"), b.String()), b.String())
}

// TestGoldenRead reads the tables of the fixture.
func TestGoldenRead(t *testing.T) { eachFixture(t, readFixture) }

func readFixture(t *testing.T, dir string, want Meta) {
	fs := vfs.NewMem()
	db := openStore(t, fs)
	files, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	require.NoError(t, err)
	require.Len(t, files, 2)
	var tables []string
	for _, file := range files {
		b, err := os.ReadFile(file)
		require.NoError(t, err)
		tables = append(tables, fs.PathJoin(buildDir, filepath.Base(file)))
		writeFile(t, fs, tables[len(tables)-1], b)
	}
	require.NoError(t, db.Ingest(t.Context(), tables))
	metas, err := List(db)
	require.NoError(t, err)
	require.Len(t, metas, 1)
	want.MinT, want.MaxT = t0, t0+7_000_000
	want.Series, want.Samples, want.ChunkBytes = metas[0].Series, metas[0].Samples, metas[0].ChunkBytes
	want.Bytes = metas[0].Bytes
	require.Equal(t, want, metas[0])
	p := Open(metas[0], newTestCache(t))
	require.NoError(t, p.Verify(db))
	got, err := p.Select(db, everything)
	require.NoError(t, err)
	same(t, "series.txt", printSeries(got))
}
