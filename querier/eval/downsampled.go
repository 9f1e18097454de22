package eval

import (
	"cmp"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/estimate"
	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Of old days only windows are kept: see chunk.Window. A step sees those in its range as one window, which is exact if the
// range begins and ends between their samples, as a range of whole windows does. Of a window that the range cuts, the samples
// are taken to lie on a line at even distances.

// downsampled evaluates series that have windows.
type downsampled struct {
	width   int64
	spacing float64 // the least mean distance of samples in a window
	windows []chunk.Window
	samples []chunk.Chunk
	view    view
	parts   []chunk.TimeRange // see stretches

	// guesses has the times of the windows whose counter resets are estimated, in order.
	guesses []series.Span

	filler        *estimate.Filler
	filled, taken int64 // bytes that it has added to this series, and to the largest one

	// cut is the width of windows inside which a range begins or ends, and guessed that of windows from which a value
	// was estimated for another reason. They are 0 if there were none.
	cut, guessed int64
	unknown      bool // some value needs what windows don't have
}

// forWindows returns the mode for parts of a query that don't aggregate. With delayed name removal these are left to the engine, which
// can't read windows. So they are evaluated here if some of their series have any. Names are removed at once then, which only shows
// where the expression mentions them: see allowed.
func (m Mode) forWindows() Mode {
	if m.DelayedNames {
		m.DelayedNames, m.onlyDownsampled = false, true
	}
	return m
}

const dayMillis = 24 * 3_600_000

// longestInterval is the longest between two samples with which Grafana's $__rate_interval makes a range of days and an interval.
const longestInterval = 60_000

// wholeDays reports whether windows of a day tell as much as others: the expression looks at whole days only.
func (x *scan) wholeDays(g Grid) bool {
	if x.function.current || x.function.windows == nil || x.function.sees == seesLastTwo {
		return false
	}
	return (g.Start-x.offset(g))%dayMillis == 0 && (g.Step%dayMillis == 0 || g.Steps == 1) &&
		x.window >= dayMillis && x.window%dayMillis <= longestInterval
}

// stretches returns the parts of all ranges, such that each range consists of whole parts. The ranges end at ends, and are equally long.
func stretches(ends []int64, window int64) []chunk.TimeRange {
	parts := make([]chunk.TimeRange, 0, 2*len(ends))
	begun, at := 0, int64(0)
	for ended := 0; ended < len(ends); {
		next := ends[ended]
		if begun < len(ends) {
			next = min(next, ends[begun]-window)
		}
		if begun > ended && next > at {
			parts = append(parts, chunk.TimeRange{Begin: at, End: next})
		}
		at = next
		for begun < len(ends) && ends[begun]-window == at {
			begun++
		}
		for ended < begun && ends[ended] == at {
			ended++
		}
	}
	return parts
}

// joinsWindows reports whether adjacent windows can be joined for the function while they are decoded.
func (f *function) joinsWindows() bool { return f.sees == seesEnds || f.extremes }

// load reads the windows, and leaves chunks with samples in f.samples. If only the ends or the extremes of ranges matter,
// it joins the windows between the borders of all ranges. If the function needs the values before counter resets, it
// estimates those that are missing.
func (f *downsampled) load(chunks []chunk.Chunk, fn *function) (err error) {
	if chunks, err = estimate.Settle(chunks); err != nil {
		return err
	}
	f.windows, f.samples, f.guesses, f.width = f.windows[:0], f.samples[:0], f.guesses[:0], 0

	drops := fn.falls && fn.sees != seesAll
	lacksDrops := drops && slices.ContainsFunc(chunks, chunk.Chunk.LacksDrops)
	joins, appendJoined := fn.joinsWindows() && !lacksDrops, chunk.AppendEnds
	if fn.extremes {
		appendJoined = chunk.AppendExtremes
	}

	closest := math.Inf(1)
	for _, c := range chunks {
		if c.Enc != chunk.Windows {
			f.samples = append(f.samples, c)
			continue
		}
		from := len(f.windows)
		if f.width == 0 { // The oldest windows are the widest.
			f.width = c.Width()
		}
		if joins {
			first, _ := slices.BinarySearchFunc(f.parts, c.MinT, func(r chunk.TimeRange, t int64) int { return cmp.Compare(r.End, t) })
			spacing := 0.0
			f.windows, spacing, err = appendJoined(f.windows, c, f.parts[first:])
			closest = min(closest, spacing)
		} else {
			f.windows, err = chunk.AppendWindows(f.windows, c)
		}
		if err != nil {
			return err
		}
		if drops && !joins {
			own := f.windows[from:]
			estimate.Drops(own, c.Width(), func(i int) { f.guesses = append(f.guesses, series.Span{Mint: own[i].FirstT, Maxt: own[i].LastT}) })
		}
	}
	f.spacing = min(float64(f.width), closest)
	if joins {
		return nil
	}
	kept := 0
	for i := range f.windows {
		w := &f.windows[i]
		if w.Count == 0 { // A stale marker.
			continue
		}
		if w.Count > 1 && float64(w.LastT-w.FirstT) < f.spacing*float64(w.Count-1) {
			f.spacing = float64(w.LastT-w.FirstT) / float64(w.Count-1)
		}
		if kept < i {
			f.windows[kept] = *w
		}
		kept++
	}
	f.windows = f.windows[:kept]
	return nil
}

// loadWindows is downsampled.load for the cursor's function and steps.
func (e *scanCursor) loadWindows(chunks []chunk.Chunk) error {
	f := &e.downsampled
	if e.scan.function.joinsWindows() && f.parts == nil {
		f.parts = stretches(e.work.allEnds, e.work.window)
	}
	return f.load(chunks, e.scan.function)
}

// evalDownsampled computes the values of a series of which some days are downsampled.
func (e *scanCursor) evalDownsampled(s *input) (partial.Values, error) {
	x, w := e.scan, e.work
	if x.function.current {
		return e.currentOfDownsampled(s)
	}
	f := &e.downsampled
	if err := e.loadWindows(s.chunks); err != nil {
		return partial.Values{}, err
	}
	if err := w.load(f.samples, &e.want); err != nil {
		return partial.Values{}, err
	}
	if err := w.fill(nil, false); err != nil {
		return partial.Values{}, err
	}
	if err := w.eval(&x.windowFunction, e.floats); err != nil { // Exact for steps that see samples only.
		return partial.Values{}, err
	}
	seen := f.eval(x, w, e.floats, nil)
	if w.Stopped != nil {
		return partial.Values{}, w.Stopped
	}
	if e.steps != nil {
		e.steps.within(s.span).see(x, w, e.floats)
	}
	s.points = present(e.floats)
	s.floats = s.points > 0
	return partial.Values{Floats: e.floats}, e.tally(tally{
		points: int64(s.points), samples: w.seen + seen, reads: w.fresh + int64(len(f.windows)), widest: int64(w.widest),
	})
}

// currentOfDownsampled gives the last sample of each step, or an estimate of it.
func (e *scanCursor) currentOfDownsampled(s *input) (partial.Values, error) {
	x, w := e.scan, e.work
	chunks, err := e.fill(s.chunks)
	if err != nil {
		return partial.Values{}, err
	}
	if err := w.load(chunks, &e.want); err != nil {
		return partial.Values{}, err
	}
	if err := w.eval(&x.windowFunction, e.floats); err != nil {
		return partial.Values{}, err
	}
	if e.steps != nil {
		e.steps.within(s.span).see(x, w, e.floats)
	}
	return partial.Values{Floats: e.floats}, e.count(s, w, e.floats)
}

// use returns how the expression reads series.
func (e *scanCursor) use() estimate.Use {
	w := e.work
	u := estimate.Use{Need: estimate.Ends, Start: w.allEnds[0], Step: w.step, End: w.allEnds[len(w.allEnds)-1], Range: w.window}
	if e.scan.function.current {
		u.Need = estimate.Latest
	}
	return u
}

// filler returns the Filler for the next series. The memory of the largest series is taken once.
func (e *scanCursor) filler() *estimate.Filler {
	f := &e.downsampled
	if f.filler == nil {
		f.filler = &estimate.Filler{Use: e.use(), Take: func(n int64) error {
			if f.filled += n; f.filled <= f.taken {
				return nil
			}
			n, f.taken = f.filled-f.taken, f.filled
			return e.params.Take(n)
		}}
	}
	f.filled = 0
	return f.filler
}

// fill adds estimates of the dropped samples that the steps need.
func (e *scanCursor) fill(chunks []chunk.Chunk) ([]chunk.Chunk, error) {
	f := &e.downsampled
	chunks, width, err := e.filler().Fill(chunks)
	if e.scan.function.current {
		f.cut = max(f.cut, width)
	} else {
		f.guessed = max(f.guessed, width)
	}
	return chunks, err
}

// checkThinned marks the steps whose range has downsampled histograms. It removes their values if the function needs all
// histograms, or all falls of a gauge.
func (e *scanCursor) checkThinned(s *input, values partial.Values) {
	f, use := e.scan.function, e.use()
	for i := range s.chunks {
		c := &s.chunks[i]
		mint, maxt := estimate.Extent(c)
		if f.current || c.Enc != chunk.Thinned || !use.Touches(mint, maxt) {
			continue
		}
		if f.thinned && (!f.falls || !e.mixed.hasGauge(mint, maxt)) {
			// The first histogram after a stale marker may have been dropped.
			marked := func(t int64) bool {
				return mint <= t && t <= maxt && use.Touches(t, chunk.WindowEnd(t, estimate.Width(*c)))
			}
			if f.sees == seesLastTwo || slices.ContainsFunc(e.mixed.markers, marked) {
				e.downsampled.guessed = max(e.downsampled.guessed, estimate.Width(*c))
			}
			continue
		}
		for i, end := range e.work.ends {
			if mint <= end && maxt > end-e.work.window {
				values.Floats[i], values.Histograms[i] = partial.Absent, nil
				e.downsampled.unknown = true
			}
		}
	}
	if present(values.Floats) == 0 && !slices.ContainsFunc(values.Histograms, func(h *histogram.FloatHistogram) bool { return h != nil }) {
		s.points = 0
	}
}

// hasGauge reports whether one of the histograms in a range is a gauge.
func (m *mixed) hasGauge(mint, maxt int64) bool {
	first, _ := slices.BinarySearchFunc(m.histograms, mint, func(p promql.HPoint, t int64) int { return cmp.Compare(p.T, t) })
	for _, p := range m.histograms[first:] {
		if p.T > maxt {
			break
		}
		if p.H.CounterResetHint == histogram.GaugeType {
			return true
		}
	}
	return false
}

// eval computes the steps that see windows, and returns how many windows they see together. If summary is not nil, there is only
// one step, and the summary follows its samples.
func (f *downsampled) eval(x *scan, w *work, out []float64, summary *chunk.Window) (seen int64) {
	v, first, guesses := &f.view, 0, f.guesses
	v.counter, v.ends, v.inside, v.guessed = x.function.counter, x.function.sees == seesEnds, false, false
	v.interval = int64(math.Round(f.spacing))
	for i, end := range w.ends {
		begin := end - w.window
		for first < len(f.windows) && f.windows[first].LastT <= begin {
			first++
		}
		last := first
		for last < len(f.windows) && f.windows[last].FirstT <= end {
			last++
		}
		if first == last && summary == nil {
			continue
		}
		if w.GivesUp(last - first + int(w.hi[i]-w.lo[i])) {
			break
		}
		seen += int64(last - first)
		if hi := int(w.hi[i]); x.function.sees == seesLastTwo && hi-int(w.lo[i]) >= 2 && w.at(hi-2) > f.windows[last-1].LastT {
			continue // It looks at samples only.
		}
		if x.function.ofLine != nil {
			v.reset(begin, end)
			out[i] = v.fit(x, f.windows[first:last], w, i)
			continue
		}
		if x.function.windows == nil {
			out[i] = partial.Absent
			f.unknown = true
			continue
		}
		for len(guesses) > 0 && guesses[0].Maxt <= begin {
			guesses = guesses[1:]
		}
		v.guessed = v.guessed || len(guesses) > 0 && guesses[0].Mint <= end
		v.reset(begin, end)
		v.see(f.windows[first:last], w, i)
		if summary != nil && summary.Count > 0 {
			v.add(summary)
		}
		out[i] = partial.Absent
		if v.count > 0 {
			out[i] = x.function.windows(v, x.seconds)
		}
	}
	if v.inside {
		f.cut = max(f.cut, f.width)
	}
	if v.guessed {
		f.guessed = max(f.guessed, f.width)
	}
	return seen
}

// annotateEstimates says what is not exact.
func (e *scanCursor) annotateEstimates(to *annotations.Annotations) {
	f, x := &e.downsampled, e.scan
	add := func(err error) { to.Add(e.expr.annotation(noteOf(err.Error(), err, 0))) }
	switch {
	case f.cut > 0 && x.function.current:
		add(estimate.SelectorInfo(f.cut))
	case f.guessed > 0:
		add(estimate.FunctionInfo(f.guessed, x.call.Func.Name))
	case f.cut > 0:
		add(estimate.RangeInfo(f.cut))
	}
	if f.unknown {
		add(estimate.Warning(x.call.Func.Name))
	}
}
