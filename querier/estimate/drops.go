package estimate

import (
	"math"

	"github.com/barograph-db/barograph/storage/chunk"
)

// Drops estimates the values before each counter reset in the windows of one chunk, where they were not kept: a chunk
// has them only if there is at most one reset in five minutes. It calls estimated, unless it is nil, with the index of
// each window that it has changed.
//
// The sum of the drops lies between bounds that the window's extremes give, but these are wide: the greatest value may
// be the peak of each cycle of a crash loop, or the final value of a counter that had run for months. The neighbours
// tell which. If one of them has no reset, the loop begins or ends here, and the counter is assumed to rise as it does
// there. Otherwise the window is inside the loop, and its sum gives the typical peak.
func Drops(windows []chunk.Window, width int64, estimated func(i int)) {
	for i := range windows {
		w := &windows[i]
		if w.HasDrops() {
			continue
		}
		resets := float64(w.Resets)
		// One drop is at least the first value, and at least the greatest unless the window ends with that.
		largest := w.First
		if w.Most > w.Last {
			largest = w.Most
		}
		total := totalDrop(w, neighbour(windows, i, -1, width), neighbour(windows, i, +1, width), largest)
		total = max(min(total, resets*w.Most), largest+(resets-1)*w.Least)
		w.Drops = make([]float64, w.Resets)
		w.Drops[0] = total
		if w.Resets > 1 {
			w.Drops[0] = largest
			for j := range w.Drops[1:] {
				w.Drops[j+1] = (total - largest) / (resets - 1)
			}
		}
		if estimated != nil {
			estimated(i)
		}
	}
}

// neighbour returns the nearest window with several samples in a direction, or nil if it is not adjacent.
func neighbour(windows []chunk.Window, i, direction int, width int64) *chunk.Window {
	w := &windows[i]
	for i += direction; 0 <= i && i < len(windows); i += direction {
		n := &windows[i]
		if max(n.FirstT-w.LastT, w.FirstT-n.LastT) > width {
			break
		}
		if n.Count > 1 {
			return n
		}
	}
	return nil
}

// totalDrop estimates the sum of a window's drops.
func totalDrop(w, before, after *chunk.Window, largest float64) float64 {
	for _, n := range [...]*chunk.Window{before, after} {
		if n != nil && n.Resets == 0 {
			return (n.Last-n.First)/float64(n.Count-1)*float64(w.Count-1) - (w.Last - w.First)
		}
	}
	calmer := before
	if before == nil || after != nil && after.Most < before.Most {
		calmer = after
	}
	most := max(w.Most-w.First, w.Last) // of the other runs
	peak := most
	if calmer != nil {
		most, peak = calmer.Most, typicalPeak(calmer)
	}
	resets := float64(w.Resets)
	if w.Most > 2*most { // The greatest value is that of a single long run.
		return largest + (resets-1)*peak
	}
	return resets * typicalPeak(w)
}

// typicalPeak returns the value at which a counter is reset in a window, if it rises steadily and all runs are alike. A
// sawtooth from first to last, with r resets at the peak p, has the mean (r·p² + last² − first²) / 2(r·p + last − first).
func typicalPeak(w *chunk.Window) float64 {
	first, last, mean := w.First-w.Least, w.Last-w.Least, w.Sum/float64(w.Count)-w.Least
	peak := w.Least + mean + math.Sqrt(max(mean*mean-(last-first)*(last+first-2*mean)/float64(w.Resets), 0))
	return min(peak, w.Most)
}
