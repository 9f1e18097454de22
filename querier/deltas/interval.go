package deltas

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/storage/chunk"
)

const (
	// enoughIntervals is the length from which any range is suitable: one point more or less changes its sum by at most a tenth.
	enoughIntervals = 10
	// tolerancePercent is how much a duration may differ from a multiple of an interval, and still count as one.
	tolerancePercent = 2
	// maxLengths is the number of consecutive points from which an interval is measured.
	maxLengths = 16
	// maxInterval is the longest interval in milliseconds that is believed. Longer ones come from wrong start timestamps.
	maxInterval = 24 * 3_600_000
)

// RangeCheck finds out whether the range of rate or increase suits the intervals of series of deltas. A range counts whole
// points, so one of 75 seconds has 60 or 120 seconds of a series with a point a minute. Times are in milliseconds.
//
// It must not be used concurrently.
type RangeCheck struct {
	// Range is the length of the selector's range.
	Range int64
	// Mint and Maxt are the times of the first and the last point that any step may see.
	Mint, Maxt int64

	unsuitable int64 // the longest interval that the range does not suit, or 0
	measured   int64 // the interval that was measured last, or 0
	raw        []chunk.Chunk
	points     chunk.Iterator
	lengths    []int64
}

// Add checks a series, and reports whether that has changed Info. It looks at the oldest and the newest raw points, since a
// sender may have changed its interval. Downsampled chunks say nothing about it.
func (c *RangeCheck) Add(chunks []chunk.Chunk) (changed bool) {
	c.raw = c.raw[:0]
	for i := range chunks {
		if one := &chunks[i]; !one.Downsampled() && one.MinT <= c.Maxt && one.MaxT >= c.Mint {
			c.raw = append(c.raw, *one)
		}
	}
	if len(c.raw) == 0 {
		return false
	}

	before := c.unsuitable
	c.checkChunk(0)
	if len(c.raw) > 1 {
		c.checkChunk(len(c.raw) - 1)
	}
	return c.unsuitable != before
}

// checkChunk measures the interval of the series in one of its raw chunks, unless that would tell nothing new.
func (c *RangeCheck) checkChunk(i int) {
	// A chunk with few points is measured together with its neighbour.
	first, last := i, i
	if c.raw[i].Samples < maxLengths {
		first, last = max(i-1, 0), min(i+1, len(c.raw)-1)
	}
	chunks := c.raw[first : last+1]

	// The mean distance of the points is known without decoding them. It is longer than the interval if the sender was idle, but
	// never much shorter. Most series have the same interval as the one before.
	samples, maxt := 0, chunks[0].MaxT
	for _, one := range chunks {
		samples += one.Samples
		maxt = max(maxt, one.MaxT)
	}
	if samples > 1 {
		distance := (maxt - chunks[0].MinT) / int64(samples-1)
		if distance <= c.Range/enoughIntervals || rounded(distance) == c.measured {
			return
		}
	}

	lengths, seen := c.readLengths(chunks)
	if seen == 0 {
		return
	}

	// The interval may have changed within these chunks, so it is measured at both ends of what the query sees.
	oldestEnd := len(lengths) - max(seen-maxLengths, 0)
	c.checkLengths(lengths[:oldestEnd])
	if oldestEnd < len(lengths) {
		c.checkLengths(lengths)
	}
}

// checkLengths measures an interval from the last maxLengths of these, and compares it with the range.
func (c *RangeCheck) checkLengths(lengths []int64) {
	var sorted [maxLengths]int64
	n := copy(sorted[:], lengths[max(len(lengths)-maxLengths, 0):])
	interval := intervalOf(sorted[:n])
	if interval == 0 || interval > maxInterval {
		return
	}

	c.measured = interval
	if c.Range/enoughIntervals < interval && !isMultiple(c.Range, interval) {
		c.unsuitable = max(c.unsuitable, interval)
	}
}

// readLengths returns how much time each point up to Maxt covers, and how many of the last of them the query sees. Corrupt
// chunks are reported when they are evaluated.
func (c *RangeCheck) readLengths(chunks []chunk.Chunk) (lengths []int64, seen int) {
	c.lengths = c.lengths[:0]
	var previousT, previousST int64
	c.points.Reset(chunks)
	for n := 0; c.points.Next() != chunkenc.ValNone && c.points.AtT() <= c.Maxt; n++ {
		// A point begins at the previous one if it has no start timestamp of its own.
		t, st := c.points.AtT(), c.points.AtST()
		switch {
		case st != 0 && st < t && st != previousST:
			c.lengths = append(c.lengths, t-st)
		case n > 0:
			c.lengths = append(c.lengths, t-previousT)
		}

		previousT, previousST = t, st
		if t >= c.Mint {
			seen++
		}
	}
	return c.lengths, seen
}

