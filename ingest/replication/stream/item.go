package stream

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/barograph-db/barograph/storage/frame"
)

// Done is called with the result for a frame: the rejected samples, sorted by their position in the frame, or an error if
// the peer may lack all of them. It is called by a goroutine of the sender, possibly before Send returns, and must not
// block. It may keep the rejections.
type Done = func(rejected []frame.Rejected, err error)

// A call is a frame passed to Send.
type call struct {
	done     Done
	left     int // number of pending items
	rejected []frame.Rejected
	err      error
}

// finish calls done.
func (c *call) finish() {
	if c.err != nil {
		c.done(nil, c.err)
		return
	}
	slices.SortFunc(c.rejected, func(a, b frame.Rejected) int { return a.Index - b.Index })
	c.done(c.rejected, nil)
}

// An item is a pending frame or a part of one, with its own memory. While it is busy only the stream's writer may modify it,
// otherwise only the holder of the lock.
type item struct {
	seq   uint64
	call  *call
	frame frame.Frame
	// origin is the position of each sample in the caller's frame; nil means the same position.
	origin []uint32
	size   int
	due    time.Time

	stream *outgoing // the stream that sends it; nil while it waits
	busy   bool      // The stream's writer uses it.
	gone   bool      // It is completed.
	tries  int
	again  bool // The peer needs the definitions of its series again.
}

var items = sync.Pool{New: func() any { return new(item) }}

// maxPooled limits the samples of a frame whose memory is reused.
const maxPooled = 32 << 10

// recycle releases the memory. Nothing else may use the item.
func (it *item) recycle() {
	f := &it.frame
	if cap(f.Refs) > maxPooled || cap(f.Histograms)+cap(f.Exemplars)+cap(f.Metadata) > maxPooled/16 {
		return
	}
	f.Reset()
	*it = item{frame: *f}
	items.Put(it)
}

// newItem copies a part of f.
func newItem(f *frame.Frame, p part, whole bool) *item {
	it := items.Get().(*item)
	to := &it.frame
	to.Hint = f.Hint
	to.Refs = append(to.Refs[:0], f.Refs[p.floats.from:p.floats.to]...)
	to.Times = append(to.Times[:0], f.Times[p.floats.from:p.floats.to]...)
	to.Values = append(to.Values[:0], f.Values[p.floats.from:p.floats.to]...)
	if len(f.Starts) > 0 {
		to.Starts = append(to.Starts[:0], f.Starts[p.floats.from:p.floats.to]...)
	}
	for _, h := range f.Histograms[p.histograms.from:p.histograms.to] {
		if h.H != nil {
			h.H = h.H.Copy()
		}
		if h.FH != nil {
			h.FH = h.FH.Copy()
		}
		to.Histograms = append(to.Histograms, h)
	}
	for _, e := range f.Exemplars[p.exemplars.from:p.exemplars.to] {
		e.Labels = slices.Clone(e.Labels)
		to.Exemplars = append(to.Exemplars, e)
	}
	for _, m := range f.Metadata[p.metadata.from:p.metadata.to] {
		to.Metadata = append(to.Metadata, frame.Metadata{
			Metric: strings.Clone(m.Metric), Type: strings.Clone(m.Type),
			Help: strings.Clone(m.Help), Unit: strings.Clone(m.Unit),
		})
	}
	it.size = size(to)
	if !whole {
		it.origin = p.origin(f)
	}
	return it
}

// from returns the position of an element in the caller's frame.
func (it *item) from(place uint32) int {
	if it.origin != nil {
		return int(it.origin[place])
	}
	return int(place)
}

// elements returns the number of elements in f that can be rejected.
func elements(f *frame.Frame) int { return f.Samples() + len(f.Exemplars) }

// reject records the rejection of one of the caller's samples.
func (it *item) reject(place uint32, reason frame.Reason) {
	it.call.rejected = append(it.call.rejected, frame.Rejected{Index: it.from(place), Reason: reason})
}

// narrow keeps only the samples at these ascending positions, and all metadata.
func (it *item) narrow(places []uint32) {
	f := &it.frame
	origin := make([]uint32, len(places))
	floats, histograms, exemplars := 0, 0, 0
	for k, place := range places {
		origin[k] = uint32(it.from(place))
		at := int(place)
		switch {
		case at < len(f.Refs):
			f.Refs[floats], f.Times[floats], f.Values[floats] = f.Refs[at], f.Times[at], f.Values[at]
			if len(f.Starts) > 0 {
				f.Starts[floats] = f.Starts[at]
			}
			floats++
		case at < f.Samples():
			f.Histograms[histograms] = f.Histograms[at-len(f.Refs)]
			histograms++
		default:
			f.Exemplars[exemplars] = f.Exemplars[at-f.Samples()]
			exemplars++
		}
	}
	if len(f.Starts) > 0 {
		f.Starts = f.Starts[:floats]
	}
	f.Refs, f.Times, f.Values = f.Refs[:floats], f.Times[:floats], f.Values[:floats]
	f.Histograms, f.Exemplars = f.Histograms[:histograms], f.Exemplars[:exemplars]
	it.origin = origin
}

// answer records the peer's rejections. settled is false if there are samples of series that the peer does not know, which
// must be repeated.
func (it *item) answer(rejected []frame.Rejected) (settled bool) {
	if len(rejected) == 0 {
		return true
	}
	var unknown []uint32
	for _, r := range rejected {
		if r.Reason == frame.UnknownRef {
			unknown = append(unknown, uint32(r.Index))
		} else {
			it.reject(uint32(r.Index), r.Reason)
		}
	}
	if len(unknown) == 0 {
		return true
	}
	it.narrow(unknown)
	it.frame.Metadata = it.frame.Metadata[:0]
	it.again = true
	return false
}
