package frame

import (
	"math"

	"github.com/barograph-db/barograph/storage/series"
)

// The base of each sample is a cache miss if a frame has scattered series. Reading the next ones ahead lets the processor wait
// for many of them at once.
const (
	readAhead = 64
	// denseSpan is the range of indexes within which the processor reads ahead by itself.
	denseSpan = 4 * readAhead
)

// warm reads the bases of the first references.
func (c *columns) warm(base *bases[tracksPage], refs []series.Ref) {
	refs = refs[:min(len(refs), readAhead)]
	if dense(refs[0], refs[len(refs)-1]) {
		return
	}
	sum := uint32(0)
	for _, ref := range refs {
		if n := int(ref.Index() / basePage); n < len(base.pages) && base.pages[n] != nil {
			page := base.pages[n]
			sum += page[ref.Index()%basePage].gen + page[0].gen // Go's check for nil reads the beginning of the page.
		}
	}
	c.warmed += sum
}

// warmInOrder is warm for the samples at some positions, whose values it reads too.
func (c *columns) warmInOrder(base *bases[tracksPage], f *Frame, order []uint32) {
	order = order[:min(len(order), readAhead)]
	if dense(f.Refs[order[0]], f.Refs[order[len(order)-1]]) {
		return
	}
	var next [readAhead]series.Ref
	sum := uint64(0)
	for at, i := range order {
		next[at] = f.Refs[i]
		sum += math.Float64bits(f.Values[i])
	}
	c.warmed += uint32(sum)
	c.warm(base, next[:len(order)])
}

func dense(first, last series.Ref) bool { return last.Index()-first.Index() < denseSpan }
