package chunk

import (
	"cmp"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/value"
)

// Window is what a Windows chunk keeps of the samples of a series in one window of time. The windows of a width w in
// milliseconds are (k*w, (k+1)*w] for each integer k: like a range in PromQL, a window contains its end and not its start. Only
// midnight (UTC) is a window of its own, so that none has samples of two days.
//
// Windows of neighbours can be joined to the window of both without any loss.
type Window struct {
	// FirstT and LastT are the timestamps of the first and the last sample.
	FirstT, LastT int64
	// FirstST and LastST are their start timestamps, 0 if unknown. They are equal only if all samples had that one: where only
	// samples between them had another, FirstST is FirstT, which says nothing about the start.
	FirstST, LastST  int64
	First, Last      float64
	Least, Most, Sum float64
	// Count is the number of samples. It is 0 for a stale marker, which has timestamps only. A marker is kept if it ends its
	// window.
	Count int32
	// Changes is how many samples differ from the previous one, and Resets how many are less than it.
	Changes, Resets int32
	// Drops are the values before each reset, in order; nil if unknown, since gauges fall all the time.
	Drops []float64
}

// HasDrops reports whether the increase of a counter can be computed.
func (w *Window) HasDrops() bool { return len(w.Drops) == int(w.Resets) }

// WindowOf returns the window of samples with these values, at least one, without its timestamps. Its drops take the memory of
// the given slice, which must be empty.
func WindowOf(drops, vs []float64) Window {
	first := vs[0]
	w := Window{First: first, Last: first, Least: first, Most: first, Sum: first, Count: int32(len(vs)), Drops: drops}
	lost := 0.0
	for _, v := range vs[1:] {
		w.Sum, lost = Kahan(v, w.Sum, lost)
		if Changed(w.Last, v) {
			w.Changes++
		}
		if v < w.Last {
			w.Resets++
			w.Drops = append(w.Drops, w.Last)
		}
		if v < w.Least || math.IsNaN(w.Least) {
			w.Least = v
		}
		if v > w.Most || math.IsNaN(w.Most) {
			w.Most = v
		}
		w.Last = v
	}
	if !math.IsInf(w.Sum, 0) {
		w.Sum += lost
	}
	return w
}

// Changed reports whether a sample differs from the one before.
func Changed(before, v float64) bool { return v != before && !(math.IsNaN(v) && math.IsNaN(before)) }

// Kahan adds v to a sum with its rounding error, by the method of Kahan, Babuška and Neumaier. The conversions keep the
// compiler from fusing operations.
func Kahan(v, sum, comp float64) (float64, float64) {
	t := float64(sum + v)
	switch {
	case t > math.MaxFloat64 || t < -math.MaxFloat64:
		comp = 0
	case math.Abs(sum) >= math.Abs(v):
		comp += float64(float64(sum-t) + v)
	default:
		comp += float64(float64(v-t) + sum)
	}
	return t, comp
}

// maxWindows is the number of windows in a chunk. Each has up to three timestamps.
const maxWindows = 1024

const dayMillis = 24 * 60 * minuteMillis

// WindowEnd returns the last millisecond of the window that has t.
func WindowEnd(t, width int64) int64 {
	end := t - t%width
	if end < t {
		end += width
	}
	if end != t && end%dayMillis == 0 {
		end--
	}
	return end
}

// windowStart returns the millisecond before the window with this end.
func windowStart(end, width int64) int64 {
	switch {
	case end%dayMillis == 0:
		return end - 1
	case (end+1)%dayMillis == 0:
		return end + 1 - width
	}
	return end - width
}

// staleMark is the value of a stale marker.
var staleMark = math.Float64frombits(value.StaleNaN)

// isMark reports whether v is a stale marker.
func isMark(v float64) bool { return value.IsStaleNaN(v) }

// windowsIn appends the windows of all Windows chunks to dst.
func windowsIn(dst []Window, chunks []Chunk) (_ []Window, err error) {
	for _, c := range chunks {
		if c.Enc == Windows {
			if dst, err = AppendWindows(dst, c); err != nil {
				return dst, err
			}
		}
	}
	return dst, nil
}

// Settle returns chunks with the same content that do not overlap: samples that came for a folded day are joined with its
// windows, as the next fold of the day will do. Chunks must be sorted by MinT.
func Settle(chunks []Chunk) ([]Chunk, error) {
	if !slices.ContainsFunc(chunks, Chunk.Downsampled) {
		return chunks, nil
	}
	chunks = byFrom(chunks)
	var out []Chunk // nil: so far they are those of chunks.
	for from := 0; from < len(chunks); {
		n, width, folds := together(chunks[from:])
		group := chunks[from : from+n]
		if n > 1 && out == nil {
			out = append(make([]Chunk, 0, len(chunks)), chunks[:from]...)
		}
		if from += n; n > 1 {
			var err error
			if slices.ContainsFunc(group, func(c Chunk) bool { return c.Enc == Windows }) {
				if group, err = PackStarts(group); err != nil {
					return nil, err
				}
			}
			if group, err = Compact(nil, group); err == nil && folds {
				group, err = Downsample(make([]Chunk, 0, len(group)), group, width)
			}
			if err != nil {
				return nil, err
			}
		}
		if out != nil {
			out = append(out, group...)
		}
	}
	if out == nil {
		return chunks, nil
	}
	return out, nil
}

