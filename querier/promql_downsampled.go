package querier

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/deltas"
	"github.com/barograph-db/barograph/querier/estimate"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Prometheus' engine knows nothing of windows. Where it reads downsampled series, it gets the kept samples and estimates
// of the dropped ones that its steps need.

// reading is how Prometheus' engine reads the series of a selector.
type reading struct {
	estimate.Use
	ranges   estimate.Use // Use without the lookback of an anchored or smoothed selector
	function string       // of a range selector; empty if the query returns the range itself
	ranged   bool
	extended bool // It is anchored or smoothed.
}

// floatNeeds and histogramNeeds have the range functions that can be estimated from downsampled floats and native histograms.
var (
	floatNeeds = map[string]estimate.Need{
		"absent_over_time": estimate.Presence, "present_over_time": estimate.Presence,
		"rate": estimate.Counter, "increase": estimate.Counter, "irate": estimate.Counter,
		"deriv": estimate.Gauge, "predict_linear": estimate.Gauge,
		"delta": estimate.Gauge, "idelta": estimate.Gauge, "count_over_time": estimate.Gauge, "sum_over_time": estimate.Gauge,
		"avg_over_time": estimate.Gauge, "min_over_time": estimate.Gauge, "max_over_time": estimate.Gauge,
		"first_over_time": estimate.Gauge, "last_over_time": estimate.Gauge, "ts_of_first_over_time": estimate.Gauge, "ts_of_last_over_time": estimate.Gauge,
	}
	histogramNeeds = map[string]estimate.Need{
		"absent_over_time": estimate.Presence, "present_over_time": estimate.Presence,
		"rate": estimate.Ends, "increase": estimate.Ends, "delta": estimate.Ends, "resets": estimate.Ends, "irate": estimate.Counter,
		"first_over_time": estimate.Ends, "last_over_time": estimate.Ends, "ts_of_first_over_time": estimate.Ends, "ts_of_last_over_time": estimate.Ends,
	}
)

// noteReadings records for each selector of a statement at which times the engine evaluates it.
func noteReadings(s *parser.EvalStmt, subqueryStep time.Duration, to knownSelectors) {
	parser.Inspect(s.Expr, func(node parser.Node, path []parser.Node) error {
		n, ok := node.(*parser.VectorSelector)
		if !ok || len(n.LabelMatchers) == 0 {
			return nil
		}
		r := &reading{
			Start: s.Start.UnixMilli(), End: s.End.UnixMilli(), Step: max(s.Interval.Milliseconds(), 1), Range: s.LookbackDelta.Milliseconds(),
		}
		shift := func(at *int64, offset time.Duration) {
			if at != nil {
				r.Start, r.End = *at, *at
			}
			r.Start, r.End = r.Start-offset.Milliseconds(), r.End-offset.Milliseconds()
		}
		function := ""
		for _, p := range path {
			switch p := p.(type) {
			case *parser.Call:
				function = p.Func.Name
			case *parser.SubqueryExpr: // Its steps are the multiples of its step in its ranges.
				shift(p.Timestamp, p.OriginalOffset)
				if r.Step = p.Step.Milliseconds(); r.Step <= 0 {
					r.Step = subqueryStep.Milliseconds()
				}
				begin := r.Start - p.Range.Milliseconds()
				if r.Start = begin / r.Step * r.Step; r.Start <= begin {
					r.Start += r.Step
				}
			case *parser.MatrixSelector:
				r.ranged, r.function, r.Range = true, function, p.Range.Milliseconds()
			}
		}
		shift(n.Timestamp, n.OriginalOffset)
		r.ranges = r.Use
		if n.Anchored || n.Smoothed { // They also read the samples next to their range.
			lookback := s.LookbackDelta.Milliseconds()
			r.Start, r.End, r.Range = r.Start+lookback, r.End+lookback, r.Range+2*lookback
			r.extended, r.Need = true, estimate.Counter
		}
		to.of(n.LabelMatchers[0]).reading = r
		return nil
	})
}

// estimated returns the set with its downsampled series prepared for the selector. It adds to notes if that makes the
// result an estimate; outside of queries notes may be nil.
func (q *labelQuerier) estimated(
	ctx context.Context, set chunk.SeriesSet, hints *promstorage.SelectHints, ms []*labels.Matcher, notes *annotations.Annotations,
) chunk.SeriesSet {
	s := &estimatedSet{SeriesSet: set, reading: q.selectors.get(ms).reading, notes: notes}
	if q.selectors != nil {
		s.hide = func(ls series.Labels) series.Labels { return q.selectors.hide(ms, ls) }
	}
	if lookback := q.lookback.Milliseconds(); s.reading == nil && lookback > 0 && hints != nil { // The function info selects series by itself.
		s.reading = &reading{Start: hints.Start + lookback - 1, End: hints.End, Step: max(hints.Step, 1), Range: lookback}
	}
	s.filler.Take = func(n int64) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		return q.account.Take(n, "estimates of downsampled samples")
	}
	return s
}

