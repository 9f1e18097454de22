package eval

import (
	"math"
	"slices"
	"sync"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
)

// work has the samples of one series, and the window of each step in them. Each worker has one, and reuses it for all
// its series. Steps are numbered from the start of the series' span.
type work struct {
	columns
	lo, hi    []int32 // the window of step i has the samples from lo[i] up to hi[i]
	ends      []int64 // the end of each step's window
	allEnds   []int64 // the same for the whole grid
	step      int64
	window    int64
	offset    int64 // how long before its step a window ends
	seconds   float64
	even      stepRange
	seen      int64 // samples of all windows together
	fresh     int64 // those that no earlier window has
	widest    int32 // samples of the widest window
	marks     []int32
	picks     chunk.Picks
	totals    []total
	sorted    []float64
	abscissas []float64
	sums      []float64
	// These are for extended ranges: see extended.go.
	behind, ahead    int64
	innerLo, innerHi []int32
	lefts            []float64

	// Each function whose time grows with both the steps and the length of their windows asks it before each step.
	partial.Pace
}

// works are reused by later queries: a day of a single series takes 100 KB, and clearing that takes as long as a tenth of the
// evaluation.
var works = sync.Pool{New: func() any { return new(work) }}

// keepValues is the most samples, and steps, for which memory is kept for later queries.
const keepValues = 64 << 10

// stepRange is a range of steps with equal windows: from one step to the next, both borders move by stride samples, and
// keep their distance to the samples next to them.
type stepRange struct{ from, to, stride int }

// newWork returns the work for a function. The caller must release it.
func newWork(f *windowFunction, g Grid, lookback int64, interrupted func() error) *work {
	w, steps := works.Get().(*work), g.Steps
	w.even, w.Pace = stepRange{}, partial.Pace{Interrupted: interrupted}
	w.step, w.window, w.offset, w.seconds = g.Step, f.reach(lookback), f.windowOffset(g, lookback), f.seconds
	w.behind, w.ahead = f.margins(lookback)
	w.lo, w.hi, w.allEnds = resized(w.lo, steps), resized(w.hi, steps), resized(w.allEnds, steps)
	for i := range w.allEnds {
		w.allEnds[i] = g.time(i) - w.offset
	}
	return w
}

// setSpan selects the steps of the next series.
func (w *work) setSpan(s partial.Span) {
	w.lo, w.hi, w.ends = w.lo[:s.Len()], w.hi[:s.Len()], w.allEnds[s.From:s.To]
}

// resized returns a slice of length n, with undefined elements, in the memory of s if that is large enough.
func resized[T any](s []T, n int) []T {
	if n > cap(s) {
		return make([]T, n)
	}
	return s[:n]
}

// release keeps the memory for later queries, but nothing of this one's series.
func (w *work) release() {
	if cap(w.values) > keepValues || cap(w.times) > keepValues || cap(w.allEnds) > keepValues {
		return
	}
	clear(w.spans[:cap(w.spans)])
	w.columns = columns{times: w.times[:0], values: w.values[:0], spans: w.spans[:0]}
	w.Pace = partial.Pace{}
	works.Put(w)
}

// place finds the window of each step: the samples within (end - window, end].
func (w *work) place() {
	w.even = stepRange{}
	if !w.placeEvenly() {
		w.spell()
		w.placeEach()
	}
}

// measureAll counts the samples of all windows, once they are placed.
func (w *work) measureAll() {
	w.seen, w.fresh, w.widest = 0, 0, 0
	even := w.even
	if even.to <= even.from {
		w.measure(0, len(w.ends))
		return
	}
	w.measure(0, even.from+1)
	inside := int64(even.to - even.from - 1) // all as wide as the one before
	width := int(w.hi[even.from] - w.lo[even.from])
	w.seen += inside * int64(width)
	w.fresh += inside * int64(min(width, even.stride))
	w.measure(even.to, len(w.ends))
}

