package slicing

import (
	"math"

	"github.com/barograph-db/barograph/querier/cache"
)

// Sizes bound a slice.
type Sizes struct {
	// Day is the distance between the times at which slices may begin, in milliseconds.
	Day int64
	// Reaches is the least length of a slice, as a multiple of the time that one step reads.
	Reaches int64
	// Bytes is the intended size of a slice's selections.
	Bytes int64
}

// SizesWithin returns the sizes that suit the memory limit of a query. Smaller slices cost more CPU, since each of them
// reads most blocks of its metrics in a monthly part, and save little memory beside the caches of a node.
func SizesWithin(queryBytes int64) Sizes {
	const (
		maxBytes       = 64 << 20
		slicesPerQuery = 8
	)
	return Sizes{Day: 24 * 3_600_000, Reaches: 4, Bytes: min(queryBytes/slicesPerQuery, maxBytes)}
}

// DividedAmong returns the sizes for work that only slices can divide among some workers.
func (s Sizes) DividedAmong(workers int) Sizes {
	const minBytes = 16 << 20
	s.Bytes = max(s.Bytes/int64(workers), min(s.Bytes, minBytes))
	return s
}

const (
	// batchedDays is the length from which nodes evaluate any range in batches of series, if it has too many. A shorter slice could
	// need more memory than a longer one, so it is the last resort.
	batchedDays = 2

	// Without an Estimate, the first slice has up to firstDays, so that the graph of a week runs whole. A later one has up to
	// laterDays, since those before it may have been empty, or more if that would make over maxEmptySlices.
	firstDays      = 8
	laterDays      = 32
	maxEmptySlices = 16
)

// Estimate returns about how many bytes the selections of some steps take.
type Estimate func(cache.Steps) int64

// Cutter divides the steps of a query into slices, from the oldest to the newest. All lengths are in milliseconds, from the first
// step to the last. It must not be used concurrently.
type Cutter struct {
	key       *cache.Key
	sizes     Sizes
	estimate  Estimate // may be nil
	all, rest cache.Steps

	overlap  bool
	tryWhole bool
	// shortest is the least length of any slice. longest is half the length of the last one that was too large.
	shortest, longest int64
	// efficient is the least length while slices of that length fit.
	efficient int64
	// bytesPerStep was measured in the previous slice.
	bytesPerStep int64
}

// Query is a range query that can be sliced.
type Query struct {
	Analysis
	Key   *cache.Key
	Steps cache.Steps
}

// NewCutter returns a Cutter. If estimate is nil, it expects each slice to be as dense as the one before.
func NewCutter(q Query, sizes Sizes, estimate Estimate) *Cutter {
	moving, fixed := q.reach()
	shortest := max(q.Key.Step, sizes.Reaches*moving)
	return &Cutter{
		key: q.Key, sizes: sizes, estimate: estimate, all: q.Steps, rest: q.Steps, overlap: q.Overlap, tryWhole: q.PreferWhole,
		shortest: shortest, efficient: max(shortest, sizes.Reaches*fixed, batchedDays*sizes.Day), longest: math.MaxInt64,
	}
}

// Done reports whether Advance has passed all steps.
func (c *Cutter) Done() bool { return c.rest.Len() == 0 }

// Next returns the slice to evaluate. It may be the whole query.
func (c *Cutter) Next() cache.Steps {
	least, most := c.efficient, c.maxLength()
	if c.length(c.cut(least, least)) > c.longest {
		least = c.shortest
	}
	slice := c.cut(least, least)
	if c.tryWhole || slice == c.rest {
		return c.rest
	}

	// Most queries are small, and need only this one estimate.
	if c.rest == c.all && c.length(c.all) <= most && c.bytes(c.all) <= c.sizes.Bytes {
		return c.all
	}

	// Each slice reads the labels of long-lived series again. That is only worth it if it saves half of the memory.
	budget := max(c.sizes.Bytes, 2*c.bytes(slice))
	for slice != c.rest {
		longer := c.cut(c.length(slice)+c.length(slice)/4+1, least)
		if c.length(longer) > most || c.bytes(longer) > budget {
			break
		}
		slice = longer
	}
	return slice
}

// Advance moves past the slice that Next has returned, whose selections took about so many bytes.
func (c *Cutter) Advance(slice cache.Steps, bytes int64) {
	c.bytesPerStep = bytes / slice.Len()
	c.rest.First = slice.Last + 1
	if c.overlap && !c.Done() {
		c.rest.First--
	}
}

// CanHalve reports whether there is a shorter slice than the one that Next has returned.
func (c *Cutter) CanHalve(slice cache.Steps) bool {
	return c.cut(c.shortest, c.shortest).Last < slice.Last
}

// Halve records that a slice was too large. All further ones have half its length, or the least that is possible.
func (c *Cutter) Halve(slice cache.Steps) {
	c.tryWhole, c.longest = false, c.length(slice)/2
}

// cut returns the first of the remaining steps, up to the first midnight that gives them a length. It returns all of them if
// the others would be shorter than minRest.
func (c *Cutter) cut(length, minRest int64) cache.Steps {
	days := cache.Key{Step: c.sizes.Day}
	last := c.rest.First + (length+c.key.Step-1)/c.key.Step
	midnight := days.Time(days.Number(c.key.Time(last)) + 1)
	last = c.key.Number(midnight - 1)

	if c.length(cache.Steps{First: last + 1, Last: c.rest.Last}) < minRest {
		return c.rest
	}
	return cache.Steps{First: c.rest.First, Last: last}
}

func (c *Cutter) length(s cache.Steps) int64 { return (s.Last - s.First) * c.key.Step }

// maxLength returns the length up to which the next slice may grow.
func (c *Cutter) maxLength() int64 {
	switch {
	case c.estimate != nil:
		return c.longest
	case c.rest == c.all:
		return min(c.longest, firstDays*c.sizes.Day)
	}
	return min(c.longest, max(laterDays*c.sizes.Day, c.length(c.all)/maxEmptySlices))
}

func (c *Cutter) bytes(s cache.Steps) int64 {
	if c.estimate != nil {
		return c.estimate(s)
	}
	return c.bytesPerStep * s.Len()
}
