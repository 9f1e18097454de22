package frame

import (
	"encoding/binary"

	"github.com/barograph-db/barograph/storage/series"
)

// A request may have many samples of each series. The series of a target have the same times, so a sample is expected as long
// after the one before as it was a period earlier. The period is the number of samples of the first series.

// expectedStep returns the expected difference between sample i and the one before. steps has the earlier differences; the
// first sample has none before it.
func expectedStep(steps []int64, i, period int) int64 {
	switch {
	case i > period:
		return steps[i-period]
	case i > 1:
		return steps[i-1]
	}
	return 0
}

// timeSteps fills steps with the times that differ from the expected ones. It returns false if there are many.
func (c *columns) timeSteps(refs []series.Ref, times []int64) bool {
	n, period := len(c.order), 1
	for period < n && refs[c.order[period]] == refs[c.order[0]] {
		period++
	}
	c.steps, c.diffs = binary.AppendUvarint(c.steps[:0], uint64(period)), sized(c.diffs, n)
	next, last, diffs := 0, int64(0), c.diffs
	for i, at := range c.order {
		t := times[at]
		diffs[i] = t - last
		if off := t - last - expectedStep(diffs, i, period); off != 0 {
			c.steps = binary.AppendUvarint(c.steps, uint64(i-next))
			c.steps = binary.AppendVarint(c.steps, off)
			if next = i + 1; len(c.steps) > n/4+16 {
				return false
			}
		}
		last = t
	}
	if next < n {
		c.steps = binary.AppendUvarint(c.steps, uint64(n-next))
	}
	return true
}

// readSteps reads what timeSteps wrote.
func (c *columns) readSteps(r *reader, times []int64) {
	period := r.UpTo(uint64(len(times)))
	if period == 0 {
		r.Invalid()
		return
	}
	c.diffs = sized(c.diffs, len(times))
	last, diffs := int64(0), c.diffs
	for i := 0; i < len(times); i++ {
		for end := i + int(r.UpTo(uint64(len(times)-i))); i < end; i++ {
			diffs[i] = expectedStep(diffs, i, int(period))
			last += diffs[i]
			times[i] = last
		}
		if i < len(times) {
			diffs[i] = expectedStep(diffs, i, int(period)) + r.Varint()
			last += diffs[i]
			times[i] = last
		}
		if r.Err() != nil {
			return
		}
	}
}
