package merge

import (
	"fmt"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// NewChunkSeriesSet returns the series of a set, each with a ChunkIterator. The caller closes the set after the last use of what
// came from it.
func NewChunkSeriesSet(set chunk.SeriesSet, opts Options) promstorage.ChunkSeriesSet {
	return &chunkSeriesSet{newReader(set, opts)}
}

type chunkSeriesSet struct{ *reader }

func (s *chunkSeriesSet) At() promstorage.ChunkSeries {
	return &chunkSeries{entry: s.cur, within: s.opts.span()}
}

type chunkSeries struct {
	entry
	within series.Span
}

// Labels of the series.
func (s *chunkSeries) Labels() labels.Labels { return s.labels }

// Iterator over the chunks of the series. It reuses the given one if it can.
func (s *chunkSeries) Iterator(reuse chunks.Iterator) chunks.Iterator {
	it, ok := reuse.(*ChunkIterator)
	if !ok {
		it = &ChunkIterator{}
	}
	it.Reset(s.chunks, s.within)
	return it
}

// fit returns chunks that don't overlap, and lie within a time range. Most are returned unchanged.
func fit(cs []chunk.Chunk, within series.Span) ([]chunk.Chunk, error) {
	var outside []chunk.Interval
	if within.Mint > math.MinInt64 {
		outside = append(outside, chunk.Interval{MinT: math.MinInt64, MaxT: within.Mint - 1})
	}
	if within.Maxt < math.MaxInt64 {
		outside = append(outside, chunk.Interval{MinT: within.Maxt + 1, MaxT: math.MaxInt64})
	}
	cs, err := chunk.Without(cs, outside)
	if err != nil {
		return nil, err
	}
	return chunk.Compact(make([]chunk.Chunk, 0, len(cs)), cs)
}

// ChunkIterator returns the chunks of a series ordered by start, and without overlap. They have the encodings that every client of
// remote read knows: XOR and the two of histograms. Stored chunks with these encodings are returned unchanged where possible;
// others are encoded again on the way, without start timestamps, since clients can't ask for these.
type ChunkIterator struct {
	left    []chunk.Chunk
	ready   []chunk.Chunk // In Prometheus' encodings, before those left.
	cur     chunks.Meta
	err     error
	samples chunk.Iterator // for chunks that are encoded again
}

// Reset starts over with the chunks of another series, and leaves out their samples beyond a time range.
func (it *ChunkIterator) Reset(chunks []chunk.Chunk, within series.Span) {
	*it = ChunkIterator{samples: it.samples}
	it.left, it.err = fit(chunks, within)
}

// Next moves to the next chunk.
func (it *ChunkIterator) Next() bool {
	if it.err != nil || len(it.ready) == 0 && len(it.left) == 0 {
		return false
	}
	if len(it.ready) == 0 {
		it.ready, it.err = it.encode(it.left[0])
		if it.left = it.left[1:]; it.err != nil {
			return false
		}
	}
	it.cur, it.err = toMeta(it.ready[0])
	it.ready = it.ready[1:]
	return it.err == nil
}

// encode returns a chunk in encodings that every client knows.
func (it *ChunkIterator) encode(c chunk.Chunk) ([]chunk.Chunk, error) {
	all, err := chunk.ToLibrary(c)
	if err != nil || !slices.ContainsFunc(all, hasStarts) {
		return all, err
	}
	var plain []chunk.Chunk
	for _, c := range all {
		if !hasStarts(c) {
			plain = append(plain, c)
		} else if plain, err = it.withoutStarts(plain, c); err != nil {
			return nil, err
		}
	}
	return plain, nil
}

// hasStarts reports whether a chunk of Prometheus' encodings has room for start timestamps.
func hasStarts(c chunk.Chunk) bool {
	return c.Enc == chunk.XOR2 || c.Enc == chunk.HistogramST || c.Enc == chunk.FloatHistogramST
}

// withoutStarts appends a chunk's samples to dst without their start timestamps.
func (it *ChunkIterator) withoutStarts(dst []chunk.Chunk, c chunk.Chunk) ([]chunk.Chunk, error) {
	it.samples.Reset([]chunk.Chunk{c})
	if c.Enc == chunk.XOR2 {
		var a chunk.XORAppender
		for it.samples.Next() != chunkenc.ValNone {
			a.Append(it.samples.At())
		}
		if err := it.samples.Err(); err != nil || a.Len() == 0 {
			return dst, err
		}
		return append(dst, a.Close()), nil
	}
	var b chunk.Builder
	var h histogram.Histogram
	var fh histogram.FloatHistogram
	for typ := it.samples.Next(); typ != chunkenc.ValNone; typ = it.samples.Next() {
		s := series.Sample{T: it.samples.AtT()}
		if typ == chunkenc.ValHistogram {
			_, s.H = it.samples.AtHistogram(&h)
		} else {
			_, s.FH = it.samples.AtFloatHistogram(&fh)
		}
		if err := b.Append(s); err != nil { // b does not refer to the sample afterwards.
			return dst, err
		}
	}
	return b.Close(dst), it.samples.Err()
}

// At returns the chunk.
func (it *ChunkIterator) At() chunks.Meta { return it.cur }

// Err returns what ended the iteration early.
func (it *ChunkIterator) Err() error { return it.err }

// encodings are Prometheus' numbers for ours.
var encodings = [...]chunkenc.Encoding{
	chunk.XOR:            chunkenc.EncXOR,
	chunk.Histogram:      chunkenc.EncHistogram,
	chunk.FloatHistogram: chunkenc.EncFloatHistogram,
}

func toMeta(c chunk.Chunk) (chunks.Meta, error) {
	if int(c.Enc) >= len(encodings) || encodings[c.Enc] == chunkenc.EncNone {
		return chunks.Meta{}, fmt.Errorf("chunk has encoding %v, which clients may not know", c.Enc)
	}
	data, err := chunkenc.FromData(encodings[c.Enc], c.Data)
	if err != nil {
		return chunks.Meta{}, err
	}
	return chunks.Meta{MinTime: c.MinT, MaxTime: c.MaxT, Chunk: data}, nil
}
