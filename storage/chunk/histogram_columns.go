package chunk

import (
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/series"
)

// HistogramColumns has the native histograms of one chunk as columns of numbers, for readers that need the buckets of only a few
// of them. The zero value is ready, and each Decode reuses its memory.
type HistogramColumns struct {
	// Times, Counts and Sums have an element for each sample. That of a stale marker is undefined in Counts.
	Times        []int64
	Counts, Sums []float64
	// Runs cover all samples except stale markers.
	Runs []HistogramRun

	// The cells are the zero counts and the buckets. One of these slices has them.
	ints     []int64
	floats   []float64
	isFloats bool

	packed  packedIterator
	totals  []uint64
	library intHistogramDecoder
	cursor  cursor
	sample  histogram.FloatHistogram
}

// HistogramRun is a range of samples with the same buckets. Unless they are gauges, none of them follows a counter reset, except
// possibly the first. No header tells that reliably, so a reader must compare its buckets with those of the sample before.
type HistogramRun struct {
	From, To int
	Gauge    bool

	layout *layout
	cell   int // the zero count of the first sample
	// These are the distances to the same cell of the next sample, and to the next cell of the same sample.
	sampleStride, bucketStride int
}

// Decode decodes a chunk of native histograms.
func (h *HistogramColumns) Decode(c Chunk) error {
	h.Times, h.Counts, h.Sums, h.Runs = h.Times[:0], h.Counts[:0], h.Sums[:0], h.Runs[:0]
	h.ints, h.floats = h.ints[:0], h.floats[:0]
	kind, ok := c.kind()
	if !ok {
		return corruptf("no histograms in a chunk of encoding %d", c.Enc)
	}
	h.isFloats = kind&packedFloats != 0

	switch {
	case c.inColumns():
		return h.decodePacked(c)
	case h.isFloats:
		return h.decodeFloatHistograms(c)
	}
	return h.library.decode(h, c)
}

// Size returns about how much memory the columns of the last chunk take.
func (h *HistogramColumns) Size() int { return 8 * (3*len(h.Times) + len(h.ints) + len(h.floats)) }

// At sets a histogram to sample i of a run, as Iterator.AtFloatHistogram would, but with an unknown counter reset hint. It reuses the
// histogram's buckets. Its spans and bounds are shared, and must not be modified.
func (h *HistogramColumns) At(run *HistogramRun, i int, to *histogram.FloatHistogram) {
	l := run.layout
	to.CounterResetHint = histogram.UnknownCounterReset
	to.Schema, to.ZeroThreshold = l.schema, l.zeroThreshold
	to.PositiveSpans, to.NegativeSpans, to.CustomValues = l.positive, l.negative, l.custom
	to.Count, to.Sum = h.Counts[i], h.Sums[i]
	to.PositiveBuckets = grown(to.PositiveBuckets[:0], l.positives)
	to.NegativeBuckets = grown(to.NegativeBuckets[:0], l.negatives)

	cell := run.cell + (i-run.From)*run.sampleStride
	if h.isFloats {
		copyCells(to, h.floats, cell, run.bucketStride)
	} else {
		copyCells(to, h.ints, cell, run.bucketStride)
	}
	series.Sample{FH: to}.MakeQueryable()
}

// copyCells sets the zero count and the buckets of a histogram from the cells that begin at a position.
func copyCells[T int64 | float64](to *histogram.FloatHistogram, cells []T, at, stride int) {
	to.ZeroCount = float64(cells[at])
	for _, side := range [2][]float64{to.PositiveBuckets, to.NegativeBuckets} {
		for i := range side {
			at += stride
			side[i] = float64(cells[at])
		}
	}
}

