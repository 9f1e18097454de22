package chunk

import (
	"cmp"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/series"
)

// Summed reports whether c is a Thinned chunk of deltas. Each of its histograms is the sum of those after its start timestamp,
// up to its own timestamp, which all lay in one window.
func (c Chunk) Summed() bool { return c.Enc == Thinned && len(c.Data) > 0 && c.Data[0]&packedSums != 0 }

// from returns the time of the first sample that a chunk may stand for.
func (c Chunk) from() int64 {
	if c.Summed() {
		return Interval{c.MinT, c.MinT}.Widen(c.Resolution()).MinT
	}
	return c.MinT
}

// byFrom returns chunks that are sorted by MinT in the order that together needs, which differs only for Summed ones.
func byFrom(chunks []Chunk) []Chunk {
	if !slices.ContainsFunc(chunks, Chunk.Summed) {
		return chunks
	}
	return slices.SortedStableFunc(slices.Values(chunks), func(a, b Chunk) int { return cmp.Compare(a.from(), b.from()) })
}

// SumHistograms replaces the native histograms of a series of deltas by their sums in windows of a width, or in wider ones that
// they have already. Chunks must be sorted by MinT. Without histograms it returns chunks itself.
func SumHistograms(chunks []Chunk, width int64) ([]Chunk, error) {
	isHistogram := func(c Chunk) bool { return !c.Enc.Float() }
	if !slices.ContainsFunc(chunks, isHistogram) {
		return chunks, nil
	}
	histograms := slices.DeleteFunc(slices.Clone(chunks), func(c Chunk) bool { return !isHistogram(c) })
	histograms, err := Separate(histograms)
	if err != nil {
		return nil, err
	}
	out := slices.DeleteFunc(slices.Clone(chunks), isHistogram)
	for len(histograms) > 0 {
		n, own := sameWidth(histograms, width)
		if out, err = appendSums(out, histograms[:n], own); err != nil {
			return nil, err
		}
		histograms = histograms[n:]
	}
	Sort(out)
	return out, nil
}

// partialSum is the sum of the histograms from one time to another, both inclusive.
type partialSum struct {
	Interval
	h *histogram.FloatHistogram
}

// readSums returns the histograms of chunks without stale markers. Those that begin earlier come first, and then those with
// more in them.
func readSums(chunks []Chunk) (all []partialSum, err error) {
	var it Iterator
	for i, c := range chunks {
		for it.Reset(chunks[i : i+1]); it.Next() != chunkenc.ValNone; {
			t, h := it.AtFloatHistogram(nil)
			one := partialSum{Interval{t, t}, h}
			if c.Summed() {
				one.MinT = min(it.AtST()+1, t)
			}
			if !isMark(h.Sum) {
				all = append(all, one)
			}
		}
		if it.Err() != nil {
			return nil, it.Err()
		}
	}
	slices.SortStableFunc(all, func(a, b partialSum) int {
		return cmp.Or(cmp.Compare(a.MinT, b.MinT), cmp.Compare(b.MaxT, a.MaxT), cmp.Compare(b.h.Count, a.h.Count))
	})
	return all, nil
}

// appendSums appends a Summed chunk with the sum of each window. What lies inside an earlier sum is taken to be part of it, so
// that copies never count twice. Histograms that can't be added to each other have a sum each.
func appendSums(dst, chunks []Chunk, width int64) ([]Chunk, error) {
	all, err := readSums(chunks)
	if err != nil {
		return dst, err
	}
	sums, end := all[:0], int64(math.MinInt64)
	for _, one := range all {
		series.Sample{FH: one.h}.Compact() // Its spans are no longer shared with other histograms then.
		if n := len(sums); n > 0 && one.MinT <= end {
			last := &sums[n-1]
			if one.MinT <= last.MaxT {
				continue
			}
			if addable(last.h, one.h) {
				if last.h, _, _, err = last.h.Add(one.h); err != nil {
					return dst, corruptf("add histograms: %v", err)
				}
				last.MaxT = one.MaxT
				continue
			}
		}
		sums, end = append(sums, one), WindowEnd(one.MaxT, width)
	}
	var b Builder
	for _, sum := range sums {
		sum.h.CounterResetHint = histogram.GaugeType
		s := series.Sample{T: sum.MaxT, ST: sum.MinT - 1, FH: sum.h}
		s.Compact()
		if err := b.Append(s); err != nil {
			return dst, err
		}
	}
	like := Chunk{Enc: Thinned, Data: []byte{packedSums}, WindowMinutes: uint16(width / minuteMillis)}
	return appendLike(dst, b.Close(nil), like)
}

// addable reports whether two histograms have a sum that loses no bounds, and that a chunk can hold.
func addable(a, b *histogram.FloatHistogram) bool {
	if a.UsesCustomBuckets() || b.UsesCustomBuckets() {
		return a.Schema == b.Schema && histogram.CustomBucketBoundsMatch(a.CustomValues, b.CustomValues)
	}
	return len(a.PositiveBuckets)+len(a.NegativeBuckets)+len(b.PositiveBuckets)+len(b.NegativeBuckets) <= MaxBuckets
}

// appendMissingSums appends the wanted histograms and sums of theirs that no sum of ours contains.
func (m *Comparison) appendMissingSums(dst, theirs, ours []Chunk, wanted func(t int64) bool) ([]Chunk, error) {
	own, err := readSums(slices.DeleteFunc(slices.Clone(ours), func(c Chunk) bool { return c.Enc.Float() }))
	if err != nil {
		return dst, err
	}
	for i := 1; i < len(own); i++ { // Each then says how far all up to it reach.
		if own[i].MaxT <= own[i-1].MaxT {
			own[i] = own[i-1]
		}
	}
	contained := map[Interval]containedDeltas{}
	var it Iterator
	for i, c := range theirs {
		var b Builder
		for it.Reset(theirs[i : i+1]); it.Next() != chunkenc.ValNone; {
			s, from := it.Sample(), it.AtT()
			if c.Summed() {
				from = s.ST + 1
			}
			next, _ := slices.BinarySearchFunc(own, from+1, func(p partialSum, t int64) int { return cmp.Compare(p.MinT, t) })
			isContained := next > 0 && own[next-1].MaxT >= s.T
			if isContained && own[next-1].MinT < own[next-1].MaxT && !s.Stale() {
				sum := own[next-1]
				earlier := contained[sum.Interval]
				contained[sum.Interval] = containedDeltas{samples: earlier.samples + 1, theirs: earlier.theirs + floatsOf(s).Count, ours: sum.h.Count}
			}
			if !wanted(s.T) || s.Stale() || isContained {
				continue
			}
			if err := b.Append(s); err != nil {
				return dst, err
			}
		}
		if it.Err() != nil {
			return dst, it.Err()
		}
		if dst, err = appendLike(dst, b.Close(nil), c); err != nil {
			return dst, err
		}
	}
	m.Displaced += displacedDeltas(contained)
	return dst, nil
}
