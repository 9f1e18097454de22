package eval

import (
	"math"
	"slices"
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

// summaries returns which samples the function can take as summaries.
func (x *scan) summaries(g Grid, mode Mode) series.Summaries {
	usesStartTimes := mode.StartTimes && x.function.falls
	if x.function.summary == series.NoSummaries || g.Steps != 1 || x.window < minSummarizedWindow || usesStartTimes || mode.onlyDownsampled {
		return series.Summaries{}
	}
	end := g.Start - x.offset(g)
	return series.Summaries{Kind: x.function.summary, Span: series.Span{Mint: end - x.window + 1, Maxt: end}}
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
	summaries, others []chunk.Chunk
	total             chunk.Summary
	window            chunk.Window
}

// evalSummarized computes the only value of a series that has summaries.
func (e *scanCursor) evalSummarized(s *input) (partial.Values, error) {
	x, w, z := e.scan, e.work, &e.summarized
	windows, err := e.loadBesideSummaries(s)
	if err != nil {
		return partial.Values{}, err
	}

	// Samples up to the last window of a downsampled day are added to the view together with the windows.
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
	z.sumUp(x.function.summary, w, from, to)
	if x.function.summary == series.SummarizeSum && !z.total.HasReliableSum() {
		return partial.Values{}, ErrFallback
	}

	z.window, e.floats[0] = z.total.Window(), partial.Absent
	samples := w.seen + chunk.CountSamples(z.summaries)
	t := tally{samples: samples, reads: samples + int64(len(windows)), widest: samples}
	if x.isExtended() {
		e.floats[0] = x.extendedOfSummary(w, &z.window)
	} else {
		t.samples += e.downsampled.eval(x, w, e.floats, &z.window)
	}

	if e.steps != nil {
		e.steps.addStep(0, samples, samples)
	}
	s.points = present(e.floats)
	s.floats, t.points = s.points > 0, int64(s.points)
	return partial.Values{Floats: e.floats}, e.tally(t)
}

// loadBesideSummaries loads and places the samples of a series, and returns its windows.
func (e *scanCursor) loadBesideSummaries(s *input) ([]chunk.Window, error) {
	w, z, f := e.work, &e.summarized, &e.downsampled
	z.summaries, z.others = z.summaries[:0], z.others[:0]
	for _, c := range s.chunks {
		if isSummary(c) {
			z.summaries = append(z.summaries, c)
		} else {
			z.others = append(z.others, c)
		}
	}

	samples := z.others
	f.windows, f.guesses = f.windows[:0], f.guesses[:0]
	if slices.ContainsFunc(samples, chunk.Chunk.Downsampled) {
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

// sumUp sets the total to the summaries, with some of the samples between them.
func (z *summarized) sumUp(kind series.SummaryKind, w *work, from, to int) {
	z.total.Reset(kind)
	addSamples := func(until int) {
		if from < until {
			z.total.AddSamples(w.at(from), w.at(until-1), w.values[from:until])
			from = until
		}
	}
	for _, c := range z.summaries {
		addSamples(w.firstAfter(from, to, c.MinT))
		z.total.AddSummarized(c.Samples, c.Data)
	}
	addSamples(to)
}

// firstAfter returns the first of some samples that is later than t, or their end.
func (w *work) firstAfter(from, to int, t int64) int {
	return from + sort.Search(to-from, func(i int) bool { return w.at(from+i) > t })
}
