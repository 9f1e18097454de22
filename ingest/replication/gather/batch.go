package gather

import (
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/frame"
)

// A batch has several frames in one for the store.
type batch struct {
	frame frame.Frame
	parts []part
	bytes int
	after []func()
	// arrived is when its first frame was passed to a Gatherer, by the clock of workedLocked.
	arrived time.Duration
}

// A part is the contribution of one frame to a batch, as numbers of elements.
type part struct {
	floats, histograms, exemplars int
	done                          Done
}

// add appends the columns of f.
func (b *batch) add(f *frame.Frame, bytes int, done Done) {
	to := &b.frame
	if len(f.Starts) > 0 || len(to.Starts) > 0 { // A batch has them for all samples or none.
		to.Starts = extend(to.Starts, len(to.Refs))
		to.Starts = extend(append(to.Starts, f.Starts...), len(to.Refs)+len(f.Refs))
	}
	to.Refs = append(to.Refs, f.Refs...)
	to.Times = append(to.Times, f.Times...)
	to.Values = append(to.Values, f.Values...)
	to.Histograms = append(to.Histograms, f.Histograms...)
	to.Exemplars = append(to.Exemplars, f.Exemplars...)
	to.Metadata = append(to.Metadata, f.Metadata...)
	b.parts = append(b.parts, part{floats: len(f.Refs), histograms: len(f.Histograms), exemplars: len(f.Exemplars), done: done})
	b.bytes += bytes
}

// extend extends s with zeros to length n.
func extend(s []int64, n int) []int64 {
	from := len(s)
	s = slices.Grow(s, n-from)[:n]
	clear(s[from:])
	return s
}

// answer passes the result to the callbacks of all parts.
func (b *batch) answer(rejected []frame.Rejected, err error) {
	// A frame has floats first, then histograms, then exemplars, so the elements of a part are not adjacent.
	floats, histograms := 0, len(b.frame.Refs)
	exemplars := histograms + len(b.frame.Histograms)
	for i := range b.parts {
		p := &b.parts[i]
		var own []frame.Rejected
		if len(rejected) > 0 {
			own = cut(own, rejected, floats, p.floats, 0)
			own = cut(own, rejected, histograms, p.histograms, p.floats)
			own = cut(own, rejected, exemplars, p.exemplars, p.floats+p.histograms)
		}
		floats, histograms, exemplars = floats+p.floats, histograms+p.histograms, exemplars+p.exemplars
		if after := p.done(own, err); after != nil {
			b.after = append(b.after, after)
		}
	}
	for _, after := range b.after {
		after()
	}
}

// cut appends to dst the rejections of n elements beginning at from, renumbered to begin at to.
func cut(dst, rejected []frame.Rejected, from, n, to int) []frame.Rejected {
	at, _ := slices.BinarySearchFunc(rejected, from, func(r frame.Rejected, index int) int { return r.Index - index })
	for ; at < len(rejected) && rejected[at].Index < from+n; at++ {
		dst = append(dst, frame.Rejected{Index: rejected[at].Index - from + to, Reason: rejected[at].Reason})
	}
	return dst
}

// reset empties the batch, and keeps its memory unless that is large.
func (b *batch) reset() {
	clear(b.parts)
	clear(b.after)
	b.parts, b.after, b.bytes = b.parts[:0], b.after[:0], 0
	if cap(b.frame.Refs) > maxKept || cap(b.frame.Histograms)+cap(b.frame.Exemplars)+cap(b.frame.Metadata) > maxKept/16 {
		b.frame = frame.Frame{}
	}
	b.frame.Reset()
}
