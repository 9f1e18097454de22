package head

import (
	"fmt"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// define creates series with exactly these references, as read from a log or checkpoint. Existing series are skipped, and so
// is a definition older than the series that the head has at that index: the defined series was removed later, when all its
// samples had been flushed. Before a series moves or is removed, settle is called, which waits until the samples of earlier
// frames are appended.
func (h *Head) define(defs []frame.SeriesDef, settle func()) error {
	if len(defs) == 0 {
		return nil
	}
	// The records of a checkpoint are loaded concurrently, so this is done before the lock is taken.
	fingerprints, err := fingerprintsOf(defs)
	if err != nil {
		return err
	}

	h.creation.Lock()
	defer h.creation.Unlock()
	var (
		// fresh are published together: their indexes ascend, and their fingerprints differ.
		fresh  = make([]frame.SeriesDef, 0, len(defs))
		prints = make([]series.Fingerprint, 0, len(defs))
		seen   = h.creation.seen
		made   int
	)
	publish := func() {
		h.publishLocked(fresh, prints)
		made += len(fresh)
		fresh, prints = fresh[:0], prints[:0]
		clear(seen)
	}
	defer h.clearSeenLocked()
	defer func() { h.metrics.created.Add(float64(made)) }()
	for i, d := range defs {
		fp := fingerprints[i]
		if h.only != nil && !h.only[fp] {
			continue
		}
		_, known := seen[fp]
		if last := len(fresh) - 1; known || last >= 0 && d.Ref.Index() <= fresh[last].Ref.Index() {
			publish() // The result for d may depend on a previous definition.
		}
		wanted, err := h.makeRoomLocked(d, fp, settle)
		if err != nil {
			return err
		}
		if wanted {
			fresh = append(fresh, d)
			prints = append(prints, fp)
			seen[fp] = len(fresh) - 1
		}
	}
	publish()
	return nil
}

// fingerprintsOf validates definitions, and returns their fingerprints.
func fingerprintsOf(defs []frame.SeriesDef) ([]series.Fingerprint, error) {
	all := make([]series.Fingerprint, len(defs))
	for i, d := range defs {
		if d.Ref.Generation() == 0 || d.Ref.Index() >= maxSeries {
			return nil, fmt.Errorf("define series %#x: not a reference", uint64(d.Ref))
		}
		if err := d.Labels.Validate(); err != nil {
			return nil, fmt.Errorf("define series %#x: %w", uint64(d.Ref), err)
		}
		all[i] = d.Labels.Fingerprint()
	}
	return all, nil
}

// makeRoomLocked prepares for a definition, and calls settle as define does. wanted is false if the series need not be published.
func (h *Head) makeRoomLocked(d frame.SeriesDef, fp series.Fingerprint, settle func()) (wanted bool, err error) {
	n, gen := d.Ref.Index(), d.Ref.Generation()
	h.creation.next = max(h.creation.next, n+1)
	h.generation.Store(max(h.generation.Load(), gen))

	var known [1]series.Ref
	h.find(known[:], []series.Labels{d.Labels}, []series.Fingerprint{fp})
	if known[0] != 0 && known[0].Generation() >= gen {
		return false, nil
	}
	if there := h.generationAt(n); there >= gen {
		if there == gen {
			return false, fmt.Errorf("define series %#x as %s: the reference belongs to another series", uint64(d.Ref), d.Labels)
		}
		return false, nil
	} else if there != 0 && known[0] != series.MakeRef(n, there) {
		settle()
		if err := h.evictLocked(series.MakeRef(n, there)); err != nil {
			return false, err
		}
	}
	if known[0] != 0 {
		settle()
		return false, h.renameLocked(known[0], d)
	}
	return true, nil
}

// generationAt returns the generation of the series at an index, zero if there is none.
func (h *Head) generationAt(n uint32) uint32 {
	p := h.page(n)
	if p == nil {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.cells[n%pageSeries].gen
}

// evictLocked frees an index for a newer series. The old series was removed before the newer one was created, so it usually
// has no samples. If the log restored some, it moves to another index.
func (h *Head) evictLocked(ref series.Ref) error {
	if h.forgetLocked([]series.Ref{ref}) > 0 {
		return nil
	}
	labels := h.index.Read()
	ls := labels.AppendLabels(nil, ref.Index())
	labels.Close()
	n, err := h.takeIndexLocked()
	if err != nil {
		return err
	}
	return h.renameLocked(ref, frame.SeriesDef{Ref: series.MakeRef(n, 1), Labels: ls})
}

// renameLocked gives a series another reference. Nothing but Spill may run in the head.
func (h *Head) renameLocked(ref series.Ref, d frame.SeriesDef) error {
	p, j := h.page(ref.Index()), ref.Index()%pageSeries
	h.spiller.mu.Lock()
	defer h.spiller.mu.Unlock()
	if err := h.unspillLocked(p, j); err != nil {
		return err
	}
	h.directory.mu.Lock()
	p.mu.Lock()
	fp, sd, cost, was := p.mu.fps[j], p.side(j), p.cost(j), p.mu.cells[j].open
	chunks, late := p.takeClosed(j), p.takeLateChunk(j)
	p.clear(j)
	p.mu.Unlock()
	h.directory.removeLocked(fp, ref.Index())
	h.directory.mu.Unlock()
	h.index.Remove(roaring.BitmapOf(ref.Index()))

	h.publishLocked([]frame.SeriesDef{d}, []series.Fingerprint{fp})
	p, j = h.page(d.Ref.Index()), d.Ref.Index()%pageSeries
	p.mu.Lock()
	p.setSide(j, sd)
	p.setCost(j, cost)
	if late.open != nil {
		p.addLateChunk(j, late)
	}
	for _, c := range chunks {
		p.addClosed(j, c.stored())
	}
	p.mu.cells[j].open = was
	p.setGate(j)
	p.mu.Unlock()
	return nil
}
