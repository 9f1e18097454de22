package head

import (
	"errors"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/index"
	"github.com/barograph-db/barograph/storage/series"
)

// maxSeries limits the indexes that a head assigns or accepts from a log.
const maxSeries = 1 << 28

// errSeries is returned when the head can't number more series.
var errSeries = errors.New("head has no reference left for another series")

// Find appends to dst the reference of each label set, zero if the head does not have it.
func (h *Head) Find(dst []series.Ref, sets []series.Labels) []series.Ref {
	fps := make([]series.Fingerprint, len(sets))
	for i, ls := range sets {
		fps[i] = ls.Fingerprint()
	}
	from := len(dst)
	dst = append(dst, make([]series.Ref, len(sets))...)
	h.find(dst[from:], sets, fps)
	return dst
}

// AppendLabels appends the labels of a series to dst. ok is false if the head does not have the series any more, even if
// another one has its index now.
func (h *Head) AppendLabels(dst series.Labels, ref series.Ref) (_ series.Labels, ok bool) {
	// A series is in the index for as long as its cell has its generation, which can't change under this lock.
	h.directory.mu.RLock()
	defer h.directory.mu.RUnlock()
	p := h.page(ref.Index())
	if p == nil || ref.Generation() == 0 || p.mu.cells[ref.Index()%pageSeries].gen != ref.Generation() {
		return dst, false
	}

	labels := h.index.Read()
	defer labels.Close()
	return labels.AppendLabels(dst, ref.Index()), true
}

// Newest returns the timestamp of the newest sample of a series, even if that was flushed. ok is false if the head does not
// have the series, or if the series has had no sample since it was created.
func (h *Head) Newest(ls series.Labels) (t int64, ok bool) {
	var refs [1]series.Ref
	if h.find(refs[:], []series.Labels{ls}, []series.Fingerprint{ls.Fingerprint()}) > 0 {
		return 0, false
	}
	p, j := h.page(refs[0].Index()), refs[0].Index()%pageSeries
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lastT(j), p.mu.cells[j].gen == refs[0].Generation() && p.lastT(j) != noTime
}

// find fills in the zero references of existing series, and returns how many are still missing.
func (h *Head) find(refs []series.Ref, sets []series.Labels, fps []series.Fingerprint) (missing int) {
	h.directory.mu.RLock()
	defer h.directory.mu.RUnlock()
	labels := h.index.Read()
	defer labels.Close()
	for i := range refs {
		if refs[i] != 0 {
			continue
		}
		if refs[i] = h.findLocked(labels, sets[i], fps[i]); refs[i] == 0 {
			missing++
		}
	}
	return missing
}

func (h *Head) findLocked(labels index.Reader, ls series.Labels, fp series.Fingerprint) series.Ref {
	var gen uint32
	n, ok := h.directory.findLocked(fp, func(n uint32) bool {
		p, j := h.page(n), n%pageSeries
		gen = p.mu.cells[j].gen
		return p.mu.fps[j] == fp && labels.Equal(n, ls)
	})
	if !ok {
		return 0
	}
	return series.MakeRef(n, gen)
}

// Refs appends to dst the reference of each label set, creating missing series. Before new series become visible, log is
// called once with their definitions; if it fails, nothing is created and the error is returned. Nothing of sets is kept.
func (h *Head) Refs(dst []series.Ref, sets []series.Labels, log func([]frame.SeriesDef) error) ([]series.Ref, error) {
	fps := make([]series.Fingerprint, len(sets))
	for i, ls := range sets {
		fps[i] = ls.Fingerprint()
	}
	from := len(dst)
	dst = append(dst, make([]series.Ref, len(sets))...)
	refs := dst[from:]

	// Each coordinator defines a series to its replicas, so most calls create nothing. They must not wait for one that logs.
	if h.find(refs, sets, fps) == 0 {
		return dst, nil
	}

	// Another call may have created the missing series while this one waited for the lock.
	h.creation.Lock()
	defer h.creation.Unlock()
	missing := h.find(refs, sets, fps)
	if missing == 0 {
		return dst, nil
	}

	defs, prints, err := h.numberLocked(refs, sets, fps, missing)
	if err == nil {
		err = log(defs)
	}
	if err != nil {
		h.unnumberLocked(defs)
		return dst[:from], err
	}
	h.publishLocked(defs, prints)
	h.metrics.created.Add(float64(len(defs)))
	return dst, nil
}

