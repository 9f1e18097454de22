package estimate

import (
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	promvalue "github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// Jitter is the fraction of the scrape interval by which timestamps of a regular series may deviate: a hundredth.
	Jitter = 100
	// assumedInterval is the scrape interval of a series that lives in a single window, in milliseconds.
	assumedInterval = 15_000
	// minInterval limits the number of reconstructed histograms, in milliseconds.
	minInterval = 1000
	// minEvidence is how many pairs of consecutive samples confirm a scrape interval. Fewer may each have missed a scrape.
	minEvidence = 3
	// manyWindows is the number of windows in a range from which on its number of samples changes a rate by less than 1 %.
	manyWindows = 100
)

// outline has the timestamps of a series of histograms, and what they say about the dropped ones.
type outline struct {
	times    []int64
	thinned  []chunk.Chunk
	gaps     []gap // between histograms of the same window, unless they were consecutive
	width    int64 // of the widest windows
	interval int64 // the scrape interval
	regular  bool  // No scrapes are known to be closer than that.
}

// histograms reconstructs the samples of Thinned chunks.
func (f *Filler) histograms(chunks []chunk.Chunk) error {
	o, err := f.outline(chunks)
	if err != nil || len(o.gaps) == 0 {
		return err
	}
	var whole []series.Span
	if f.Need == Ends {
		if whole = f.irregular(&o); whole != nil {
			f.inexact = max(f.inexact, o.width)
		}
	}
	f.reader.Reset(o.thinned)
	for _, g := range o.gaps {
		if f.sees(&o, g) {
			f.inexact = max(f.inexact, o.width)
		}
		for len(whole) > 0 && whole[0].Maxt < g.from {
			whole = whole[1:]
		}
		need := f.Need
		if len(whole) > 0 && whole[0].Mint < g.to {
			need = Counter
		}
		if f.picked = f.picks(f.picked, g, need); len(f.picked) > 0 {
			if err := f.interpolate(g); err != nil {
				return err
			}
		}
	}
	return f.reader.Err()
}

// outline reads the timestamps of the Thinned chunks, and those of other chunks that share a range with them.
func (f *Filler) outline(chunks []chunk.Chunk) (o outline, err error) {
	for _, c := range chunks {
		if c.Enc == chunk.Thinned {
			o.thinned, o.width = append(o.thinned, c), max(o.width, Width(c))
		}
	}
	if len(o.thinned) == 0 {
		return o, nil
	}
	chunks, markers, err := chunk.SplitMarkers(chunks) // They count as missed scrapes.
	if err != nil {
		return o, err
	}
	f.times, f.adjacent, o.gaps = f.times[:0], f.adjacent[:0], f.gaps[:0]
	mint, maxt := o.thinned[0].MinT-f.Range, o.thinned[len(o.thinned)-1].MaxT+f.Range
	end := int64(math.MinInt64) // of the window of the previous timestamp, if that is of a Thinned chunk
	for at, c := range chunks {
		if c.Enc != chunk.Thinned && (f.Need != Ends || c.MaxT < mint || c.MinT > maxt) {
			continue
		}
		from := len(f.times)
		if c.Downsampled() || !f.isNextToBorder(chunks, at) {
			f.times, err = chunk.AllTimestamps(f.times, c)
		} else {
			f.times, err = appendValueTimes(f.times, c)
		}
		if err != nil {
			return o, err
		}
		for i := from; i < len(f.times); i++ {
			t, followsMarker := f.times[i], false
			for len(markers) > 0 && markers[0].MinT < t {
				markers, followsMarker = markers[1:], true
			}
			switch {
			case end == math.MinInt64 || c.Enc != chunk.Thinned:
			case t <= end:
				o.gaps = append(o.gaps, gap{from: f.times[i-1], to: t})
			case !followsMarker:
				f.adjacent = append(f.adjacent, t-f.times[i-1])
			}
			if end = math.MinInt64; c.Enc == chunk.Thinned {
				end = chunk.WindowEnd(t, Width(c))
			}
		}
	}
	o.times, o.interval, f.gaps = f.times, assumedInterval, o.gaps
	if len(f.adjacent) > 0 {
		slices.Sort(f.adjacent)
		// The median of those that are not outages, which may be most for a series that comes and goes.
		n, _ := slices.BinarySearch(f.adjacent, o.width)
		if median := f.adjacent[max(n-1, 0)/2]; median < o.width {
			o.interval = max(median, minInterval)
			o.regular = o.fitsInterval(f.adjacent[:n])
		}
	}
	for i := range o.gaps {
		g := &o.gaps[i]
		g.intervals = max((g.to-g.from+o.interval/2)/o.interval, 1)
	}
	o.gaps = slices.DeleteFunc(o.gaps, func(g gap) bool { return g.to <= g.from || o.regular && g.intervals == 1 })
	return o, nil
}

