package router

import (
	"sync"
	"sync/atomic"

	"github.com/barograph-db/barograph/storage/series"
)

const pageSeries = 256

// table has the known series. See the package documentation.
type table struct {
	max  int
	idle uint32 // in epochs
	// localLabels is Options.LocalLabels. If it is nil, every series keeps its copy.
	localLabels func(series.Labels, series.Ref) (series.Labels, bool)
	buffers     sync.Pool // of *series.Labels, for localLabels

	// pages by number. A page is never moved or removed. The list is replaced only while holding free.
	pages   atomic.Pointer[[]*page]
	count   atomic.Int64
	bytes   atomic.Int64 // of all copies of labels
	stripes [numStripes]stripe

	free struct {
		sync.Mutex
		next       uint32   // lowest index that was never used
		indexes    []uint32 // indexes to be reused
		generation uint32   // of the next series to be created
	}
	sweep sweep
}

type page struct {
	mu struct {
		sync.RWMutex
		// copies has the labels of series that the local store may lack. They are never modified, since callers keep them.
		copies *[pageSeries]series.Labels // nil if there are none
		copied int                        // number of copies
	}
	cells [pageSeries]cell
}

// cell has what a sample needs of its series. It is assigned to a series while holding the page's lock.
type cell struct {
	gen   atomic.Uint32 // zero if there is no series
	used  atomic.Uint32 // epoch of the last use
	local atomic.Uint64 // series.Ref in this node's store; zero if unknown
	fp    atomic.Uint64
}

func newTable(most int, idle uint32) *table {
	t := &table{max: most, idle: idle}
	t.pages.Store(&[]*page{})
	t.free.generation = 1
	t.buffers.New = func() any { return new(series.Labels) }
	return t
}

// len returns the number of series.
func (t *table) len() int { return int(t.count.Load()) }

// cell returns the cell of a reference, nil if there is none. It may belong to another series by now.
func (t *table) cell(ref series.Ref) (*page, *cell) {
	pages, n := *t.pages.Load(), ref.Index()
	if int(n/pageSeries) >= len(pages) {
		return nil, nil
	}
	p := pages[n/pageSeries]
	return p, &p.cells[n%pageSeries]
}

// is reports whether the cell belongs to the series. Call it after reading other fields.
func (c *cell) is(ref series.Ref) bool {
	gen := c.gen.Load()
	return gen == ref.Generation() && gen != 0
}

// use records the use of the series.
func (c *cell) use(epoch uint32) {
	if c.used.Load() != epoch {
		c.used.Store(epoch)
	}
}

// find returns the reference of a label set, zero if it is unknown. In that case hasOrphan reports whether an orphan has the
// fingerprint.
func (t *table) find(fp series.Fingerprint, ls series.Labels, epoch uint32) (ref series.Ref, hasOrphan bool) {
	s := t.stripeOf(fp)
	s.mu.RLock()
	defer s.mu.RUnlock()
	ref, orphan := t.findLocked(s, fp, ls, epoch)
	return ref, orphan != 0
}

func (t *table) findLocked(s *stripe, fp series.Fingerprint, ls series.Labels, epoch uint32) (ref, orphan series.Ref) {
	_, _ = s.findLocked(fp, func(index uint32) bool {
		_, c := t.cell(series.Ref(index)) // The stripe's lock keeps it assigned to its series.
		if c.fp.Load() != uint64(fp) {
			return false
		}

		candidate := series.MakeRef(index, c.gen.Load())
		switch equal, known := t.hasLabels(candidate, ls); {
		case !known:
			orphan = candidate
		case equal:
			c.use(epoch)
			ref = candidate
		}
		return ref != 0
	})
	return ref, orphan
}

// create is find, but adds a missing series. local is its reference in the local store, zero if that lacks it. It returns zero
// if there is no room.
func (t *table) create(fp series.Fingerprint, ls series.Labels, local series.Ref, epoch uint32) series.Ref {
	s := t.stripeOf(fp)
	s.mu.Lock()
	defer s.mu.Unlock()
	ref, orphan := t.findLocked(s, fp, ls, epoch)
	switch {
	case ref != 0:
		return ref
	case orphan != 0:
		// It was most likely this series, but fingerprints can collide. So only its index is reused, not its reference.
		ref = t.successor(orphan)
	default:
		ref = t.take()
		if ref == 0 {
			return 0
		}
		s.insertLocked(fp, ref.Index())
	}

	p, c := t.cell(ref)
	p.mu.Lock()
	defer p.mu.Unlock()
	if local == 0 || t.localLabels == nil {
		t.keepCopyLocked(p, ref.Index(), ls)
	}

	// Samples read the cell without a lock, and check the generation last.
	c.gen.Store(0)
	c.fp.Store(uint64(fp))
	c.local.Store(uint64(local))
	c.used.Store(epoch)
	c.gen.Store(ref.Generation())
	return ref
}

// successor returns a new reference with the index of an old one.
func (t *table) successor(old series.Ref) series.Ref {
	f := &t.free
	f.Lock()
	defer f.Unlock()
	f.generation = max(f.generation, old.Generation()+1)
	return series.MakeRef(old.Index(), f.generation)
}

// take returns a new reference, zero if there is no room.
func (t *table) take() series.Ref {
	f := &t.free
	f.Lock()
	defer f.Unlock()
	if t.len() >= t.max {
		return 0
	}
	t.count.Add(1)
	if last := len(f.indexes) - 1; last >= 0 {
		n := f.indexes[last]
		f.indexes = f.indexes[:last]
		return series.MakeRef(n, f.generation)
	}
	n := f.next
	f.next++
	if pages := *t.pages.Load(); int(n/pageSeries) == len(pages) {
		pages = append(pages, &page{}) // Readers have a shorter list, which this does not affect.
		t.pages.Store(&pages)
	}
	return series.MakeRef(n, f.generation)
}

// setLocal records the reference of a series in this node's store, if the series still exists.
func (t *table) setLocal(ref, local series.Ref) {
	p, c := t.cell(ref)
	if p == nil {
		return
	}
	p.mu.RLock() // The lock keeps the cell assigned to its series.
	defer p.mu.RUnlock()
	if c.is(ref) {
		c.local.Store(uint64(local))
	}
}

// unsetLocal records that the local store has removed a series, unless another write has created it there again.
func (t *table) unsetLocal(ref, removed series.Ref) {
	_, c := t.cell(ref)
	c.local.CompareAndSwap(uint64(removed), 0)
}
