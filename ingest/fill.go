package ingest

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// columns has the float samples of a frame that can't refer to those of the batch, and the run of each element of the
// frame.
type columns struct {
	times  []int64
	values []float64
	starts []int64

	plain      bool       // the frame refers to all columns of the batch
	floats     []runIndex // unless plain
	histograms []runIndex
	exemplars  []uint32 // runs of the exemplars
	inOrder    []uint32 // runs with elements that must not be stored out of order
}

// reset empties the columns, and keeps their memory.
func (c *columns) reset() {
	*c = columns{
		times: c.times[:0], values: c.values[:0], starts: c.starts[:0],
		floats: c.floats[:0], histograms: c.histograms[:0], exemplars: c.exemplars[:0], inOrder: c.inOrder[:0],
	}
}

// A runIndex is the index of a run; it is negated for an added sample that must not be counted.
type runIndex int32

func (o runIndex) run() int {
	if o < 0 {
		return int(^o)
	}
	return int(o)
}

func (o runIndex) counts() bool { return o >= 0 }

// blank clears f, keeping the memory of columns that never refer to a batch.
func blank(f *frame.Frame) frame.Frame {
	return frame.Frame{Refs: f.Refs[:0], Histograms: f.Histograms[:0], Exemplars: f.Exemplars[:0]}
}

// fill builds the frame from all runs that have a reference.
func (w *Writer) fill(b *Batch, s *scratch) {
	f := &s.frame
	*f = blank(f)
	f.Metadata = s.metadata
	s.own.reset()
	s.own.plain = w.fillPlain(b, s)
	if !s.own.plain {
		w.fillFloats(b, s)
	}
	if len(b.Histograms) > 0 {
		w.fillHistograms(b, s)
	}
	if len(s.own.inOrder) > 0 {
		w.dropSuperseded(b, s)
	}
	if len(b.Exemplars) > 0 {
		fillExemplars(b, s)
	}
}

// fillPlain handles the usual case: every sample is accepted, so only references are written. It returns false in other
// cases.
func (w *Writer) fillPlain(b *Batch, s *scratch) bool {
	if len(b.Starts) > 0 && w.opts.StartTimestampZero || !s.within {
		return false
	}
	refs, at := slices.Grow(s.frame.Refs[:0], len(b.Times))[:len(b.Times)], uint32(0)
	s.frame.Refs = refs
	for i, ref := range s.refs[:len(b.Runs)] {
		span := b.Runs[i].Floats
		if span.From != at || ref == 0 && span.From != span.To || b.Runs[i].InOrderOnly {
			return false
		}
		for ; at < span.To; at++ {
			refs[at] = ref
		}
	}
	if int(at) != len(b.Times) {
		return false
	}
	s.frame.Times, s.frame.Values, s.frame.Starts = b.Times, b.Values, b.Starts
	return true
}

// fillFloats copies the accepted float samples.
func (w *Writer) fillFloats(b *Batch, s *scratch) {
	o := &s.own
	refs := s.frame.Refs[:0]
	keepStarts := len(b.Starts) > 0 && !w.opts.StartTimestampZero
	for i := range b.Runs {
		run, ref := &b.Runs[i], s.refs[i]
		if ref == 0 { // It was rejected as a whole, and counted.
			continue
		}
		if run.InOrderOnly {
			o.inOrder = append(o.inOrder, uint32(i))
		}
		for j := run.Floats.From; j < run.Floats.To; j++ {
			t := b.Times[j]
			if why := s.bounds.reason(t); why != 0 {
				s.refuse(b, why, i, Counts{Samples: 1}, t)
				continue
			}
			st := int64(0)
			if len(b.Starts) > 0 {
				st = b.Starts[j]
			}
			zero, keep := false, keepStarts
			if w.opts.StartTimestampZero && st < t {
				zero, keep = w.zeroAt(b, s, i, st)
			}
			if zero {
				refs, o.times, o.values = append(refs, ref), append(o.times, st), append(o.values, 0)
				o.floats = append(o.floats, ^runIndex(i))
			}
			refs, o.times, o.values = append(refs, ref), append(o.times, t), append(o.values, b.Values[j])
			o.floats = append(o.floats, runIndex(i))
			if keep {
				o.starts = append(padded(o.starts, len(o.times)-1), st)
			}
		}
	}
	if len(o.starts) > 0 {
		o.starts = padded(o.starts, len(o.times))
	}
	s.frame.Refs, s.frame.Times, s.frame.Values, s.frame.Starts = refs, o.times, o.values, o.starts
}

// padded appends unknown start timestamps until there are n.
func padded(starts []int64, n int) []int64 { return append(starts, make([]int64, n-len(starts))...) }