func (h *HistogramColumns) decodePacked(c Chunk) error {
	// The iterator decodes all columns when it is opened, and may use this memory for that.
	it := &h.packed
	it.ts, it.sums, it.ints, it.floats = h.Times, h.Sums, h.ints, h.floats
	if err := it.open(c); err != nil {
		return err
	}
	h.Times, h.Sums, h.ints, h.floats = it.ts, it.sums, it.ints, it.floats

	from, groups := 0, it.groups
	var g *group
	for i, r := range it.runs {
		if it.fresh[i] {
			g, groups = &groups[0], groups[1:]
			h.appendCounts(g)
		}
		column := g.to - g.from
		h.appendBetweenMarkers(HistogramRun{
			From: from, To: from + r.samples, Gauge: r.header == byte(chunkenc.GaugeType),
			layout: g.layout, cell: g.cell + column + from - g.from, sampleStride: 1, bucketStride: column,
		})
		from += r.samples
	}
	return nil
}

// appendCounts appends the counts of a group of a Packed chunk. For integers, it stores only their excess over the other columns.
func (h *HistogramColumns) appendCounts(g *group) {
	n := g.to - g.from
	if h.isFloats {
		h.Counts = append(h.Counts, h.floats[g.cell:g.cell+n]...)
		return
	}

	h.totals = grown(h.totals[:0], n)
	clear(h.totals)
	for column := range slices.Chunk(h.ints[g.cell:g.cell+n*g.columns()], n) {
		totals := h.totals[:len(column)]
		for i, count := range column {
			totals[i] += uint64(count)
		}
	}
	for _, total := range h.totals {
		h.Counts = append(h.Counts, float64(total))
	}
}

// appendBetweenMarkers appends the pieces into which stale markers divide a run.
func (h *HistogramColumns) appendBetweenMarkers(run HistogramRun) {
	for run.From < run.To {
		samples := slices.IndexFunc(h.Sums[run.From:run.To], value.IsStaleNaN)
		if samples < 0 {
			samples = run.To - run.From
		}
		if samples > 0 {
			piece := run
			piece.To = run.From + samples
			h.Runs = append(h.Runs, piece)
		}
		run.From += samples + 1
		run.cell += (samples + 1) * run.sampleStride
	}
}

// decodeFloatHistograms decodes a chunk of tsdb/chunkenc with its own iterator. Float histograms are mostly the results of rules.
func (h *HistogramColumns) decodeFloatHistograms(c Chunk) error {
	defer func() { h.cursor.chunk = Chunk{} }() // It may keep a whole block in memory.

	var shared *layout
	for h.cursor.open(c, math.MinInt64); h.cursor.typ != chunkenc.ValNone; h.cursor.next() {
		t, s := h.cursor.others.AtFloatHistogram(&h.sample)
		if !value.IsStaleNaN(s.Sum) {
			if shared == nil {
				shared = newLayout(s.Schema, s.ZeroThreshold, s.PositiveSpans, s.NegativeSpans, s.CustomValues)
			}
			h.extendRun(c, shared, len(h.floats))
			h.floats = append(h.floats, s.ZeroCount)
			h.floats = append(h.floats, s.PositiveBuckets...)
			h.floats = append(h.floats, s.NegativeBuckets...)
		}
		h.Times, h.Counts, h.Sums = append(h.Times, t), append(h.Counts, s.Count), append(h.Sums, s.Sum)
	}
	return h.cursor.err
}

// extendRun adds the next sample of a chunk of tsdb/chunkenc to the last run, or to a new one after a stale marker. Its cells will be
// adjacent, from the given one on.
func (h *HistogramColumns) extendRun(c Chunk, l *layout, cell int) {
	next := len(h.Times)
	if last := len(h.Runs) - 1; last >= 0 && h.Runs[last].To == next {
		h.Runs[last].To++
		return
	}
	h.Runs = append(h.Runs, HistogramRun{
		From: next, To: next + 1, Gauge: resetHeader(c) == byte(chunkenc.GaugeType),
		layout: l, cell: cell, sampleStride: 1 + l.positives + l.negatives, bucketStride: 1,
	})
}
