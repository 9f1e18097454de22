package estimate

import (
	"cmp"
	"slices"

	"github.com/barograph-db/barograph/storage/chunk"
)

// Need is which of the samples in its range a step needs.
type Need uint8

// The needs of selectors and functions. From Presence on, each includes those before it.
const (
	// Latest is the need of an instant selector: the last sample within the lookback.
	Latest Need = iota
	// Presence needs to know whether the range has a sample.
	Presence
	// Ends needs the first and the last sample, the resets between them, and roughly their number. Of floats it is
	// the same as Counter.
	Ends
	// Counter needs all samples, with the increase of each window.
	Counter
	// Gauge needs all samples, with the sum and the extremes of each window.
	Gauge
)

// Use is how a selector reads a series. Times are in milliseconds.
type Use struct {
	Need Need
	// The ranges end at Start, Start+Step, and so on up to End. Step must be positive.
	Start, Step, End int64
	// Range is the length of each range, or the lookback. A range includes its end, but not its start.
	Range int64
}

// stepFrom returns the end of the first range that ends at or after t. It may be after End.
func (u *Use) stepFrom(t int64) int64 {
	if t <= u.Start {
		return u.Start
	}
	return u.Start + (t-u.Start+u.Step-1)/u.Step*u.Step
}

// Touches reports whether any range overlaps the time from mint to maxt.
func (u *Use) Touches(mint, maxt int64) bool {
	end := u.stepFrom(mint)
	return end <= u.End && end-u.Range < maxt
}

// aligned reports whether all ranges that overlap the time from mint to maxt end at multiples of width.
func (u *Use) aligned(mint, maxt, width int64) bool {
	for end, n := u.stepFrom(mint), 0; n < 2 && end <= u.End && end-u.Range < maxt; end, n = end+u.Step, n+1 {
		if end%width != 0 { // If two consecutive steps are multiples, all are.
			return false
		}
	}
	return true
}

// gap is the time between two kept samples, which had intervals-1 evenly spaced samples between them. The samples are
// numbered from 0, at from, to intervals, at to.
type gap struct{ from, to, intervals int64 }

// at returns the time of a sample.
func (g gap) at(i int64) int64 { return g.from + (g.to-g.from)*i/g.intervals }

// upTo returns the number of the last sample at or before t, which must be at least from.
func (g gap) upTo(t int64) int64 {
	if t >= g.to {
		return g.intervals
	}
	return ((t-g.from+1)*g.intervals - 1) / (g.to - g.from)
}

// pick is a sample to reconstruct: the value of sample i of its gap, at the time t.
type pick struct{ t, i int64 }

// picks returns the samples that a need has of a gap, in order of time, in the memory of dst.
func (u *Use) picks(dst []pick, g gap, need Need) []pick {
	dst = dst[:0]
	add := func(t, i int64) {
		if g.from < t && t < g.to {
			dst = append(dst, pick{t, i})
		}
	}
	if need == Counter || need == Gauge {
		next := int64(1)
		for end := u.stepFrom(g.from + 1); end <= u.End && end-u.Range < g.to && next < g.intervals; end += u.Step {
			if begin := end - u.Range; begin >= g.from {
				next = max(next, g.upTo(begin)+1)
			}
			for last := g.upTo(end); next <= last; next++ {
				add(g.at(next), next)
			}
		}
		return slices.Compact(dst)
	}
	for end := u.stepFrom(g.from + 1); end <= u.End && end < g.to; end += u.Step {
		i := g.upTo(end)
		if t := g.at(i); need == Ends || t > end-u.Range {
			add(t, i)
		} else { // Nothing says when the missing samples were due, so the series counts as present.
			add(end, i)
		}
	}
	if need == Ends {
		for end := u.stepFrom(g.from + u.Range); end <= u.End && end-u.Range < g.to; end += u.Step {
			i := g.upTo(end-u.Range) + 1
			add(g.at(i), i)
		}
		slices.SortFunc(dst, func(a, b pick) int { return cmp.Compare(a.t, b.t) })
	}
	return slices.Compact(dst)
}

const (
	minuteMillis = 60_000
	dayMillis    = 24 * 60 * minuteMillis
	// widest is assumed for histograms of an unknown width, which come from regions of earlier releases. Too wide a
	// window only bridges outages, in results that are marked as estimates.
	widest = 60 * minuteMillis
)

// Width returns the width of the windows of a downsampled chunk in milliseconds, and 0 for other chunks.
func Width(c chunk.Chunk) int64 {
	if c.Enc == chunk.Thinned {
		return cmp.Or(int64(c.WindowMinutes)*minuteMillis, widest)
	}
	return c.Width()
}

// Extent returns the times of the first and the last sample that a chunk stands for. The histograms of one window may
// lie in two chunks, so each of these reaches to the borders of its windows.
func Extent(c *chunk.Chunk) (mint, maxt int64) {
	if c.Enc != chunk.Thinned {
		return c.MinT, c.MaxT
	}
	width := Width(*c)
	mint = c.MinT
	if c.MinT%dayMillis != 0 {
		mint = ceil(c.MinT, width) - width + 1
	}
	return mint, chunk.WindowEnd(c.MaxT, width)
}

// ceil returns the first multiple of width at or after t.
func ceil(t, width int64) int64 {
	end := t - t%width
	if end < t {
		end += width
	}
	return end
}

// Settle is chunk.Settle, except that only samples that lie in a window are merged into it. The others keep their resolution, and the
// stale markers of histograms become raw samples.
func Settle(chunks []chunk.Chunk) ([]chunk.Chunk, error) {
	if !slices.ContainsFunc(chunks, chunk.Chunk.Downsampled) {
		return chunks, nil
	}
	chunks, markers, err := chunk.SplitMarkers(chunks)
	if err != nil {
		return nil, err
	}
	if chunks, err = chunk.Separate(chunks); err != nil {
		return nil, err
	}
	chunks, err = chunk.Settle(chunks)
	return chunk.JoinSorted(chunks, markers), err
}