// numberLocked assigns references to missing series; duplicate sets get the same one. It returns the definitions and their
// fingerprints.
func (h *Head) numberLocked(refs []series.Ref, sets []series.Labels, fps []series.Fingerprint,
	missing int,
) (defs []frame.SeriesDef, prints []series.Fingerprint, err error) {
	defs, prints = make([]frame.SeriesDef, 0, missing), make([]series.Fingerprint, 0, missing)
	seen := h.creation.seen
	defer h.clearSeenLocked()
	gen := h.generation.Load()
	for i := range refs {
		if refs[i] != 0 {
			continue
		}
		at, ok := seen[fps[i]]
		for ; ok && at < len(defs); at++ { // One iteration, unless fingerprints collide.
			if string(defs[at].Labels) == string(sets[i]) {
				refs[i] = defs[at].Ref
				break
			}
		}
		if refs[i] != 0 {
			continue
		}
		n, err := h.takeIndexLocked()
		if err != nil {
			return defs, prints, err
		}
		refs[i] = series.MakeRef(n, gen)
		if !ok {
			seen[fps[i]] = len(defs)
		}
		defs = append(defs, frame.SeriesDef{Ref: refs[i], Labels: sets[i]})
		prints = append(prints, fps[i])
	}
	return defs, prints, nil
}

// maxSeen limits the memory that is kept for the next call.
const maxSeen = 1 << 14

func (h *Head) clearSeenLocked() {
	if len(h.creation.seen) > maxSeen {
		h.creation.seen = map[series.Fingerprint]int{}
	}
	clear(h.creation.seen)
}

func (h *Head) takeIndexLocked() (uint32, error) {
	c := &h.creation
	if last := len(c.free) - 1; last >= 0 {
		n := c.free[last]
		c.free = c.free[:last]
		return n, nil
	}
	if c.next >= maxSeries {
		return 0, errSeries
	}
	c.next++
	return c.next - 1, nil
}

// unnumberLocked frees the numbers of series that were not created. Their definitions may be in the log nevertheless, so the
// numbers must not be reused in this generation.
func (h *Head) unnumberLocked(defs []frame.SeriesDef) {
	if len(defs) == 0 {
		return
	}
	h.generation.Add(1)
	for _, d := range defs {
		h.creation.free = append(h.creation.free, d.Ref.Index())
	}
}

// publishBatch is the number of new series added at a time, which limits how long readers of the index wait.
const publishBatch = 1024

// publishLocked makes series visible. They are added to the index first; readers skip a series that the index has and its
// page lacks.
func (h *Head) publishLocked(defs []frame.SeriesDef, prints []series.Fingerprint) {
	entries := make([]index.Entry, 0, min(len(defs), publishBatch))
	for len(defs) > 0 {
		n := min(len(defs), publishBatch)
		entries = entries[:0]
		size := 0
		for _, d := range defs[:n] {
			entries = append(entries, index.Entry{ID: d.Ref.Index(), Labels: d.Labels})
			h.needPageLocked(d.Ref.Index())
			size += maxSeriesBytes + len(d.Labels)
		}
		h.budget.room.Add(-int64(size))
		h.index.Add(entries...)
		h.directory.mu.Lock()
		for i, d := range defs[:n] {
			fp := prints[i]
			p, j := h.page(d.Ref.Index()), d.Ref.Index()%pageSeries
			p.mu.Lock()
			p.mu.fps[j] = fp
			p.mu.cells[j].open.SetLastT(noTime)
			p.mu.cells[j].gen = d.Ref.Generation()
			p.setGate(j)
			p.mu.Unlock()
			h.directory.insertLocked(fp, d.Ref.Index())
		}
		h.directory.mu.Unlock()
		defs, prints = defs[n:], prints[n:]
	}
}

// needPageLocked creates the page of an index. Readers have shorter lists, which appending does not affect.
func (h *Head) needPageLocked(n uint32) {
	pages, at := *h.pages.Load(), int(n/pageSeries)
	switch {
	case at < len(pages) && pages[at] != nil:
		return
	case at < len(pages):
		pages = slices.Clone(pages)
	default:
		pages = append(pages, make([]*page, at+1-len(pages))...)
	}
	pages[at] = newPage(at)
	h.pages.Store(&pages)
}

// forgetLocked removes series without samples, if they still have these references.
func (h *Head) forgetLocked(refs []series.Ref) (gone int) {
	ids := roaring.New()
	h.directory.mu.Lock()
	for _, ref := range refs {
		p, j := h.page(ref.Index()), ref.Index()%pageSeries
		p.mu.Lock()
		if p.mu.cells[j].gen == ref.Generation() && p.empty(j) {
			h.directory.removeLocked(p.mu.fps[j], ref.Index())
			h.metrics.openBytes.Add(-p.openBytes(j))
			h.metrics.costs.Add(-int64(p.cost(j)))
			p.clear(j)
			ids.Add(ref.Index())
		}
		p.mu.Unlock()
	}
	h.directory.mu.Unlock()
	h.index.Remove(ids)
	return int(ids.GetCardinality())
}