// fitsInterval reports whether no two samples are closer than the interval, and those on both sides of the windows' borders are a
// multiple of it apart.
func (o *outline) fitsInterval(adjacent []int64) bool {
	jitter, evidence := o.interval/Jitter, 0
	for i := 1; i < len(o.times); i++ {
		distance := o.times[i] - o.times[i-1]
		if distance < o.interval-jitter {
			return false
		}
		if distance <= o.interval+jitter {
			evidence++
		}
	}
	return evidence >= minEvidence && !slices.ContainsFunc(adjacent, func(distance int64) bool {
		scrapes := (distance + o.interval/2) / o.interval
		off := distance - scrapes*o.interval
		return max(off, -off) > scrapes*jitter
	})
}

// isNextToBorder reports whether a chunk may have the first or last sample of a range. Only there do stale markers matter, and
// finding them takes decoding all histograms.
func (f *Filler) isNextToBorder(chunks []chunk.Chunk, at int) bool {
	if at == 0 || at == len(chunks)-1 {
		return true
	}

	// A neighbour may consist of a stale marker, so its time counts too.
	mint, maxt := chunks[at-1].MinT, max(chunks[at].MaxT, chunks[at+1].MaxT)
	hasEnd := f.stepFrom(mint) <= min(maxt, f.End)
	hasBeginning := f.stepFrom(mint+f.Range) <= min(maxt+f.Range, f.End)
	return hasEnd || hasBeginning
}

// appendValueTimes appends the timestamps of a raw chunk, except those of stale markers, which count as missed scrapes in a range.
func appendValueTimes(dst []int64, c chunk.Chunk) ([]int64, error) {
	var buffer histogram.FloatHistogram
	it := chunk.NewIterator([]chunk.Chunk{c})
	for kind := it.Next(); kind != chunkenc.ValNone; kind = it.Next() {
		var v float64
		if kind == chunkenc.ValFloat {
			_, v = it.At()
		} else {
			_, h := it.AtFloatHistogram(&buffer)
			v = h.Sum
		}
		if !promvalue.IsStaleNaN(v) {
			dst = append(dst, it.AtT())
		}
	}
	return dst, it.Err()
}

// sees reports whether the result of a step may depend on a histogram that was dropped in a gap.
func (f *Filler) sees(o *outline, g gap) bool {
	if f.Need == Counter || f.Need == Gauge {
		return f.Touches(g.from, g.to)
	}
	// The dropped histograms lie at least this far from both ends of the gap.
	clear := int64(1)
	if off := g.to - g.from - g.intervals*o.interval; o.regular && off == 0 {
		clear = o.interval
	} else if jitter := o.interval / Jitter; o.regular && max(off, -off) <= jitter*g.intervals {
		clear = o.interval - jitter
	}
	// Once the first histogram has left the range, a reconstructed one takes its place.
	if end := f.stepFrom(g.from + min(clear, f.Range)); end <= f.End && end < g.to {
		return true
	}
	end := f.stepFrom(g.from + f.Range)
	return f.Need != Latest && end <= f.End && end-f.Range < g.to-clear
}