// estimatedSet prepares downsampled series and deltas for code that only knows samples.
type estimatedSet struct {
	chunk.SeriesSet
	reading *reading                          // nil outside of queries
	hide    func(series.Labels) series.Labels // nil outside of queries
	filler  estimate.Filler
	notes   *annotations.Annotations
	noted   int64              // the width of the last info
	check   *deltas.RangeCheck // set by the first series of deltas
	at      chunk.Series
	err     error
}

// Next moves to the next series.
func (s *estimatedSet) Next() bool {
	if s.err != nil || !s.SeriesSet.Next() {
		return false
	}
	if s.at = s.SeriesSet.At(); s.hide != nil && s.at.Labels.IsDelta() {
		s.at.Labels = s.hide(s.at.Labels)
		if r := s.reading; r != nil && r.ranged && deltas.Knows(r.function) {
			s.at.Chunks, s.err = s.prepareDeltas(s.at.Chunks)
			return s.err == nil
		}
		s.notes.Add(deltas.Info())
	}
	if slices.ContainsFunc(s.at.Chunks, chunk.Chunk.Downsampled) {
		s.at.Chunks, s.err = s.prepare(s.at.Chunks)
	}
	return s.err == nil
}

func (s *estimatedSet) prepareDeltas(chunks []chunk.Chunk) ([]chunk.Chunk, error) {
	perSecond := deltas.PerSecond(s.reading.function)
	if !perSecond {
		s.checkRange(chunks)
	}

	s.filler.Use = s.reading.ranges
	chunks, width, err := s.filler.Deltas(chunks, perSecond)
	switch {
	case width == 0:
	case perSecond:
		s.notes.Add(estimate.FunctionInfo(width, s.reading.function))
	default:
		s.notes.Add(estimate.RangeInfo(width))
	}
	return chunks, err
}

// checkRange adds an info if the selector's range does not suit the interval of a series of deltas.
func (s *estimatedSet) checkRange(chunks []chunk.Chunk) {
	if s.check == nil {
		r := &s.reading.ranges
		lastStep := r.End - (r.End-r.Start)%r.Step
		s.check = &deltas.RangeCheck{Range: r.Range, Mint: r.Start - r.Range + 1, Maxt: lastStep}
	}
	if s.check.Add(chunks) {
		s.notes.Add(s.check.Info())
	}
}

// At returns the series.
func (s *estimatedSet) At() chunk.Series { return s.at }

// Err returns the error that ended the set early.
func (s *estimatedSet) Err() error {
	if s.err != nil {
		return s.err
	}
	return s.SeriesSet.Err()
}

func (s *estimatedSet) prepare(chunks []chunk.Chunk) (_ []chunk.Chunk, err error) {
	r := s.reading
	if r == nil {
		if chunks, err = estimate.Last(chunks); err != nil {
			return nil, err
		}
		bytes := 0
		for _, c := range chunks {
			bytes += len(c.Data)
		}
		return chunks, s.filler.Take(int64(bytes))
	}
	chunks, markers, err := chunk.SplitMarkers(chunks)
	if err != nil {
		return nil, err
	}
	chunks = chunk.JoinSorted(chunks, markers)

	touched := func(c chunk.Chunk) bool { return c.Downsampled() && r.Touches(estimate.Extent(&c)) }
	if r.ranged && r.function == "" {
		if i := slices.IndexFunc(chunks, touched); i >= 0 {
			s.notes.Add(estimate.SamplesInfo(estimate.Width(chunks[i])))
		}
		return chunks, nil
	}
	s.filler.Use = r.Use
	if r.ranged {
		if chunks, s.filler.Need, err = s.usable(chunks, touched); err != nil {
			return nil, err
		}
	}
	chunks, width, err := s.filler.Fill(chunks)
	switch {
	case width == 0 || width == s.noted:
		return chunks, err
	case !r.ranged:
		s.notes.Add(estimate.SelectorInfo(width))
	case s.filler.Need == estimate.Presence:
		s.notes.Add(estimate.RangeInfo(width))
	default:
		s.notes.Add(estimate.FunctionInfo(width, r.function))
	}
	s.noted = width
	return chunks, err
}

// usable returns the chunks from which the function of a range can be computed, and what it needs of them. It warns if it
// leaves out any of those that the ranges touch.
func (s *estimatedSet) usable(chunks []chunk.Chunk, touched func(chunk.Chunk) bool) (_ []chunk.Chunk, need estimate.Need, err error) {
	function := s.reading.function
	all, need := len(chunks), estimate.Presence
	chunks = slices.DeleteFunc(slices.Clone(chunks), func(c chunk.Chunk) bool {
		if !touched(c) || err != nil {
			return false
		}
		own, ok := floatNeeds[function]
		if c.Enc == chunk.Thinned {
			own, ok = histogramNeeds[function]
		}
		if own == estimate.Ends {
			var plain bool
			if plain, err = estimate.PlainCounter(c); !plain {
				own = estimate.Counter
			}
		}
		if ok {
			need = max(need, own)
		}
		return !ok
	})
	if len(chunks) < all {
		s.notes.Add(estimate.Warning(function))
	}
	if s.reading.extended {
		need = max(need, estimate.Counter)
	}
	return chunks, need, err
}
