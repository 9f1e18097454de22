package chunk

import (
	"math"
	"slices"
)

// roundingTolerance is the relative difference up to which two values count as the same. Sums depend on the order of their terms,
// and VictoriaMetrics rounds samples to 12 digits.
const roundingTolerance = 1e-10

// aggregates are the values that a window keeps of its samples.
type aggregates struct{ first, last, least, most, sum float64 }

func heldSample(t int64, v float64) held {
	return held{first: t, last: t, count: 1, latest: t, values: aggregates{first: v, last: v, least: v, most: v, sum: v}}
}

func heldWindow(w *Window, width int64) held {
	values := aggregates{first: w.First, last: w.Last, least: w.Least, most: w.Most, sum: w.Sum}
	return held{width: width, first: w.FirstT, last: w.LastT, count: int64(w.Count), latest: w.LastT, values: values}
}

// addValues is the part of add for two sets of samples that are not empty. It must come before their times are joined.
func (h *held) addValues(o held) {
	v := &h.values
	if o.first < h.first {
		v.first = o.values.first
	}
	if o.last > h.last {
		v.last = o.values.last
	}
	if o.values.least < v.least || math.IsNaN(v.least) {
		v.least = o.values.least
	}
	if o.values.most > v.most || math.IsNaN(v.most) {
		v.most = o.values.most
	}
	v.sum += o.values.sum
}

// displaces returns the positions whose samples are left out although we do not have them. needed is the result of needs.
func (h *held) displaces(theirs [3]held, needed [3]bool) [3]bool {
	return [3]bool{inside: !needed[inside] && !h.includes(theirs[inside]), after: !needed[after]}
}

// isLostTo reports whether their samples replace the window, although they evidently lack some of its own. needed is the result of needs.
func (h *held) isLostTo(theirs [3]held, needed [3]bool) bool {
	if h.count == 0 || !needed[inside] {
		return false
	}
	all := theirs[before]
	all.add(theirs[inside])
	all.add(theirs[after])
	return !all.mayInclude(*h)
}

// includes reports whether other samples are evidently among those of the window: they add up to it, or they are its beginning or
// its end. In doubt they are not.
func (h *held) includes(o held) bool {
	ours, theirs := h.values, o.values
	sameFirst := o.first == h.first && nearlyEqual(theirs.first, ours.first, math.Abs(ours.first))
	sameLast := o.last == h.last && nearlyEqual(theirs.last, ours.last, math.Abs(ours.last))
	magnitude := max(math.Abs(ours.least), math.Abs(ours.most))

	switch {
	case o.count == 0:
		return true
	case o.count == h.count:
		sameExtremes := nearlyEqual(theirs.least, ours.least, magnitude) && nearlyEqual(theirs.most, ours.most, magnitude)
		return sameFirst && sameLast && sameExtremes && nearlyEqual(theirs.sum, ours.sum, magnitude*float64(h.count))
	case o.count == 1:
		return sameFirst || sameLast
	case o.count == 2 && sameFirst && sameLast:
		return true
	}

	// A copy may end in the middle of a window. If the window has no hole at the interval of their samples, they cannot fill one.
	interval := float64(o.last-o.first) / float64(o.count-1)
	hasNoHole := math.Round(float64(h.last-h.first)/interval)+1 == float64(h.count)
	return (sameFirst || sameLast) && hasNoHole && !h.isExceededBy(o)
}

// nearlyEqual compares two values that have been computed from numbers of some magnitude.
func nearlyEqual(a, b, magnitude float64) bool {
	return !Changed(a, b) || !math.IsInf(magnitude, 0) && math.Abs(a-b) <= roundingTolerance*magnitude
}

// containedDeltas has their histograms of deltas that lie within one of our sums.
type containedDeltas struct {
	samples int64
	// theirs and ours are the numbers of observations.
	theirs, ours float64
}

// displacedDeltas returns the number of histograms that do not add up to the sums that contain them.
func displacedDeltas(bySum map[Interval]containedDeltas) (n int64) {
	for _, c := range bySum {
		if !nearlyEqual(c.theirs, c.ours, c.ours) {
			n += c.samples
		}
	}
	return n
}

// givenUpDeltas returns how many histograms of deltas SumHistograms leaves out because they overlap a sum, unless they look like a
// repeat.
func givenUpDeltas(chunks []Chunk) (int64, error) {
	if !anyOverlapsSum(chunks) {
		return 0, nil
	}
	histograms, err := Compact(nil, slices.DeleteFunc(slices.Clone(chunks), func(c Chunk) bool { return c.Enc.Float() }))
	if err != nil {
		return 0, err
	}
	all, err := readSums(histograms)
	if err != nil || len(all) == 0 {
		return 0, err
	}

	var displaced int64
	contained, kept := map[Interval]containedDeltas{}, all[0]
	for _, one := range all[1:] {
		switch {
		case one.MinT > kept.MaxT:
			kept = one
		case one.MaxT > kept.MaxT:
			displaced++
		case one.MinT < one.MaxT && one.h.Count <= kept.h.Count:
			// A repair or an import has replaced a sum with a more complete one.
		case kept.MinT < kept.MaxT:
			earlier := contained[kept.Interval]
			contained[kept.Interval] = containedDeltas{samples: earlier.samples + 1, theirs: earlier.theirs + one.h.Count, ours: kept.h.Count}
		}
	}
	return displaced + displacedDeltas(contained), nil
}

