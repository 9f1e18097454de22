package eval

import (
	"math"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
)

// hasHistograms reports whether the chunk has histograms.
func hasHistograms(c *chunk.Chunk) bool {
	switch c.Enc {
	case chunk.Histogram, chunk.FloatHistogram, chunk.HistogramST, chunk.FloatHistogramST, chunk.Packed, chunk.Thinned:
		return true
	}
	return false
}

// takesHistograms reports whether series with histograms can be evaluated here. If the engine would skip buckets, the
// counter-reset hints depend on how it reads, but rates don't use them.
func (x *scan) takesHistograms(r *run) bool {
	node := r.expr
	_, consumed := r.consumer.(*bucketFunction)
	keepsHistograms := node.op == 0 && !node.yieldsFloats() && !consumed

	switch {
	case node.mode.StartTimes || node.op == partial.CountValues && !node.yieldsFloats():
		return false
	case r.divided && keepsHistograms:
		return false // A part can have sums of histograms, but not those of single series.
	case x.function.current:
		return x.function == current
	}
	return len(x.call.Args) == 1 && (x.function.counter || !x.selector.SkipHistogramBuckets)
}

// mixed evaluates the series with histograms that histogramRates can't, such as those that also have floats. It reads them sample by
// sample, and calls the engine's functions, whose results are exact in all cases.
type mixed struct {
	work     *work // only for GivesUp
	scan     *scan
	grid     Grid
	lookback int64
	want     want
	call     promql.FunctionCall // of a range

	chunks     since
	memo       *promstorage.MemoizedSeriesIterator
	helper     promql.EvalNodeHelper
	args       parser.Expressions
	builder    labels.ScratchBuilder
	floats     []promql.FPoint
	histograms []promql.HPoint
	markers    []int64 // times of the stale markers that were read
	out        []*histogram.FloatHistogram
	annos      annotations.Annotations
	held       int64 // size of the largest series

	tally
	steps Statistics // of the span of the current series; empty without Params.PerStep
}

// tally is what a series adds to the engine's statistics. A histogram counts as several samples, by its size.
type tally struct {
	points, samples, reads, widest int64
}

// addWindow adds the samples of a window, and those of them that no earlier one has.
func (t *tally) addWindow(samples, reads int64) {
	t.samples += samples
	t.reads += reads
	t.widest = max(t.widest, samples)
}

// SamplesIn returns how many samples a histogram counts for in the statistics and the limits of Prometheus' engine.
func SamplesIn(h *histogram.FloatHistogram) int64 { return int64((h.Size() + 8) / 16) }

func newMixed(e *scanCursor) *mixed {
	x, g, lookback := e.scan, e.params.Grid, e.params.Lookback
	m := &mixed{
		work: e.work, scan: x, grid: g, lookback: lookback, want: e.want,
		memo: promstorage.NewMemoizedEmptyIterator(lookback), builder: labels.NewScratchBuilder(8),
		out: make([]*histogram.FloatHistogram, g.Steps),
	}
	if !x.function.current {
		// The functions use the offset, which the engine would have set by now.
		matrix, selector := *x.call.Args[0].(*parser.MatrixSelector), *x.selector
		selector.Offset = time.Duration(x.offset(g)) * time.Millisecond
		matrix.VectorSelector = &selector
		m.args, m.call = parser.Expressions{&matrix}, promql.FunctionCalls[x.call.Func.Name]
	}
	return m
}

// eval computes the values of a series; histograms stay valid until the next.
func (m *mixed) eval(s *input, chunks []chunk.Chunk, out []float64, take func(int64) error) (partial.Values, error) {
	m.out = m.out[:len(out)]
	clear(m.out)
	for i := range out {
		out[i] = partial.Absent
	}
	m.tally = tally{}
	m.chunks.Reset(chunks)
	m.chunks.from = m.want.mint
	var it chunkenc.Iterator = &m.chunks
	if m.scan.selector.SkipHistogramBuckets {
		it = promql.NewHistogramStatsIterator(it)
	}
	var err error
	if m.scan.function.current {
		m.current(s, it, out)
		err = it.Err()
	} else if err = m.read(it, take); err == nil {
		err = m.apply(s, out)
	}
	for i, h := range m.out {
		points := int64(0)
		if h != nil {
			points = SamplesIn(h)
		} else if !partial.IsAbsent(out[i]) {
			points = 1
			s.floats = true
		}
		m.points += points
		if m.scan.function.current {
			m.steps.addStep(i, points, points)
		}
	}
	if m.scan.function.current {
		m.samples, m.reads = m.points, m.points
	}
	return partial.Values{Floats: out, Histograms: m.out}, err
}