// intervalOf returns the interval of points with these lengths, or 0 if they are irregular. It sorts the lengths.
//
// The first and the last point of a process are shorter than the others, and a point after an idle time may cover several
// intervals. So the interval is the shortest length that occurs twice, and of which most lengths are multiples.
func intervalOf(lengths []int64) int64 {
	// A single point may be such a short one. Configured intervals differ from those by being round.
	if len(lengths) == 1 {
		const round, jitter = 5000, 50
		if interval := nearestMultiple(lengths[0], round); abs(lengths[0]-interval) <= jitter {
			return interval
		}
		return 0
	}

	slices.Sort(lengths)
	for i := 0; i+1 < len(lengths); i++ {
		equal := 1
		for i+equal < len(lengths) && isNear(lengths[i+equal], lengths[i], tolerancePercent) {
			equal++
		}
		if equal < 2 {
			continue
		}

		interval, multiples := rounded(lengths[i+equal/2]), 0
		for _, length := range lengths {
			if isMultiple(length, interval) {
				multiples++
			}
		}
		if 3*multiples >= 2*len(lengths) {
			return interval
		}
	}
	return 0
}

// rounded removes the jitter from a measured interval: it returns the roundest duration within a percent of it.
func rounded(interval int64) int64 {
	for _, unit := range [...]int64{60_000, 1000, 100, 10} {
		if round := nearestMultiple(interval, unit); isNear(interval, round, 1) {
			return round
		}
	}
	return interval
}

// isMultiple reports whether a duration is nearly a multiple of an interval.
func isMultiple(duration, interval int64) bool {
	return interval > 0 && isNear(duration, nearestMultiple(duration, interval), tolerancePercent)
}

func isNear(duration, other, percent int64) bool {
	return abs(duration-other) <= duration*percent/100
}

func nearestMultiple(duration, unit int64) int64 { return (duration + unit/2) / unit * unit }

func abs(n int64) int64 { return max(n, -n) }

// Info returns the annotation for the series that were added, or nil if the range suits them all.
func (c *RangeCheck) Info() error {
	if c.unsuitable == 0 {
		return nil
	}
	return rangeInfo(c.Range, c.unsuitable)
}

func rangeInfo(length, interval int64) error {
	text := func(ms int64) model.Duration { return model.Duration(time.Duration(ms) * time.Millisecond) }
	nextMultiple := (length/interval + 1) * interval
	return fmt.Errorf("%w: the range %s is not a multiple of the deltas' interval of %s, so rate and increase are too high or too low. "+
		"Use a multiple such as %s, or a range of at least %s. In a dashboard, set the minimum step to %[3]s",
		annotations.PromQLInfo, text(length), text(interval), text(nextMultiple), text(enoughIntervals*interval))
}

// rangeInfoPattern finds the range and the interval in the text of rangeInfo. Annotations cross nodes and regions as text.
var rangeInfoPattern = regexp.MustCompile(`^PromQL info: the range (\w+) is not a multiple of the deltas' interval of (\w+),`)

// parseRangeInfo returns the arguments of rangeInfo, or false if the text is that of another annotation.
func parseRangeInfo(text string) (length, interval int64, ok bool) {
	match := rangeInfoPattern.FindStringSubmatch(text)
	if match == nil {
		return 0, 0, false
	}
	lengthDuration, lengthErr := model.ParseDuration(match[1])
	intervalDuration, intervalErr := model.ParseDuration(match[2])
	length, interval = time.Duration(lengthDuration).Milliseconds(), time.Duration(intervalDuration).Milliseconds()
	return length, interval, lengthErr == nil && intervalErr == nil && interval > 0
}

// IsRangeInfo reports whether the text of an annotation is the info of a RangeCheck.
func IsRangeInfo(text string) bool { return rangeInfoPattern.MatchString(text) }

// MergeRangeInfos returns the annotations of a query with only one info of a RangeCheck, of which each selector, worker and
// node may have added its own. It keeps the one with the longest interval, and of these the one with the shortest range.
// The argument is not changed.
func MergeRangeInfos(all annotations.Annotations) annotations.Annotations {
	var (
		merged                         annotations.Annotations
		shortestRange, longestInterval int64
	)
	for text := range all {
		length, interval, ok := parseRangeInfo(text)
		if !ok {
			continue
		}
		if merged == nil {
			merged = maps.Clone(all)
		}
		delete(merged, text)
		if interval > longestInterval || interval == longestInterval && length < shortestRange {
			shortestRange, longestInterval = length, interval
		}
	}

	if merged == nil {
		return all
	}
	return merged.Add(rangeInfo(shortestRange, longestInterval))
}