// irregular returns the ranges whose rate depends on the number of dropped histograms, in order: those with a gap, in
// which the series begins, ends or misses scrapes at a border. Prometheus then extrapolates by the mean interval. Ranges
// that are too long for that to matter are returned empty.
func (f *Filler) irregular(o *outline) (ranges []series.Span) {
	reach := o.interval + o.interval/20 // Prometheus extrapolates to the border from within 1.1 intervals.
	first, last, gaps := 0, 0, o.gaps
	lastGaps := o.gaps
	for end := f.stepFrom(o.gaps[0].from); end <= f.End; end += f.Step {
		begin := end - f.Range
		for len(gaps) > 0 && gaps[0].to <= begin {
			gaps = gaps[1:]
		}
		if len(gaps) == 0 {
			break
		}
		if gaps[0].from >= end {
			continue
		}
		for len(lastGaps) > 0 && lastGaps[0].to <= end {
			lastGaps = lastGaps[1:]
		}
		for first < len(o.times)-1 && o.times[first] <= begin {
			first++
		}
		for last < len(o.times)-1 && o.times[last+1] <= end {
			last++
		}
		head := gaps[0].from <= begin || o.times[first]-begin <= reach
		tail := len(lastGaps) > 0 && lastGaps[0].from <= end || end-o.times[last] <= reach
		switch {
		case head && tail && o.regular:
		case o.times[last]-o.times[first] > manyWindows*o.width:
			ranges = append(ranges, series.Span{Mint: math.MinInt64, Maxt: math.MinInt64})
		default:
			ranges = append(ranges, series.Span{Mint: begin, Maxt: end})
		}
	}
	return ranges
}

// PlainCounter reports whether a chunk has only counter histograms and no stale markers. Only then can the kept histograms
// give an exact result for Ends: a gauge may have fallen in a gap, and the first histogram after a marker may be missing.
func PlainCounter(c chunk.Chunk) (bool, error) {
	var h histogram.FloatHistogram
	it := chunk.NewIterator([]chunk.Chunk{c})
	for it.Next() != chunkenc.ValNone {
		if _, at := it.AtFloatHistogram(&h); promvalue.IsStaleNaN(at.Sum) || at.CounterResetHint == histogram.GaugeType {
			return false, nil
		}
	}
	return true, it.Err()
}

// interpolate adds the picked histograms of a gap, on the line between its ends. There are none next to a stale marker or
// a reset, of which downsampling keeps both sides.
func (f *Filler) interpolate(g gap) error {
	var ends [2]*histogram.FloatHistogram
	for i, t := range [...]int64{g.from, g.to} {
		if f.reader.Seek(t) == chunkenc.ValNone {
			return f.reader.Err()
		}
		if _, ends[i] = f.reader.AtFloatHistogram(&histogram.FloatHistogram{}); promvalue.IsStaleNaN(ends[i].Sum) {
			return nil
		}
	}
	from, to := ends[0], ends[1]
	hint := histogram.UnknownCounterReset
	if to.CounterResetHint == histogram.GaugeType {
		hint = histogram.GaugeType
	} else if to.DetectReset(from) {
		return nil
	}
	rise, _, _, err := to.Copy().Sub(from)
	// If the buckets are incompatible, or too many for a chunk together, the first histogram lasts until the end.
	rises := err == nil && max(len(rise.PositiveBuckets), len(rise.NegativeBuckets)) <= chunk.MaxBuckets
	for _, p := range f.picked {
		h := from.Copy()
		if rises {
			if h, _, _, err = h.Add(rise.Copy().Mul(float64(p.i) / float64(g.intervals))); err != nil {
				return err
			}
		}
		h.CounterResetHint = hint
		if err := f.add(series.Sample{T: p.t, FH: h.Compact(0)}); err != nil {
			return err
		}
	}
	return nil
}
