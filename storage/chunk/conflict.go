package chunk

import (
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/storage/series"
)

// LeftOut counts what is lost when one copy of a series ("theirs") is added to another ("ours").
type LeftOut struct {
	// Displaced counts their samples that are left out because of a window, unless we evidently have them. A window of theirs counts with its
	// first and its last sample.
	Displaced int64
	// Conflicts counts their samples that lose against another value with the same timestamp (series.Resolve).
	Conflicts int64
	// Replaced counts our windows that they outnumber and replace, although these have samples that they lack.
	Replaced int64
}

// conflicts reports whether a sample that loses against ours would give a reader another value. Rounding, start timestamps and the
// type of a histogram's counts do not matter, and a stale marker has no value.
func conflicts(theirs, ours series.Sample) bool {
	if theirs.Stale() {
		return false
	}
	a, b := floatHistogramOf(theirs), floatHistogramOf(ours)
	switch {
	case a == nil && b == nil:
		if isExactInteger(theirs.V) && isExactInteger(ours.V) { // No rounding has changed these.
			return theirs.V != ours.V
		}
		return !nearlyEqual(theirs.V, ours.V, math.Abs(ours.V))
	case a == nil || b == nil:
		return true
	}
	return !nearlyEqualHistograms(a, b)
}

// floatHistogramOf returns a copy of a sample's histogram, or nil for a float.
func floatHistogramOf(s series.Sample) *histogram.FloatHistogram {
	switch {
	case s.H != nil:
		return s.H.ToFloat(nil)
	case s.FH != nil:
		return s.FH.Copy()
	}
	return nil
}

// nearlyEqualHistograms compares two histograms, apart from rounding and empty buckets. It modifies both.
func nearlyEqualHistograms(a, b *histogram.FloatHistogram) bool {
	closeTo := func(x, y float64) bool { return nearlyEqual(x, y, math.Abs(y)) }
	a.Compact(0)
	b.Compact(0)
	return a.Schema == b.Schema && !Changed(a.ZeroThreshold, b.ZeroThreshold) && slices.Equal(a.CustomValues, b.CustomValues) &&
		closeTo(a.Count, b.Count) && closeTo(a.ZeroCount, b.ZeroCount) && closeTo(a.Sum, b.Sum) &&
		slices.Equal(a.PositiveSpans, b.PositiveSpans) && slices.EqualFunc(a.PositiveBuckets, b.PositiveBuckets, closeTo) &&
		slices.Equal(a.NegativeSpans, b.NegativeSpans) && slices.EqualFunc(a.NegativeBuckets, b.NegativeBuckets, closeTo)
}

// isExactInteger reports whether a value is a whole number in the range in which a float has every one.
func isExactInteger(v float64) bool { return v == math.Trunc(v) && math.Abs(v) < 1<<53 }
