package head

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/barograph-db/barograph/storage/frame"
)

// Replay replays the frames of a log in order. The reader of the log fills a group of frames while workers append the
// samples of the previous group. Each worker has pages of its own, so that the samples of a series stay in order. Replay is
// not safe for concurrent use, and nothing but Spill may run in the head.
//
// A scrape of all series needs more memory than the caches hold, and so does the next one. So a group has several scrapes,
// and all samples for a page are appended together.
type Replay struct {
	head    *Head
	workers []chan *group
	running sync.WaitGroup
	pending sync.WaitGroup // groups in progress
	next    *frame.Frame   // to be filled
	filling *group
	free    chan *group
	// groupBytes is the size at which a group is full.
	groupBytes int64
}

// group is some frames being processed by the workers.
type group struct {
	frames []*frame.Frame // Beyond the first n is memory for later ones.
	n      int
	bytes  int64 // their memory
	left   atomic.Int32
}

// Limits of a group. There are two, and the workers have a copy of one.
const (
	maxGroupBytes = 16 << 20
	// groupShare is the part of Options.Bytes that a group may take.
	groupShare  = 16
	groupFrames = 4096
)

// NewReplay begins a replay with that many workers. Close must be called.
func (h *Head) NewReplay(workers int) *Replay {
	r := &Replay{head: h, next: &frame.Frame{}, free: make(chan *group, 2), groupBytes: maxGroupBytes}
	if h.opts.Bytes > 0 {
		r.groupBytes = min(h.opts.Bytes/groupShare, maxGroupBytes)
	}
	r.filling = &group{}
	r.free <- &group{}
	for i := range workers {
		work := make(chan *group, 1)
		r.workers = append(r.workers, work)
		r.running.Go(func() { r.work(&shelf{worker: uint32(i), workers: uint32(workers)}, work) })
	}
	return r
}

// Close waits until all frames are appended.
func (r *Replay) Close() {
	r.dispatch()
	for _, w := range r.workers {
		close(w)
	}
	r.running.Wait()
}

// Frame appends the samples of a frame, which fill provides, at the latest when Close returns. First it defines the frame's
// series under exactly their references. keep reports whether the samples at a timestamp are wanted; nil selects all.
// Samples are skipped if their series is gone: they were flushed, or are in the log again under another reference. Label
// bytes of the frame must be valid only during the call.
func (r *Replay) Frame(fill func(*frame.Frame) error, keep func(t int64) bool) error {
	f := r.next
	if err := fill(f); err != nil {
		return err
	}
	if err := r.take(f); err != nil {
		return err
	}
	if keep != nil {
		keepSamples(f, keep)
	}
	if len(f.Refs)+len(f.Histograms) == 0 {
		return nil
	}
	g := r.filling
	if g.n == len(g.frames) {
		g.frames = append(g.frames, &frame.Frame{})
	}
	g.frames[g.n], r.next = f, g.frames[g.n]
	g.n++
	g.bytes += int64(f.Allocated())
	if g.bytes >= r.groupBytes || g.n >= groupFrames {
		r.dispatch()
	}
	return nil
}

// take does the part that workers can't do.
func (r *Replay) take(f *frame.Frame) error {
	if len(f.Times) != len(f.Refs) || len(f.Values) != len(f.Refs) ||
		len(f.Starts) != 0 && len(f.Starts) != len(f.Refs) {
		return fmt.Errorf("replay a frame of %d refs, %d times, %d values and %d starts",
			len(f.Refs), len(f.Times), len(f.Values), len(f.Starts))
	}
	if len(f.Series) > 0 {
		if err := r.head.define(f.Series, r.settle); err != nil {
			return err
		}
	}
	if len(f.Exemplars) > 0 {
		b := r.head.newBatch(f)
		b.exemplars(r.head.alive)
		b.finish()
	}
	r.head.metadata.put(f.Metadata)
	return nil
}

// keepSamples removes the unwanted samples from a frame.
func keepSamples(f *frame.Frame, keep func(t int64) bool) {
	n := 0
	for i, t := range f.Times {
		if !keep(t) {
			continue
		}
		f.Refs[n], f.Times[n], f.Values[n] = f.Refs[i], t, f.Values[i]
		if len(f.Starts) > 0 {
			f.Starts[n] = f.Starts[i]
		}
		n++
	}
	f.Refs, f.Times, f.Values = f.Refs[:n], f.Times[:n], f.Values[:n]
	f.Starts = f.Starts[:min(n, len(f.Starts))]
	f.Histograms = slices.DeleteFunc(f.Histograms, func(h frame.Histogram) bool { return !keep(h.T) })
}

// settle waits until all frames up to now are appended.
func (r *Replay) settle() {
	r.dispatch()
	r.pending.Wait()
}

// dispatch hands the filled group to the workers, and begins the next one when it is free.
func (r *Replay) dispatch() {
	g := r.filling
	if g.n == 0 {
		return
	}
	// Frames that the group did not need this time are not counted, and may be large.
	g.frames = slices.Delete(g.frames, g.n, len(g.frames))

	r.pending.Add(1)
	g.left.Store(int32(len(r.workers)))
	for _, w := range r.workers {
		w <- g
	}
	r.filling = <-r.free
	r.filling.n, r.filling.bytes = 0, 0
}

func (r *Replay) work(s *shelf, groups <-chan *group) {
	for g := range groups {
		s.fill(g.frames[:g.n], len(*r.head.pages.Load()))
		s.appendTo(r.head)
		if g.left.Add(-1) == 0 {
			r.free <- g
			r.pending.Done()
		}
	}
}
