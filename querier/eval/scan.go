package eval

import (
	"slices"
	"time"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/deltas"
	"github.com/barograph-db/barograph/querier/estimate"
	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
)

// scan is the operator at the leaves of a plan. It decodes the series of a selector, and applies a function to them.
type scan struct {
	windowFunction
	selector *parser.VectorSelector
}

func (p planner) planScan(s *parser.VectorSelector, f windowFunction) *Expr {
	if s.OriginalOffset%time.Millisecond != 0 || s.Timestamp != nil && !p.once {
		return nil
	}
	if (s.Anchored || s.Smoothed) && !f.extend(s, p.mode) {
		return nil
	}
	f.shift, f.at = s.OriginalOffset.Milliseconds(), s.Timestamp

	x := newExpr(&scan{windowFunction: f, selector: s}, p.mode).named("select")
	x.selectors, x.dropsName, x.position = 1, !f.function.keepsName, s.PositionRange()
	return x
}

func (p planner) planTimestamp(n *parser.Call) *Expr {
	s, ok := n.Args[0].(*parser.VectorSelector)
	if !ok || s.Timestamp != nil { // With @, the engine ignores the selector's offset.
		return nil
	}
	x := p.planScan(s, windowFunction{function: timestamps, kernel: timestamps.kernel})
	if x == nil {
		return nil
	}
	return x.named(n.Func.Name)
}

func (x *scan) open(r *run) (func() cursor, error) {
	want := want{stale: x.function.current, histograms: x.takesHistograms(r)}
	want.mint, want.maxt = x.times(r.params.Grid, r.params.Lookback)
	if err := x.list(r, &want); err != nil {
		return nil, err
	}
	hasWindows := func(s input) bool { return slices.ContainsFunc(s.chunks, chunk.Chunk.Downsampled) }
	if r.expr.mode.onlyDownsampled && !slices.ContainsFunc(r.list, hasWindows) {
		return nil, ErrFallback
	}

	if r.hasDeltas && r.differ && x.knowsDeltas() {
		r.pairTwins()
	}
	r.annotate = func(to *annotations.Annotations) { x.annotate(r, to) }
	return func() cursor { return newScanCursor(r, x, want) }, nil
}

// prefetch reads a few bytes of a series' labels and chunks, and returns their sum. Series come by fingerprint, which is not
// their order in memory. Here the CPU waits for all cache lines at once, whereas parsing would miss them one by one.
func prefetch(s *chunk.Series) (sum byte) {
	const cacheLine = 64
	for i := 0; i < len(s.Labels); i += cacheLine {
		sum += s.Labels[i]
	}
	for i := range s.Chunks {
		if data := s.Chunks[i].Data; len(data) > 0 {
			sum += data[0] + data[len(data)-1]
		}
	}
	return sum
}

// add finds out from the chunks of a series how it must be read, and adds it to the run.
func (x *scan) add(r *run, s chunk.Series, want *want) (err error) {
	var markers []chunk.Chunk
	if slices.ContainsFunc(s.Chunks, chunk.Chunk.Downsampled) && slices.ContainsFunc(s.Chunks, func(c chunk.Chunk) bool { return !c.Enc.Float() && !isSummary(c) }) {
		if s.Chunks, markers, err = chunk.SplitMarkers(s.Chunks); err != nil {
			return err
		}
		if s.Chunks, err = estimate.Settle(s.Chunks); err != nil {
			return err
		}
	}
	if r.expr.mode.StartTimes && x.startsMatter(s, want) {
		return ErrFallback
	}

	in := input{labels: s.Labels, chunks: s.Chunks, origin: s.Fingerprint}
	// Ranges ignore stale markers, but those between thinned histograms show that scrapes were missed.
	if x.function.current || len(markers) > 0 && slices.ContainsFunc(s.Chunks, chunk.Chunk.Sampled) {
		in.chunks = chunk.JoinSorted(in.chunks, markers)
	}
	if s.Labels.IsDelta() {
		r.hasDeltas, in.delta = true, x.knowsDeltas()
	}
	samples := 0
	for i := range s.Chunks {
		c := &s.Chunks[i]
		switch {
		case rawFloats(c) || want.skips(c):
		case c.Enc == chunk.Summarized:
			in.summarized = true
			continue
		case c.Enc == chunk.Windows:
			in.downsampled = true
		case want.histograms && hasHistograms(c):
			in.mixed = true
		default:
			return ErrFallback
		}
		samples += c.Samples
		r.bytes += int64(len(c.Data))
	}
	r.most = max(r.most, samples)
	mint, maxt := in.lifetime()
	in.span = x.spanOf(&r.params, mint, maxt)

	// If chunks overlap, the counter-reset hints of histograms depend on how the series is read: once, or step by step
	// as the engine does.
	if in.mixed && (in.downsampled || chunk.AnyOverlap(s.Chunks)) {
		return ErrFallback
	}
	if in.summarized && (in.mixed || !summariesStandAlone(s.Chunks)) {
		return ErrFallback
	}
	if x.isExtended() && (in.mixed || in.downsampled || s.Labels.IsDelta()) {
		return ErrFallback
	}
	return r.add(in)
}

// annotate adds an info for deltas that were not used as such, and those of the function.
func (x *scan) annotate(r *run, to *annotations.Annotations) {
	if r.hasDeltas && !x.knowsDeltas() {
		to.Add(r.expr.annotation(Note{Info: true, Text: deltas.Info().Error()}))
	}
	x.windowFunction.annotate(r, to)
}