// together returns the length of the first group of chunks that overlap or share a window, the width of the windows in it, and whether
// it has chunks of a folded day. Of histograms, windows of a minute leave out nothing more.
func together(chunks []Chunk) (n int, width int64, folds bool) {
	width = minuteMillis
	for reach := chunks[0].MaxT; n < len(chunks); n++ {
		c := &chunks[n]
		end, joined := reach, folds || c.Downsampled()
		wider := max(width, c.Width())
		if c.Summed() { // A sum reaches back to the start of its window, and must keep that width.
			wider = max(width, c.Resolution())
		}
		if joined {
			end = WindowEnd(reach, wider)
		}
		if n > 0 && c.from() > end {
			break
		}
		width, folds, reach = wider, joined, max(reach, c.MaxT)
	}
	return n, width, folds
}

// windowsOfSamples returns the windows of a chunk of floats, none for other samples.
func windowsOfSamples(c Chunk, width int64) ([]Window, error) {
	if !c.plain() && !c.Unpacked() {
		return nil, nil
	}
	f := downsamplers.Get().(*downsampler)
	defer downsamplers.Put(f)
	f.in.reset()
	if err := f.in.add(c); err != nil {
		return nil, err
	}
	return windowsIn(nil, f.downsample(nil, width))
}

// joinWindows returns the windows of a width that have all that is in ws, which may be of smaller widths. Of windows that overlap
// the one with more samples counts: it has not lost any that came late. Others are neighbours. It returns the memory of ws.
func joinWindows(ws []Window, width int64) []Window {
	if byFirst := func(a, b Window) int { return cmp.Compare(a.FirstT, b.FirstT) }; !slices.IsSortedFunc(ws, byFirst) {
		slices.SortStableFunc(ws, byFirst)
	}
	joined := ws[:0] // Never more than were read.
	for from := 0; from < len(ws); {
		end := WindowEnd(ws[from].FirstT, width)
		var whole Window
		mark, own := int64(math.MinInt64), false // own: nobody else has its drops.
		for ; from < len(ws) && ws[from].FirstT <= end; from++ {
			switch w := &ws[from]; {
			case w.Count == 0:
				mark = max(mark, w.LastT)
			case whole.Count == 0 || w.FirstT <= whole.LastT && w.Count > whole.Count:
				whole, own = *w, false
			case w.FirstT > whole.LastT:
				whole.join(w, own)
				own = true
			}
		}
		if whole.Count > 0 {
			joined = append(joined, whole)
		}
		if mark > math.MinInt64 && (whole.Count == 0 || mark > whole.LastT) {
			joined = append(joined, markWindow(mark))
		}
	}
	return joined
}

// join adds the window of the samples that follow. own says that the drops may be appended to.
func (w *Window) join(next *Window, own bool) {
	known := w.HasDrops() && next.HasDrops()
	drops := w.Drops
	if !own {
		drops = slices.Clip(drops)
	}
	if w.Resets += next.Resets; next.First < w.Last {
		w.Resets++
		drops = append(drops, w.Last)
	}
	if w.Drops = nil; known {
		w.Drops = append(drops, next.Drops...)
	}
	if w.Changes += next.Changes; Changed(w.Last, next.First) {
		w.Changes++
	}
	w.Least, w.Most = least(w.Least, next.Least), most(w.Most, next.Most)
	w.Sum, w.Count = w.Sum+next.Sum, w.Count+next.Count
	if w.FirstST == next.LastST && (w.LastST != w.FirstST || next.FirstST != w.FirstST) {
		w.FirstST = w.FirstT
	}
	w.LastT, w.LastST, w.Last = next.LastT, next.LastST, next.Last
}

// withoutWindows returns the windows that no interval touches.
func withoutWindows(ws []Window, width int64, gone []Interval) []Window {
	return slices.DeleteFunc(ws, func(w Window) bool {
		end := WindowEnd(w.LastT, width)
		return slices.ContainsFunc(gone, func(g Interval) bool { return g.MinT <= end && g.MaxT > windowStart(end, width) })
	})
}

// least and most are the smaller and the larger one of the ends of a window, from which its extremes mostly don't differ.
func least(a, b float64) float64 {
	if a <= b || math.IsNaN(b) {
		return a
	}
	return b
}

func most(a, b float64) float64 {
	if a >= b || math.IsNaN(b) {
		return a
	}
	return b
}
