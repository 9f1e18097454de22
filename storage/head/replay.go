package head

import (
	"fmt"
	"iter"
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
	next    *replayed      // to be filled
	filling *group
	free    chan *group
}

// group is some frames being processed by the workers.
type group struct {
	frames  []*replayed // Beyond the first n is memory for later ones.
	n       int
	floats  int      // their size
	places  []uint32 // 0, 1, ... up to the longest frame
	shelves []shelf  // by worker
	left    atomic.Int32
}

// replayed is a frame of a group.
type replayed struct {
	frame.Frame
	keep func(t int64) bool
}

// Limits of a group. There are two, of some 15 MB each.
const (
	groupFloats = 512 << 10
	groupFrames = 4096
	// histogramFloats is the size of a histogram in floats.
	histogramFloats = 16
)

// NewReplay begins a replay with that many workers. Close must be called.
func (h *Head) NewReplay(workers int) *Replay {
	r := &Replay{head: h, next: &replayed{}, free: make(chan *group, 2)}
	r.filling = &group{shelves: make([]shelf, workers)}
	r.free <- &group{shelves: make([]shelf, workers)}
	for i := range workers {
		work := make(chan *group, 1)
		r.workers = append(r.workers, work)
		r.running.Go(func() { r.work(i, work) })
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
	if err := fill(&f.Frame); err != nil {
		return err
	}
	if err := r.take(&f.Frame); err != nil {
		return err
	}
	if len(f.Refs)+len(f.Histograms) == 0 {
		return nil
	}
	f.keep = keep
	g := r.filling
	if g.n == len(g.frames) {
		g.frames = append(g.frames, &replayed{})
	}
	g.frames[g.n], r.next = f, g.frames[g.n]
	g.divide(uint16(g.n), len(*r.head.pages.Load()))
	g.n++
	g.floats += len(f.Refs) + histogramFloats*len(f.Histograms)
	if g.floats >= groupFloats || g.n >= groupFrames {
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

// settle waits until all frames up to now are appended.
func (r *Replay) settle() {
	r.dispatch()
	r.pending.Wait()
}

// divide assigns the samples of each page to its worker.
func (g *group) divide(number uint16, pages int) {
	f := g.frames[number]
	for i := 0; i < len(f.Refs); {
		page, from := f.Refs[i].Index()/pageSeries, i
		for i++; i < len(f.Refs) && f.Refs[i].Index()/pageSeries == page; i++ {
		}
		g.shelve(page, pages, run{from: uint32(from), to: uint32(i), frame: number})
	}
	for i := range f.Histograms {
		page := f.Histograms[i].Ref.Index() / pageSeries
		g.shelve(page, pages, run{from: uint32(i), to: uint32(i + 1), frame: number, histograms: true})
	}
	for len(g.places) < len(f.Refs) {
		g.places = append(g.places, uint32(len(g.places)))
	}
}

// shelve skips samples whose page does not exist.
func (g *group) shelve(page uint32, pages int, r run) {
	if int(page) < pages {
		g.shelves[page%uint32(len(g.shelves))].add(page, pages, r)
	}
}

// dispatch hands the filled group to the workers, and begins the next one when it is free.
func (r *Replay) dispatch() {
	g := r.filling
	if g.n == 0 {
		return
	}
	r.pending.Add(1)
	g.left.Store(int32(len(r.workers)))
	for _, w := range r.workers {
		w <- g
	}
	r.filling = <-r.free
	r.filling.n, r.filling.floats = 0, 0
}

func (r *Replay) work(i int, groups <-chan *group) {
	for g := range groups {
		b := r.head.newBatch(&g.frames[0].Frame)
		b.hasty = true
		for _, number := range g.shelves[i].used {
			if p := r.head.page(number * pageSeries); p != nil {
				b.replay(p, g, g.shelves[i].of(number))
			}
		}
		b.finish()
		g.shelves[i].clear()
		if g.left.Add(-1) == 0 {
			r.free <- g
			r.pending.Done()
		}
	}
}

// replay appends the samples of a group for a page, in the order of the log.
func (b *batch) replay(p *page, g *group, runs iter.Seq[run]) {
	for run := range runs {
		f := g.frames[run.frame]
		b.frame, b.keep = &f.Frame, f.keep
		if run.histograms {
			b.histogram(int(run.from))
			continue
		}
		p.mu.Lock()
		b.run(p, g.places[run.from:run.to])
		p.mu.Unlock()
	}
}
