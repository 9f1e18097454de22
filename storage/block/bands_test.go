package block

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// ofMetrics returns sorted series of several metrics, each with a label value of its own of some length.
func ofMetrics(count, metrics, valueBytes int) (all []chunk.Series) {
	for i := range count {
		all = append(all, sampledAt(series.FromStrings("__name__", fmt.Sprint("m", i%metrics), "id", fmt.Sprintf("%-*d", valueBytes, i)), t0))
	}
	return chunk.JoinSeries(all)
}

func oneShard(bits uint8, s series.Shard) *series.ShardSet {
	set := &series.ShardSet{Bits: bits}
	set.Add(s)
	return set
}

func requireSameSeries(t *testing.T, want, got []chunk.Series) {
	t.Helper()
	require.Equal(t, len(want), len(got))
	require.Zero(t, slices.CompareFunc(want, got, chunk.CompareSeries))
}

// The ordinals of this part need three containers of a bitmap.
func TestPagesOfALargePartInBands(t *testing.T) {
	testenv.NoRace(t)
	const shardBits, pageBits = 4, 5
	fs := vfs.NewMem()
	db, all := openStore(t, fs), ofMetrics(140_000, 7, 1)
	p := Open(ingest(t, fs, db, Meta{Part: partAt(0, 1), ShardBits: shardBits, BandBits: 3}, all), newTestCache(t))
	p.Hide(oneShard(shardBits, 9))

	var got []chunk.Series
	for page := range series.Shard(1 << pageBits) {
		sel := everything
		sel.Shards, sel.Bulk = oneShard(pageBits, page), true
		found, err := p.Select(db, sel)
		require.NoError(t, err)
		got = append(got, found...)
	}
	requireSameSeries(t, slices.DeleteFunc(all, func(s chunk.Series) bool { return p.Hidden().Has(s.Fingerprint) }), got)
}

func TestOrdinalsOfShardsAreRequired(t *testing.T) {
	var ofAnotherBand bytes.Buffer
	require.NoError(t, appendPostings(&ofAnotherBand, roaring.BitmapOf(0)))
	for name, row := range map[string][]byte{"missing": nil, "garbage": {200, 1}, "of another band": ofAnotherBand.Bytes()} {
		fs := vfs.NewMem()
		db := openStore(t, fs)
		p := Open(ingest(t, fs, db, Meta{Part: partAt(0, 1), ShardBits: 2, BandBits: 1}, ofMetrics(100, 3, 1)), newTestCache(t))
		key := keys.AppendBlock(nil, p.meta.Part, keys.Shards, 2)
		require.NoError(t, db.Delete(key, pebble.NoSync))
		if row != nil {
			require.NoError(t, db.Set(key, row, pebble.NoSync))
		}

		sel := everything
		sel.Shards = oneShard(1, 1)
		_, err := p.Select(db, sel)
		require.NoError(t, err, "a whole band does not need them")
		sel.Shards = oneShard(2, 2)
		_, err = p.Select(db, sel)
		require.ErrorIs(t, err, ErrCorrupt, name)
		require.ErrorIs(t, p.Verify(db), ErrCorrupt, name)

		p.Hide(sel.Shards)
		require.ErrorIs(t, Scan(db, []*Part{p}, func([]Piece) error { return nil }), ErrCorrupt, name)
	}
}

func TestBatchesOfSeveralMetricsReadSymbolsAhead(t *testing.T) {
	const count, valueBytes = 3200, 50
	fs := vfs.NewMem()
	db, all := openStore(t, fs), ofMetrics(count, 4, valueBytes)
	p := Open(ingest(t, fs, db, Meta{Part: partAt(0, 1), ShardBits: MaxBandBits, BandBits: MaxBandBits}, all), newTestCache(t))

	sel, reader := everything, &symbolPasses{Reader: db}
	sel.Matchers = []*labels.Matcher{labels.MustNewMatcher(labels.MatchRegexp, "__name__", "m.")}
	sel.ReadAhead = &series.ReadAhead{Bytes: count * valueBytes * 2 / 5, State: &sync.Map{}, Take: func(int64) error { return nil }}
	var got []chunk.Series
	for batch := range series.Shard(1 << MaxBandBits) {
		sel.Shards = oneShard(MaxBandBits, batch)
		found, err := p.Select(reader, sel)
		require.NoError(t, err)
		got = append(got, found...)
	}
	requireSameSeries(t, all, got)
	require.Equal(t, 2+4, reader.count, "the band and its half are too large, and each quarter fits")
}

func TestNarrowBandsShareTheirSymbolsInAScan(t *testing.T) {
	fs := vfs.NewMem()
	db := openStore(t, fs)
	p := Open(ingest(t, fs, db, Meta{Part: partAt(0, 1), ShardBits: 8}, ofMetrics(5000, 10, 1)), newTestCache(t))
	reader := &symbolPasses{Reader: db}
	require.NoError(t, ScanInBands(reader, []*Part{p}, MaxBandBits, func([]Piece) error { return nil }))
	require.Equal(t, 1, reader.count)
}
