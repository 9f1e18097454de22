package eval

import (
	"math"
	"sort"
	"time"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// A function that is evaluated once over a long window lets the store return summaries in place of most samples. It adds the
// remaining samples to these, and computes its value from the one summary of the whole window.

// minSummarizedWindow has at least two whole parts. A shorter window would save less than its summaries cost.
const minSummarizedWindow = int64(6 * time.Hour / time.Millisecond)

// summaries returns which samples the node's function can take as summaries.
func (x *Expr) summaries(op *scan, p *Params) series.Summaries {
	if op.function.summary == series.NoSummaries || p.Grid.Steps != 1 || op.window < minSummarizedWindow || p.NoSummaries {
		return series.Summaries{}
	}

	// With delayed name removal, the engine evaluates most functions outside of aggregations, from the selection that was made here.
	usesStartTimes, isForEngine := x.mode.StartTimes && op.function.falls, x.mode.onlyDownsampled && x.op == 0
	if usesStartTimes || isForEngine {
		return series.Summaries{}
	}
	return series.Summaries{Kind: op.function.summary, Span: op.rangeOf(p.Grid)}
}

// rangeOf returns the times of the first step's range, without any margins.
func (x *scan) rangeOf(g Grid) series.Span {
	end := g.Start - x.offset(g)
	return series.Span{Mint: end - x.window + 1, Maxt: end}
}

func isSummary(c chunk.Chunk) bool { return c.Enc == chunk.Summarized }

// summariesStandAlone reports whether no summary overlaps another chunk. A store guarantees that only for its own chunks.
func summariesStandAlone(chunks []chunk.Chunk) bool {
	anyEnd, summaryEnd := int64(math.MinInt64), int64(math.MinInt64)
	for _, c := range chunks {
		if c.MinT <= summaryEnd || isSummary(c) && c.MinT <= anyEnd {
			return false
		}
		anyEnd = max(anyEnd, c.MaxT)
		if isSummary(c) {
			summaryEnd = c.MaxT
		}
	}
	return true
}

// summarized evaluates series that have summaries.
type summarized struct {
	// inner has the summaries, and the chunks that can be summarized without their timestamps. outer has the other chunks.
	inner, outer []chunk.Chunk
	total        chunk.Summary
	window       chunk.Window
}

// evalSummarized computes the only value of a series that has summaries.
func (e *scanCursor) evalSummarized(s *input) (partial.Values, error) {
	x, w, z := e.scan, e.work, &e.summarized
	z.divide(s, x.rangeOf(e.params.Grid))
	windows, err := e.loadOuter(s)
	if err != nil {
		return partial.Values{}, err
	}

	// The total gets the loaded samples of the range, except those that the view adds between the windows of downsampled days.
	from, to := int(w.lo[0]), int(w.hi[0])
	switch {
	case x.isExtended():
		w.placeInner()
		from, to = int(w.innerLo[0]), int(w.innerHi[0])
	case len(windows) > 0:
		from = w.firstAfter(from, to, windows[len(windows)-1].LastT)
		w.hi[0] = int32(from)
	default:
		w.hi[0] = w.lo[0]
	}
	if err := z.sumUp(x.function.summary, w, from, to); err != nil {
		return partial.Values{}, err
	}

	samples := w.seen + int64(z.total.Count()-(to-from))
	t := tally{samples: samples, reads: samples + int64(len(windows)), widest: samples}
	if e.steps != nil {
		e.steps.addStep(0, samples, samples)
	}

	z.window = z.total.Window()
	if x.isExtended() {
		x.function.ofExtendedSummary(w, &z.window, e.floats)
	} else {
		e.floats[0] = partial.Absent
		t.samples += e.downsampled.eval(x, w, e.floats, &z.window)
	}
	s.points = present(e.floats)
	s.floats, t.points = s.points > 0, int64(s.points)
	return partial.Values{Floats: e.floats}, e.tally(t)
}

// divide sorts the chunks of a series into inner and outer ones.
func (z *summarized) divide(s *input, within series.Span) {
	z.inner, z.outer = z.inner[:0], z.outer[:0]
	isPlain := !s.downsampled && !chunk.AnyOverlap(s.chunks)
	for _, c := range s.chunks {
		if isSummary(c) || isPlain && within.Contains(series.Span{Mint: c.MinT, Maxt: c.MaxT}) {
			z.inner = append(z.inner, c)
		} else {
			z.outer = append(z.outer, c)
		}
	}
}

// loadOuter loads and places the samples of the outer chunks, and returns their windows.
func (e *scanCursor) loadOuter(s *input) ([]chunk.Window, error) {
	w, f, samples := e.work, &e.downsampled, e.summarized.outer
	f.windows, f.guesses = f.windows[:0], f.guesses[:0]
	if len(samples) == 0 { // Most pods have begun and ended within a long window.
		w.times, w.values, w.rhythm = w.times[:0], w.values[:0], rhythm{}
		w.lo[0], w.hi[0], w.seen = 0, 0, 0
		return nil, nil
	}

	if s.downsampled {
		if err := e.loadWindows(samples); err != nil {
			return nil, err
		}
		samples = f.samples
	}
	if err := w.load(samples, &e.want); err != nil {
		return nil, err
	}
	w.place()
	w.measureAll()
	return f.windows, w.fill(nil, false)
}

// sumUp sets the total to the inner chunks, with some of the loaded samples between them.
func (z *summarized) sumUp(kind series.SummaryKind, w *work, from, to int) error {
	z.total.Reset(kind)
	addSamples := func(until int) {
		if from < until {
			z.total.AddSamples(w.at(from), w.at(until-1), w.values[from:until])
			from = until
		}
	}
	for _, c := range z.inner {
		addSamples(w.firstAfter(from, to, c.MinT))
		if isSummary(c) {
			z.total.AddSummarized(c.Samples, c.Data)
		} else if err := z.total.AddChunk(c); err != nil {
			return err
		}
	}
	addSamples(to)

	if kind == series.SummarizeSum && !z.total.HasReliableSum() {
		return ErrNeedsSamples
	}
	return nil
}

// firstAfter returns the first of some samples that is later than t, or their end.
func (w *work) firstAfter(from, to int, t int64) int {
	return from + sort.Search(to-from, func(i int) bool { return w.at(from+i) > t })
}
