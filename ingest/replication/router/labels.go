package router

import (
	"bytes"

	"github.com/barograph-db/barograph/storage/series"
)

// locate returns where the labels of a series are: the table's copy, or else the reference under which the local store may
// still have them. Both are zero if they are known to be gone.
func (t *table) locate(ref series.Ref) (copied series.Labels, local series.Ref) {
	p, c := t.cell(ref)
	if p == nil {
		return nil, 0
	}

	p.mu.RLock()
	defer p.mu.RUnlock()
	if !c.is(ref) {
		return nil, 0
	}
	if ls := p.copyLocked(ref.Index()); ls != nil {
		return ls, 0
	}
	return nil, series.Ref(c.local.Load())
}

// labels returns the labels of a series, nil if it was evicted or is an orphan. They may be kept.
func (t *table) labels(ref series.Ref) series.Labels {
	ls, local := t.locate(ref)
	if local != 0 {
		t.readLocal(local, func(stored series.Labels) { ls = cloneLabels(stored) })
	}
	return ls
}

// hasLabels reports whether a series has the labels ls, and whether its labels are known at all. It allocates nothing.
func (t *table) hasLabels(ref series.Ref, ls series.Labels) (equal, known bool) {
	compare := func(actual series.Labels) {
		known = true
		equal = bytes.Equal(actual, ls)
	}
	switch copied, local := t.locate(ref); {
	case copied != nil:
		compare(copied)
	case local != 0:
		t.readLocal(local, compare)
	}
	return equal, known
}

// readLocal calls use with the labels of a series if the local store still has it. They are valid during the call.
func (t *table) readLocal(local series.Ref, use func(series.Labels)) {
	buf := t.buffers.Get().(*series.Labels)
	defer t.buffers.Put(buf)
	if ls, ok := t.localLabels((*buf)[:0], local); ok {
		*buf = ls
		use(ls)
	}
}

// releaseCopy drops the copy of a series' labels if the local store has them.
func (t *table) releaseCopy(ref series.Ref) {
	if t.localLabels == nil {
		return
	}

	p, c := t.cell(ref)
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.is(ref) && c.local.Load() != 0 {
		t.dropCopyLocked(p, ref.Index())
	}
}

// keepCopyLocked copies the labels for an index of p that has none.
func (t *table) keepCopyLocked(p *page, index uint32, ls series.Labels) {
	if p.mu.copies == nil {
		p.mu.copies = new([pageSeries]series.Labels)
	}
	p.mu.copies[index%pageSeries] = cloneLabels(ls)
	p.mu.copied++
	t.bytes.Add(int64(len(ls)))
}

// dropCopyLocked drops the copy at an index of p, if there is one.
func (t *table) dropCopyLocked(p *page, index uint32) {
	ls := p.copyLocked(index)
	if ls == nil {
		return
	}

	t.bytes.Add(-int64(len(ls)))
	p.mu.copies[index%pageSeries] = nil
	p.mu.copied--
	if p.mu.copied == 0 {
		p.mu.copies = nil
	}
}

// copyLocked returns the copy at an index, nil if there is none.
func (p *page) copyLocked(index uint32) series.Labels {
	if p.mu.copies == nil {
		return nil
	}
	return p.mu.copies[index%pageSeries]
}

// cloneLabels never returns nil, which stands for unknown labels.
func cloneLabels(ls series.Labels) series.Labels { return append(series.Labels{}, ls...) }
