package eval

import (
	"math"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
)

// trend fits a line to weighted points by least squares. It sums their distances from the first point, so that a large value or a
// distant time does not cancel a small slope.
type trend struct {
	points               int
	t0, v0               float64
	weight, x, y, xy, x2 float64
}

// add adds a point. t is in seconds.
func (f *trend) add(t, v, weight float64) {
	if f.points == 0 {
		f.t0, f.v0 = t, v
	}
	x, y := t-f.t0, v-f.v0
	f.points++
	f.weight += weight
	f.x += weight * x
	f.y += weight * y
	f.xy += weight * x * y
	f.x2 += weight * x * x
}

// line returns the slope, and the value at the time 0.
func (f *trend) line() (slope, at float64) {
	slope, at = line(f.weight, f.x, f.y, f.xy, f.x2)
	return slope, f.v0 + at - slope*f.t0
}

// fit estimates deriv or predict_linear for a step. Each window counts as all its samples, with their mean, at its middle.
func (v *view) fit(x *scan, windows []chunk.Window, w *work, step int) float64 {
	seconds := func(t int64) float64 { return float64(t-v.end-w.offset) / 1000 }
	v.guessed = true

	var f trend
	for i := range windows {
		whole := &windows[i]
		mean := whole.Sum / float64(whole.Count)
		if whole.Least == whole.Most && !math.IsNaN(mean) {
			mean = whole.Least // The sum may be rounded.
		}

		seen := *whole
		if whole.FirstT <= v.begin || whole.LastT > v.end {
			// The middle of what the range has is elsewhere, so the mean moves along the line between the window's ends.
			seen, _ = v.cut(whole, 0, 0) // A window that is cut has several samples.
			mean += ((seen.First - whole.First) + (seen.Last - whole.Last)) / 2
			if len(windows) <= 2 { // Within so short a range, a mean that an outage has shifted would decide the slope.
				mean = (seen.First + seen.Last) / 2
			}
		}
		f.add((seconds(seen.FirstT)+seconds(seen.LastT))/2, mean, float64(seen.Count))
	}
	for i := int(w.lo[step]); i < int(w.hi[step]); i++ {
		f.add(seconds(w.at(i)), w.values[i], 1)
	}

	if f.weight < 2 {
		return partial.Absent
	}
	if f.points == 1 {
		f = trend{}
		f.add(seconds(windows[0].FirstT), windows[0].First, 1)
		f.add(seconds(windows[0].LastT), windows[0].Last, 1)
	}
	slope, at := f.line()
	return x.function.ofLine(slope, at, x.numbers)
}