// scanCursor evaluates selected series one after the other.
type scanCursor struct {
	*run
	scan   *scan
	want   want
	work   *work
	floats []float64 // for the values of the current series

	deltas      *scanCursor        // set by the first series of deltas
	rangeCheck  *deltas.RangeCheck // set with deltas
	rates       *histogramRates    // set by the first series with histograms, if the function is rate or increase
	mixed       *mixed             // set by the first series with histograms that rates can't evaluate
	downsampled downsampled
	summarized  summarized

	samples, reads int64
	steps          *Statistics // with Params.PerStep
}

func newScanCursor(r *run, x *scan, want want) *scanCursor {
	e := &scanCursor{run: r, scan: x, want: want, work: newWork(&x.windowFunction, r.params.Grid, r.params.Lookback, r.interrupted)}
	if r.params.PerStep {
		e.steps = new(newStatistics(r.params.Grid.Steps))
	}
	return e
}

func (e *scanCursor) values(s *input, out []float64) (partial.Values, error) {
	e.floats = out
	if s.delta || s.paired {
		return e.evalWithDeltas(s)
	}
	return e.evalSamples(s)
}

func (e *scanCursor) close(to *piece) {
	e.work.release()
	if e.rates != nil {
		e.rates.release()
	}
	to.samples += e.samples
	to.reads += e.reads
	if e.steps != nil {
		to.steps.add(*e.steps)
	}

	if e.mixed != nil {
		to.annos.Merge(e.mixed.annos)
	}
	e.annotateEstimates(&to.annos)
	if e.deltas != nil {
		e.deltas.close(to)
		if info := e.rangeCheck.Info(); info != nil {
			to.annos.Add(e.expr.annotation(Note{Info: true, Text: info.Error()}))
		}
	}
}

// evalSamples returns the values of a series, without regard to deltas.
func (e *scanCursor) evalSamples(s *input) (partial.Values, error) {
	e.work.setSpan(s.span)
	e.want.ends, e.want.reach = e.work.ends, e.work.window

	switch {
	case s.summarized:
		return e.evalSummarized(s)
	case s.mixed && e.scan.function.counter:
		return e.evalRates(s)
	case s.mixed:
		return e.evalMixed(s)
	case s.downsampled:
		return e.evalDownsampled(s)
	}
	if err := e.work.load(s.chunks, &e.want); err != nil {
		return partial.Values{}, err
	}
	if err := e.work.eval(&e.scan.windowFunction, e.floats); err != nil {
		return partial.Values{}, err
	}
	if e.steps != nil {
		e.steps.within(s.span).see(e.scan, e.work, e.floats)
	}
	return partial.Values{Floats: e.floats}, e.count(s, e.work, e.floats)
}

// evalRates computes rate or increase of a series with histograms.
func (e *scanCursor) evalRates(s *input) (partial.Values, error) {
	if e.rates == nil {
		e.rates = newHistogramRates(e)
	}
	var filler *estimate.Filler
	if slices.ContainsFunc(s.chunks, chunk.Chunk.Sampled) {
		filler = e.filler()
	}
	loaded, err := e.rates.load(s.chunks, &e.want, filler)
	if err != nil {
		return partial.Values{}, err
	}
	if !loaded {
		return e.evalMixed(s)
	}

	histograms, t, err := e.rates.eval(e.stepsOf(s))
	if err != nil {
		return partial.Values{}, err
	}
	for i := range e.floats {
		e.floats[i] = partial.Absent
	}
	s.setPoints(t.points)
	e.downsampled.guessed = max(e.downsampled.guessed, e.rates.dropped.Inexact)
	return partial.Values{Floats: e.floats, Histograms: histograms}, e.tally(t)
}

// stepsOf returns the statistics of the steps in the span of a series. They are empty without Params.PerStep.
func (e *scanCursor) stepsOf(s *input) Statistics {
	if e.steps == nil {
		return Statistics{}
	}
	return e.steps.within(s.span)
}

func (e *scanCursor) evalMixed(s *input) (partial.Values, error) {
	if e.mixed == nil {
		e.mixed = newMixed(e)
	}
	chunks, thinned := s.chunks, slices.ContainsFunc(s.chunks, chunk.Chunk.Downsampled)
	if f := e.scan.function; thinned && (f.current || f.thinned) {
		var err error
		if chunks, err = e.fill(chunks); err != nil {
			return partial.Values{}, err
		}
	}
	e.mixed.steps = e.stepsOf(s)
	values, err := e.mixed.eval(s, chunks, e.floats, e.params.Take)
	if err == nil {
		s.setPoints(e.mixed.points)
		if thinned {
			e.checkThinned(s, values)
		}
		err = e.tally(e.mixed.tally)
	}
	return values, err
}

// count adds the statistics of a series without histograms.
func (e *scanCursor) count(s *input, w *work, values []float64) error {
	s.points = present(values)
	s.floats = s.points > 0
	t := tally{points: int64(s.points), samples: int64(s.points), reads: int64(s.points)}
	if !e.scan.function.current {
		t.samples, t.reads, t.widest = w.seen, w.fresh, int64(w.widest)
	}
	return e.tally(t)
}

// tally adds to the statistics, and checks the limit on samples.
func (e *scanCursor) tally(t tally) error {
	e.samples += t.samples
	e.reads += t.reads
	return e.checkSamples(t)
}
