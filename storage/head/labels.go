package head

import (
	"github.com/RoaringBitmap/roaring/v2"

	"github.com/barograph-db/barograph/storage/index"
	"github.com/barograph-db/barograph/storage/series"
)

// LabelNames returns the sorted label names of the series that Select would return, except those in known, which is sorted.
// It reads no file, so a spilled chunk counts for the time range of its sheet, which is within its slot.
func (h *Head) LabelNames(sel series.Selector, known []string) ([]string, error) {
	if h.slots.beginAfter(sel.Maxt) {
		return nil, nil
	}
	search, err := h.labelSearch(sel, known)
	if err != nil {
		return nil, err
	}
	return h.index.LabelNames(search)
}

// LabelValues is LabelNames for the values of a label.
func (h *Head) LabelValues(name string, sel series.Selector, known []string) ([]string, error) {
	if h.slots.beginAfter(sel.Maxt) {
		return nil, nil
	}
	filter, selecting := index.SplitMatchers(name, sel.Matchers)
	sel.Matchers = selecting
	search, err := h.labelSearch(sel, known)
	if err != nil {
		return nil, err
	}
	search.Filter = filter
	return h.index.LabelValues(name, search)
}

func (h *Head) labelSearch(sel series.Selector, known []string) (index.LabelSearch, error) {
	present, within, err := h.present(sel)
	return index.LabelSearch{Within: within, Known: known, Present: present, Take: sel.Take}, err
}

// present returns the matching series, nil for all, and a way to check which series have samples in the time range.
func (h *Head) present(sel series.Selector) (p index.Present, within *roaring.Bitmap, err error) {
	generation := h.generation.Load() // A later series with the index of a match does not count.
	if len(sel.Matchers) > 0 {
		if within, err = index.Select(h.matching(sel.Take), sel.Matchers); err != nil {
			return p, nil, err
		}
	}
	has := func(p *page, j uint32) bool {
		gen := p.mu.cells[j].gen
		return gen != 0 && gen <= generation && p.overlaps(j, sel.Mint, sel.Maxt)
	}
	p.Has = func(id uint32) bool {
		p := h.page(id)
		if p == nil {
			return false
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		return has(p, id%pageSeries)
	}
	p.Warm = h.warm
	p.All = func() *roaring.Bitmap {
		all := roaring.New()
		var ids []uint32
		for number, p := range *h.pages.Load() {
			if p == nil {
				continue
			}
			ids = ids[:0]
			p.mu.Lock()
			for j := range uint32(pageSeries) {
				if has(p, j) {
					ids = append(ids, uint32(number)*pageSeries+j)
				}
			}
			p.mu.Unlock()
			all.AddMany(ids)
		}
		return all
	}
	return p, within, nil
}