// measure counts the samples of the windows.
func (w *work) measure(from, to int) {
	before := int32(0)
	if from > 0 {
		before = w.hi[from-1]
	}
	seen, fresh, widest := w.seen, w.fresh, w.widest
	los := w.lo[from:to]
	for i, hi := range w.hi[from:to] {
		lo := los[i]
		seen += int64(hi - lo)
		fresh += int64(hi - max(lo, before))
		widest = max(widest, hi-lo)
		before = hi
	}
	w.seen, w.fresh, w.widest = seen, fresh, widest
}

func (w *work) placeEach() {
	w.placeBorders(w.hi, 0)

	// If the window is a multiple of the step, as Grafana's mostly are, it begins where an earlier one ends.
	own := len(w.lo)
	if w.window%w.step == 0 {
		own = int(min(w.window/w.step, int64(own)))
	}
	w.placeBorders(w.lo[:own], w.window)
	copy(w.lo[own:], w.hi)
}

// placeBorders counts, for the first steps, the samples up to some time before the end of the window.
func (w *work) placeBorders(counts []int32, before int64) {
	if len(counts) == 0 {
		return
	}
	n, _ := slices.BinarySearch(w.times, w.ends[0]-before)
	times, stride := w.times, 0
	for i, end := range w.ends[:len(counts)] {
		next := upTo(times, n, stride, end-before)
		n, stride = next, next-n
		counts[i] = int32(n)
	}
}

// upTo returns how many times there are up to t. At least first of them are. It tries first + stride before it
// searches.
func upTo(times []int64, first, stride int, t int64) int {
	if n := first + stride; n > 0 && n < len(times) && times[n-1] <= t && t < times[n] {
		return n
	}

	// The steps of a long graph are thousands of samples apart.
	const far = 32
	if first+far < len(times) && times[first+far] <= t {
		n, _ := slices.BinarySearch(times[first:], t+1)
		return first + n
	}
	for first < len(times) && times[first] <= t {
		first++
	}
	return first
}

// placeEvenly does the same if samples have a constant interval that divides the step: then the borders move by a
// constant number. Otherwise it returns false.
func (w *work) placeEvenly() bool {
	n, steps := len(w.values), len(w.ends)
	if n < 2 || steps < 4 && w.rhythm.distance == 0 {
		return false
	}
	distance := w.rhythm.distance
	if distance == 0 {
		distance = evenDistance(w.times)
	}
	step := w.step
	if steps == 1 {
		step = distance // The borders don't move, so any step will do.
	}
	if distance == 0 || step%distance != 0 || step/distance > math.MaxInt32 {
		return false
	}
	stride := step / distance
	// The number of samples up to the borders of the first window, if the series were endless.
	first := w.at(0)
	w.spread(floorDiv(w.ends[0]-w.window-first, distance)+1, floorDiv(w.ends[0]-first, distance)+1, stride)
	return true
}

// evenDistance returns the interval between the times, 0 if it is not constant.
func evenDistance(times []int64) int64 {
	distance, t := times[1]-times[0], times[0]
	if times[len(times)-1]-t != distance*int64(len(times)-1) {
		return 0
	}
	odd := int64(0)
	for _, next := range times[1:] {
		odd |= next - t - distance
		t = next
	}
	if odd != 0 {
		return 0
	}
	return distance
}

// spread places all windows from the borders of the first one. Those of the even stretch lie within the samples. The
// windows before and after it reach beyond the first or the last sample.
func (w *work) spread(lo, hi, stride int64) {
	n, steps := int64(len(w.values)), int64(len(w.ends))
	from := min(max(0, (-lo+stride-1)/stride), steps)
	to := min(max(from, floorDiv(n-hi, stride)+1), steps)
	w.even = stepRange{from: int(from), to: int(to), stride: int(stride)}
	clamp := func(from, to int64) {
		for i := from; i < to; i++ {
			w.lo[i] = int32(min(max(lo+i*stride, 0), n))
			w.hi[i] = int32(min(max(hi+i*stride, 0), n))
		}
	}
	clamp(0, from)
	los, his := w.lo[from:to], w.hi[from:to]
	first, width := int32(lo+from*stride), int32(hi-lo)
	for i := range los {
		los[i], his[i] = first, first+width
		first += int32(stride)
	}
	clamp(to, steps)
}

func floorDiv(a, b int64) int64 {
	q := a / b
	if a%b < 0 {
		q--
	}
	return q
}