// anyOverlapsSum reports whether some chunks are Summed, and the times that two chunks stand for overlap.
func anyOverlapsSum(chunks []Chunk) bool {
	if !slices.ContainsFunc(chunks, Chunk.Summed) {
		return false
	}
	chunks = byFrom(chunks)
	for i := 1; i < len(chunks); i++ {
		if chunks[i].from() <= chunks[i-1].MaxT {
			return true
		}
	}
	return false
}

func isWindows(c Chunk) bool { return c.Enc == Windows }

// ReplacedBy is Comparison.Replaced for the case that ours may already have their samples beside the windows, which then look
// replaced already. Both lists are sorted by MinT.
func ReplacedBy(theirs, ours []Chunk) (int64, error) {
	if !slices.ContainsFunc(ours, isWindows) || !AnyOverlap(ours) {
		return 0, nil
	}
	m := Comparison{Mint: math.MinInt64, Maxt: math.MaxInt64}
	_, err := m.Missing(theirs, slices.DeleteFunc(slices.Clone(ours), func(c Chunk) bool { return !isWindows(c) }))
	return m.Replaced, err
}

// DisplacedAmong is Comparison.Displaced for the chunks of one copy, whose windows may overlap its other samples. They must be sorted
// by MinT.
func DisplacedAmong(chunks []Chunk) (int64, error) {
	if !slices.ContainsFunc(chunks, isWindows) || !AnyOverlap(chunks) {
		return 0, nil
	}
	samples := slices.DeleteFunc(slices.Clone(chunks), isWindows)
	windows := slices.DeleteFunc(slices.Clone(chunks), func(c Chunk) bool { return !isWindows(c) })

	m := Comparison{Mint: math.MinInt64, Maxt: math.MaxInt64, MaxWidth: math.MaxInt64}
	if _, err := m.Missing(samples, windows); err != nil {
		return 0, err
	}

	// Comparing only neighbours bounds the work. Either may displace the other, or both if their counts are equal.
	displaced := m.Displaced
	for i := 1; i < len(windows); i++ {
		var most int64
		for _, pair := range [][2]int{{i, i - 1}, {i - 1, i}} {
			m.Displaced = 0
			if _, err := m.Missing([]Chunk{windows[pair[0]]}, []Chunk{windows[pair[1]]}); err != nil {
				return 0, err
			}
			most = max(most, m.Displaced)
		}
		displaced += most
	}
	return displaced, nil
}

// GivenUp returns how many floats and histograms of deltas of in, which is sorted by MinT, are missing from its downsampled form out.
// It leaves out those that look like a repeat of the window that was kept. Other histograms displace nothing: they are thinned as if
// they had all arrived together.
func GivenUp(in, out []Chunk, width int64) (int64, error) {
	floats, err := givenUpFloats(in, out, width)
	if err != nil {
		return 0, err
	}
	deltas, err := givenUpDeltas(in)
	return floats + deltas, err
}

func givenUpFloats(in, out []Chunk, width int64) (int64, error) {
	if !slices.ContainsFunc(in, isWindows) || !AnyOverlap(in) {
		return 0, nil
	}
	kept, err := heldWindows(out, width)
	if err != nil {
		return 0, err
	}
	samples, err := heldWindows(slices.DeleteFunc(slices.Clone(in), isWindows), width)
	if err != nil {
		return 0, err
	}
	windows, err := windowsIn(nil, in)
	if err != nil {
		return 0, err
	}

	arrived := map[Interval]int64{}
	doubted := map[Interval]int64{} // the number of samples that each has kept
	compare := func(piece held, isRepeat func(*held, held) bool) {
		window, h := heldAt(kept, piece.latest, width)
		arrived[window] += piece.count
		if !isRepeat(&h, piece) {
			doubted[window] = h.count
		}
	}
	for _, piece := range samples {
		compare(piece, (*held).includes)
	}
	for i := range windows {
		compare(heldWindow(&windows[i], width), (*held).mayInclude)
	}

	var givenUp int64
	for window, count := range doubted {
		givenUp += max(arrived[window]-count, 0)
	}
	return givenUp, nil
}

// mayInclude is like includes, but in doubt the other samples are among those of the window. That suits a window with holes, which
// a repair or an import has replaced.
func (h *held) mayInclude(o held) bool {
	if o.count == 0 || o.count == h.count {
		return h.includes(o)
	}
	return o.first >= h.first && o.last <= h.last && !h.isExceededBy(o)
}

// isExceededBy reports whether other samples have a value beyond the extremes of the window.
func (h *held) isExceededBy(o held) bool {
	margin := roundingTolerance * max(math.Abs(h.values.least), math.Abs(h.values.most))
	return o.values.least < h.values.least-margin || o.values.most > h.values.most+margin
}