// zeroAt reports whether to add a zero at the start timestamp st of run i, or else to keep that timestamp. A delta keeps it,
// since the zero would collide with the previous delta.
func (w *Writer) zeroAt(b *Batch, s *scratch, i int, st int64) (zero, keep bool) {
	if st == 0 || s.bounds.reason(st) != 0 || !w.starts.advance(s.refs[i], st) {
		return false, false
	}
	pairs, _ := b.Source.AppendPairs(nil, i) // The series exists, so its labels are valid.
	if slices.ContainsFunc(pairs, func(p series.Pair) bool {
		return string(p.Name) == series.TemporalityLabel && string(p.Value) == series.Delta
	}) {
		return false, true
	}
	s.own.inOrder = append(s.own.inOrder, uint32(i))
	return true, false
}

// fillHistograms adds the accepted histograms to the frame.
func (w *Writer) fillHistograms(b *Batch, s *scratch) {
	hs := s.frame.Histograms
	for i := range b.Runs {
		run := &b.Runs[i]
		if s.refs[i] == 0 {
			continue
		}
		s.normalizeHistograms(b, i)
		for j := run.Histograms.From; j < run.Histograms.To; j++ {
			h := b.Histograms[j]
			if why := s.bounds.reason(h.T); why != 0 {
				s.refuse(b, why, i, Counts{Histograms: 1}, h.T)
				continue
			}
			h.Ref = s.refs[i]
			if w.opts.StartTimestampZero {
				var zero, keep bool
				if h.ST < h.T {
					zero, keep = w.zeroAt(b, s, i, h.ST)
				}
				if zero {
					hs = append(hs, zeroHistogram(h))
					s.own.histograms = append(s.own.histograms, ^runIndex(i))
				}
				if !keep {
					h.ST = 0
				}
			}
			hs = append(hs, h)
			s.own.histograms = append(s.own.histograms, runIndex(i))
		}
	}
	s.frame.Histograms = hs
}

// zeroHistogram returns an empty histogram with the same layout at the start timestamp of h.
func zeroHistogram(h frame.Histogram) frame.Histogram {
	z := frame.Histogram{Ref: h.Ref, T: h.ST}
	if h.H != nil {
		z.H = &histogram.Histogram{
			CounterResetHint: histogram.CounterReset, Schema: h.H.Schema,
			ZeroThreshold: h.H.ZeroThreshold, CustomValues: h.H.CustomValues,
		}
	} else {
		z.FH = &histogram.FloatHistogram{
			CounterResetHint: histogram.CounterReset, Schema: h.FH.Schema,
			ZeroThreshold: h.FH.ZeroThreshold, CustomValues: h.FH.CustomValues,
		}
	}
	return z
}

// fillExemplars adds the accepted exemplars to the frame.
func fillExemplars(b *Batch, s *scratch) {
	for i := range b.Runs {
		run := &b.Runs[i]
		if s.refs[i] == 0 {
			continue
		}
		for j := run.Exemplars.From; j < run.Exemplars.To; j++ {
			e := b.Exemplars[j]
			if why := s.bounds.exemplarReason(e.T); why != 0 {
				s.refuse(b, why, i, Counts{Exemplars: 1}, e.T)
				continue
			}
			e.Ref = s.refs[i]
			s.frame.Exemplars = append(s.frame.Exemplars, e)
			s.own.exemplars = append(s.own.exemplars, uint32(i))
		}
	}
}

func (s *scratch) refuse(b *Batch, why Reason, run int, c Counts, t int64) {
	b.Runs[run].Refused = b.Runs[run].Refused || c.Exemplars == 0
	s.result.Rejections.Add(why, c, func() string {
		text := fmt.Sprintf("timestamp %s of %s", formatTime(t), describeRun(b, run))
		if why == TooOld {
			text += s.bounds.ageLimit(t)
		}
		return text
	})
}

// formatTime formats any timestamp.
func formatTime(t int64) string {
	if y := time.UnixMilli(t).UTC().Year(); y < 0 || y > 9999 {
		return fmt.Sprintf("%d ms", t)
	}
	return time.UnixMilli(t).UTC().Format("2006-01-02T15:04:05.000Z")
}

func describeRun(b *Batch, run int) string {
	pairs, err := b.Source.AppendPairs(nil, run)
	if err != nil {
		return AsError(err).Particulars()
	}
	return Describe(pairs)
}

// runOf returns the run of float sample j of the frame.
func (s *scratch) runOf(b *Batch, j int) runIndex {
	if !s.own.plain {
		return s.own.floats[j]
	}
	i := sort.Search(len(b.Runs), func(i int) bool { return int(b.Runs[i].Floats.To) > j })
	return runIndex(i)
}
