package estimate

import (
	"math"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// floats reconstructs the samples of Windows chunks.
func (f *Filler) floats(chunks []chunk.Chunk) (err error) {
	need := f.Need
	if need == Ends {
		need = Counter
	}
	for _, c := range chunks {
		if c.Enc != chunk.Windows || !f.Touches(c.MinT, c.MaxT) {
			continue
		}
		width := c.Width()
		if width > 0 && (need == Latest || need == Presence && f.Range%width == 0) && f.aligned(c.MinT, c.MaxT, width) {
			continue
		}
		f.inexact = max(f.inexact, width)
		if f.windows, err = chunk.AppendWindows(f.windows[:0], c); err != nil {
			return err
		}
		if need == Counter {
			Drops(f.windows, width, nil)
		}
		for i := range f.windows {
			w := &f.windows[i]
			if w.Count < 2 || w.LastT <= w.FirstT {
				continue
			}
			f.picked = f.picks(f.picked, gap{w.FirstT, w.LastT, int64(w.Count) - 1}, need)
			for _, p := range f.picked {
				s := series.Sample{T: p.t, ST: w.FirstST, V: value(w, p.i, need)}
				if last, ok := restart(w); ok && p.i > last {
					s.ST = w.LastST
				}
				if err := f.add(s); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// restart returns the number of the last sample before the start timestamp of a window's last one, if that lies inside it.
func restart(w *chunk.Window) (last int64, ok bool) {
	if w.LastST == w.FirstST || w.LastST < w.FirstT || w.LastST >= w.LastT {
		return 0, false
	}
	return gap{w.FirstT, w.LastT, int64(w.Count) - 1}.upTo(w.LastST), true
}

// value estimates sample i of a window.
func value(w *chunk.Window, i int64, need Need) float64 {
	switch {
	case w.Resets == 0:
		return rising(w, i)
	case need == Counter:
		return sawtooth(w, i)
	case need == Gauge:
		return spread(w, i)
	}
	return w.First // A falling line would look like a reset at each sample to the rate of a subquery.
}

// rising estimates a sample of a window in which no value falls. It rises in as many equal steps as there were changes,
// so a steady counter is a line, and a state that changed once has no values in between.
func rising(w *chunk.Window, i int64) float64 {
	rise, changes := w.Last-w.First, int64(w.Changes)
	if changes == 0 || math.IsNaN(rise) || math.IsInf(rise, 0) {
		return w.First
	}
	steps := i * changes / int64(w.Count-1)
	return min(w.First+rise*float64(steps)/float64(changes), w.Last)
}

// sawtooth estimates a sample of a counter. It has a single reset, from the sum of all drops, at its start timestamp or
// else at the place where the slope is the same before and after it.
func sawtooth(w *chunk.Window, i int64) float64 {
	peak, intervals := 0.0, float64(w.Count-1)
	for _, d := range w.Drops {
		peak += d
	}
	rise := peak - w.First + w.Last
	if !(rise > 0) || math.IsInf(rise, 0) {
		return w.First
	}
	reset := min(max(math.Round((peak-w.First)/rise*intervals), 1), intervals-1)
	if last, ok := restart(w); ok && w.Resets == 1 {
		reset = float64(last)
	}
	if at := float64(i); at > reset {
		return w.Last * (at - reset) / (intervals - reset)
	}
	return w.First + (peak-w.First)*float64(i)/reset
}

// spread estimates a sample of a gauge. Two samples have the extremes, and the others make up the sum.
func spread(w *chunk.Window, i int64) float64 {
	rest, sum := int64(w.Count)-2, w.Sum-w.First-w.Last
	for _, extreme := range [...]struct {
		at    int64
		value float64
	}{{int64(w.Count) / 3, w.Least}, {2 * int64(w.Count-1) / 3, w.Most}} {
		if extreme.value == w.First || extreme.value == w.Last {
			continue
		}
		if i == extreme.at {
			return extreme.value
		}
		rest, sum = rest-1, sum-extreme.value
	}
	if mean := sum / float64(max(rest, 1)); !math.IsNaN(mean) {
		return min(max(mean, w.Least), w.Most)
	}
	return w.First
}