// current returns the last sample at each step, unless it is a stale marker.
func (m *mixed) current(s *input, it chunkenc.Iterator, out []float64) {
	m.memo.Reset(it)
	for i := range out {
		at := m.grid.time(s.span.From+i) - m.scan.offset(m.grid)
		var t int64
		var v float64
		var h *histogram.FloatHistogram
		typ := m.memo.Seek(at)
		switch typ {
		case chunkenc.ValFloat:
			t, v = m.memo.At()
		case chunkenc.ValFloatHistogram:
			t, h = m.memo.AtFloatHistogram()
		}
		if typ == chunkenc.ValNone || t > at {
			var ok bool
			if _, t, v, h, ok = m.memo.PeekPrev(); !ok || t <= at-m.lookback {
				continue
			}
		}
		switch {
		case h == nil:
			out[i] = v // a stale marker is Absent
		case !value.IsStaleNaN(h.Sum):
			m.out[i] = h
		}
	}
}

// since returns the samples from a time on, as the engine reads them: the counter-reset hints of an iterator that skips
// buckets depend on the samples before.
type since struct {
	chunk.Iterator
	from int64 // math.MinInt64 once it has begun
}

// Next moves to the next sample.
func (c *since) Next() chunkenc.ValueType {
	if from := c.from; from != math.MinInt64 {
		c.from = math.MinInt64
		return c.Seek(from)
	}
	return c.Iterator.Next()
}

// read reads all samples within the times, without stale markers.
func (m *mixed) read(it chunkenc.Iterator, take func(int64) error) error {
	m.floats, m.histograms, m.markers = m.floats[:0], m.histograms[:0], m.markers[:0]
	bytes := int64(0)
	for typ := it.Next(); typ != chunkenc.ValNone && it.AtT() <= m.want.maxt; typ = it.Next() {
		if typ == chunkenc.ValFloat {
			if t, v := it.At(); !value.IsStaleNaN(v) {
				m.floats = append(m.floats, promql.FPoint{T: t, F: v})
			}
			continue
		}
		t, h := it.AtFloatHistogram(m.next())
		if value.IsStaleNaN(h.Sum) {
			m.markers = append(m.markers, t)
			continue
		}
		m.histograms = append(m.histograms, promql.HPoint{T: t, H: h})
		if bytes += int64(h.Size()) + 16; bytes > m.held {
			if err := take(bytes - m.held); err != nil {
				return err
			}
			m.held = bytes
		}
	}
	return it.Err()
}

// next returns memory for a histogram, if possible that of the series before. No function returns its arguments, so
// this is safe.
func (m *mixed) next() *histogram.FloatHistogram {
	if n := len(m.histograms); n < cap(m.histograms) {
		if h := m.histograms[:n+1][n].H; h != nil {
			return h
		}
	}
	return &histogram.FloatHistogram{}
}

// apply calls the function on each window.
func (m *mixed) apply(s *input, out []float64) error {
	matrix := promql.Matrix{{Metric: s.labels.Labels(&m.builder)}}
	floats, histograms := m.floats, m.histograms
	seen := m.want.mint - 1
	nextF, nextH := 0, 0
	for i := range out {
		m.helper.Ts = m.grid.time(s.span.From + i)
		end := m.helper.Ts - m.scan.offset(m.grid)
		begin := end - m.scan.window
		for len(floats) > 0 && floats[0].T <= begin {
			floats, nextF = floats[1:], nextF-1
		}
		for len(histograms) > 0 && histograms[0].T <= begin {
			histograms, nextH = histograms[1:], nextH-1
		}
		nextF, nextH = max(nextF, 0), max(nextH, 0)
		for nextF < len(floats) && floats[nextF].T <= end {
			nextF++
		}
		for nextH < len(histograms) && histograms[nextH].T <= end {
			nextH++
		}
		if nextF+nextH == 0 {
			continue
		}
		matrix[0].Floats, matrix[0].Histograms = floats[:nextF:nextF], histograms[:nextH:nextH]
		if samples := m.count(i, matrix[0], seen); m.work.GivesUp(int(samples)) {
			return m.work.Stopped
		}
		seen = end
		vector, annos := m.call(nil, matrix, m.args, &m.helper)
		m.annos.Merge(annos)
		if m.helper.Out = vector[:0]; len(vector) == 0 {
			continue
		}
		if m.out[i] = vector[0].H; m.out[i] == nil {
			out[i] = vector[0].F
		}
	}
	return nil
}

// count adds the window of a step to the statistics, and returns its samples. seen is the end of the window before.
func (m *mixed) count(step int, window promql.Series, seen int64) int64 {
	samples, reads := int64(len(window.Floats)), int64(0)
	for _, p := range window.Floats {
		if p.T > seen {
			reads++
		}
	}
	for _, p := range window.Histograms {
		n := SamplesIn(p.H)
		samples += n
		if p.T > seen {
			reads += n
		}
	}
	m.addWindow(samples, reads)
	m.steps.addStep(step, samples, reads)
	return samples
}
