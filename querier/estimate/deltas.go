package estimate

import (
	"math"
	"slices"

	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Deltas returns chunks whose samples add up to the sum of a series of deltas in each range of the Use. A window becomes one
// sample, or several if ranges begin or end inside it. With perSecond, each sample is divided by its interval instead. If a step
// may differ from that of raw samples, it also returns the width of the windows, and otherwise 0.
func (f *Filler) Deltas(chunks []chunk.Chunk, perSecond bool) (out []chunk.Chunk, inexact int64, err error) {
	if !perSecond && !slices.ContainsFunc(chunks, chunk.Chunk.Downsampled) {
		return chunks, 0, nil
	}
	if chunks, err = Settle(chunks); err != nil {
		return nil, 0, err
	}
	f.out, f.added, f.inexact = chunk.Builder{}, nil, 0
	for _, c := range chunks {
		switch {
		case !c.Downsampled():
			out = append(out, c)
		case !f.Touches(Extent(&c)):
		case c.Enc == chunk.Windows:
			err = f.spreadFloats(c, perSecond)
		default:
			err = f.spreadHistograms(c, perSecond)
		}
		if err == nil {
			err = f.flush()
		}
		if err != nil {
			return nil, 0, err
		}
	}
	if perSecond {
		if err := f.rates(out); err != nil {
			return nil, 0, err
		}
		out = nil
	}
	out = append(out, f.added...)
	chunk.Sort(out)
	return out, f.inexact, nil
}

// rates adds raw deltas divided by their intervals. One without a start timestamp begins at the previous sample.
func (f *Filler) rates(chunks []chunk.Chunk) error {
	previous := int64(math.MaxInt64)
	for f.reader.Reset(chunks); f.reader.Next() != chunkenc.ValNone; {
		s := f.reader.Sample()
		if s.ST == 0 || s.ST >= s.T {
			s.ST = previous
		}
		if previous = s.T; s.ST < s.T && !s.Stale() {
			if err := f.add(divided(s, s.T, float64(s.T-s.ST)/1000)); err != nil {
				return err
			}
		}
	}
	if err := f.reader.Err(); err != nil {
		return err
	}
	return f.flush()
}

// divided returns a sample at t with the value of s divided by a number.
func divided(s series.Sample, t int64, by float64) series.Sample {
	switch {
	case s.H != nil:
		return series.Sample{T: t, FH: s.H.ToFloat(nil).Div(by)}
	case s.FH != nil:
		return series.Sample{T: t, FH: s.FH.Copy().Div(by)}
	}
	return series.Sample{T: t, V: s.V / by}
}

func (f *Filler) spreadFloats(c chunk.Chunk, perSecond bool) (err error) {
	if f.windows, err = chunk.AppendWindows(f.windows[:0], c); err != nil {
		return err
	}
	for i := range f.windows {
		w := &f.windows[i]
		interval := float64(assumedInterval)
		switch {
		case w.Count == 0:
			continue
		case w.Count > 1:
			interval = float64(w.LastT-w.FirstT) / float64(w.Count-1)
		case i > 0:
			interval = float64(w.LastT - f.windows[i-1].LastT)
		}
		if err := f.spread(series.Sample{V: w.Sum}, gap{w.FirstT, w.LastT, int64(w.Count) - 1}, interval, c.Width(), perSecond); err != nil {
			return err
		}
	}
	return nil
}

// spreadHistograms is spreadFloats for sums of histograms. How many points each has is guessed from the distance between them.
func (f *Filler) spreadHistograms(c chunk.Chunk, perSecond bool) error {
	var sums []series.Sample
	width := Width(c)
	f.adjacent = f.adjacent[:0]
	for f.reader.Reset([]chunk.Chunk{c}); f.reader.Next() != chunkenc.ValNone; {
		s := f.reader.Sample()
		if !c.Summed() { // An earlier release has thinned out a series with the mark of deltas.
			s.ST, f.inexact = s.T-1, max(f.inexact, width)
		}
		if n := len(sums); n > 0 && s.ST-sums[n-1].T < width {
			f.adjacent = append(f.adjacent, s.ST+1-sums[n-1].T)
		}
		sums = append(sums, s)
	}
	interval := int64(assumedInterval)
	if slices.Sort(f.adjacent); len(f.adjacent) > 0 {
		interval = max(f.adjacent[(len(f.adjacent)-1)/2], minInterval)
	}
	for _, s := range sums {
		g := gap{from: min(s.ST+1, s.T), to: s.T}
		if g.to > g.from {
			g.intervals = max((g.to-g.from+interval/2)/interval, 1)
		}
		if err := f.spread(s, g, float64(interval), width, perSecond); err != nil {
			return err
		}
	}
	return f.reader.Err()
}

// spread adds the sum of the evenly spaced points of a gap, in one piece for each part between the borders of ranges.
func (f *Filler) spread(sum series.Sample, g gap, interval float64, width int64, perSecond bool) error {
	if !f.Touches(g.from, g.to) {
		return nil
	}
	points := float64(g.intervals + 1)
	for from, done := g.from, int64(0); done <= g.intervals; {
		t, upTo := g.to, g.intervals
		border := f.borderFrom(from)
		if border < g.to {
			upTo, from = g.upTo(border), border+1
			t = g.at(upTo)
		}
		if border < g.to || perSecond {
			f.inexact = max(f.inexact, width)
		}
		if upTo < done {
			continue
		}
		by := points / float64(upTo+1-done)
		if done = upTo + 1; perSecond {
			by = points * interval / 1000
		}
		if err := f.add(divided(sum, t, by)); err != nil {
			return err
		}
	}
	return nil
}

// borderFrom returns the first time at or after t at which a range ends, or after which one begins.
func (u *Use) borderFrom(t int64) int64 {
	border := int64(math.MaxInt64)
	if end := u.stepFrom(t); end <= u.End {
		border = end
	}
	if end := u.stepFrom(t + u.Range); end <= u.End {
		border = min(border, end-u.Range)
	}
	return border
}
