package storage

import (
	"math"
	"slices"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// oddStore has a day of ordinary series, and one series with a chunk that can't be decoded.
type oddStore struct {
	*running
	t          *testing.T
	fs         vfs.FS
	unreadable chunk.Chunk
	ordinary   map[string]written

	mu       sync.Mutex
	reported []string
}

var oddLabels = series.FromStrings("__name__", "odd")

func unreadableChunk(t *testing.T) chunk.Chunk {
	t.Helper()
	var samples []series.Sample
	for at := range int64(10) {
		samples = append(samples, series.Sample{T: midnight + 1000*at, H: &histogram.Histogram{}})
	}
	chunks, err := chunk.FromSamples(samples)
	require.NoError(t, err)
	chunks[0].Data = slices.Repeat([]byte{0xff}, len(chunks[0].Data))
	return chunks[0]
}

func newOddStore(t *testing.T) *oddStore {
	t.Helper()
	s := &oddStore{t: t, fs: vfs.NewMem(), unreadable: unreadableChunk(t)}
	s.open()
	refs := define(t, s.DB, 3)
	for at := midnight; at < midnight+2*testSlot; at += 30_000 {
		put(t, s.DB, noisy(refs, at))
	}
	require.NoError(t, s.Flush(t.Context()))
	s.ordinary = readAll(t, s.DB)

	// Every way into the store checks or encodes chunks, so this writes a part.
	b := s.newBuilder(block.Meta{Part: keys.Part{Start: midnight, Seq: s.parts.nextSeq}, ShardBits: s.ShardBits()})
	s.parts.nextSeq++
	require.NoError(t, b.Add(chunk.Series{Fingerprint: oddLabels.Fingerprint(), Labels: oddLabels, Chunks: []chunk.Chunk{s.unreadable}}))
	_, parts, err := s.ingest(t.Context(), []*block.Builder{b})
	require.NoError(t, err)
	s.parts.add(parts...)
	return s
}

func (s *oddStore) open() {
	s.running = run(s.t, s.fs, Options{Retention: century, Events: Events{
		Damaged: func(d integrity.Damage) { s.t.Errorf("part %s counts as corrupt: %v", d.Part, d.Err) },
		Unprocessed: func(u UnprocessedInfo) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.reported = append(s.reported, u.Series.String())
		},
	}})
}

func (s *oddStore) oddChunks(mint int64) ([]chunk.Chunk, error) {
	found, err := s.selectSeries(s.t.Context(), series.Selector{Mint: mint, Maxt: math.MaxInt64, Matchers: []*labels.Matcher{equal("__name__", "odd")}}, true)
	if len(found) == 0 {
		return nil, err
	}
	return found[0].Chunks, err
}

func (s *oddStore) requireOrdinary() {
	s.t.Helper()
	got, err := read(s.DB, math.MinInt64, math.MaxInt64, equal("__name__", "m"))
	require.NoError(s.t, err)
	require.Equal(s.t, s.ordinary, got)
}

func TestUnreadableSeriesFailsNoMerge(t *testing.T) {
	s := newOddStore(t)
	require.NoError(t, s.Seal(t.Context()))
	require.Equal(t, []keys.Tier{keys.Raw}, s.tiers())
	s.requireOrdinary()

	require.NoError(t, runJob(t.Context(), s.DB, downsampleJob{midnight, midnight + dayMillis, widths[keys.M5], true}))
	require.Equal(t, []keys.Tier{keys.M5}, s.tiers())

	kept, err := s.oddChunks(math.MinInt64)
	require.NoError(t, err)
	require.Equal(t, []chunk.Chunk{s.unreadable}, kept)
	require.Equal(t, []string{oddLabels.String(), oddLabels.String()}, s.reported)
	require.EqualValues(t, 2, testutil.ToFloat64(s.metrics.unprocessed))
}

func TestPanicOverOneSeriesFailsNoMerge(t *testing.T) {
	s := newOddStore(t)
	finish := func(one chunk.Series) (chunks, days []chunk.Chunk, err error) {
		if string(one.Labels) == key("1") {
			panic("index out of range")
		}
		return one.Chunks, nil, nil
	}
	require.NoError(t, s.withRewriting(t.Context(), func() error {
		_, err := s.rewriter.rewrite(t.Context(), rewriteJob{inputs: s.parts.snapshot(), as: keys.Part{Start: midnight}, finish: finish})
		return err
	}))
	s.requireOrdinary()
	require.Equal(t, []string{series.Labels(key("1")).String()}, s.reported)
}

func TestUnreadableSeriesFailsNoFlush(t *testing.T) {
	var reported []error
	r := recoder{slot: testSlot, interrupted: func() error { return nil }, unprocessed: func(_ chunk.Series, err error) { reported = append(reported, err) }}

	// The head has raw chunks, which a part must not have.
	var open chunk.Open
	open.Append(midnight+minuteMillis, 1)
	raw, _ := open.Raw(nil)
	unreadable := unreadableChunk(t)
	require.NoError(t, r.add(chunk.Series{Labels: oddLabels, Chunks: []chunk.Chunk{unreadable, raw}}))

	require.Len(t, reported, 1)
	require.ErrorIs(t, reported[0], chunk.ErrCorrupt)
	require.Equal(t, []chunk.Series{{Labels: oddLabels, Chunks: []chunk.Chunk{unreadable, chunk.Finish(raw)}}}, r.done)
}

func TestDeletionOfAnUnreadableChunk(t *testing.T) {
	s, odd := newOddStore(t), equal("__name__", "odd")
	firstHalf := (s.unreadable.MinT + s.unreadable.MaxT) / 2
	require.NoError(t, s.Delete(t.Context(), math.MinInt64, firstHalf, odd))

	// A sample that is written after the deletion stays, although the deletion does too.
	refs, err := s.Refs(t.Context(), nil, []series.Labels{oddLabels})
	require.NoError(t, err)
	put(t, s.DB, &frame.Frame{Refs: refs, Times: []int64{midnight - 1}, Values: []float64{1}})

	for _, step := range []func() error{
		func() error { return s.CleanTombstones(t.Context()) },
		func() error { return s.Seal(t.Context()) },
		func() error { return s.CleanTombstones(t.Context()) },
	} {
		require.NoError(t, step())
		s.stop()
		s.open()
		s.requireOrdinary()
		require.NotEmpty(t, s.deletes.all())
		_, err := s.oddChunks(midnight)
		require.ErrorIs(t, err, errUnreadable, "deleted samples must not be readable")
	}
	require.Len(t, s.deletes.all(), 1)
	require.NotEmpty(t, s.reported)

	require.NoError(t, s.Delete(t.Context(), midnight, s.unreadable.MaxT, odd))
	for range 2 {
		got, err := read(s.DB, math.MinInt64, math.MaxInt64, odd)
		require.NoError(t, err)
		require.Equal(t, map[string]written{string(oddLabels): {midnight - 1: bits(1)}}, got)
		require.NoError(t, s.CleanTombstones(t.Context()))
	}
	require.Empty(t, s.deletes.all())
	s.requireOrdinary()
}
