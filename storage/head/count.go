package head

import (
	"github.com/RoaringBitmap/roaring/v2"

	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/series"
)

// Count counts the series of some shards, for a ranking with that many entries; nil means all shards. The times are those of
// the whole head.
func (h *Head) Count(shards *series.ShardSet, ranking int, take func(int64) error) (*cardinality.Counts, error) {
	if take == nil {
		take = func(int64) error { return nil }
	}
	var only *roaring.Bitmap
	chunks := h.metrics.closed.Load()
	if shards != nil {
		var err error
		if only, chunks, err = h.within(shards, take); err != nil {
			return nil, err
		}
	}
	c, err := h.index.Count(only, cardinality.Of(ranking), take)
	if err != nil {
		return nil, err
	}
	c.Chunks = uint64(max(chunks, 0))
	c.MinTime, c.MaxTime = h.OldestSample(), h.maxTime.Load()
	return c, nil
}

// within returns the series of the shards and the number of their closed chunks.
func (h *Head) within(shards *series.ShardSet, take func(int64) error) (*roaring.Bitmap, int64, error) {
	only, chunks := roaring.New(), int64(0)
	sel := everything
	sel.Shards = shards
	g := h.newGather(sel)
	var ids []uint32
	for number, p := range *h.pages.Load() {
		if p == nil {
			continue
		}
		const idBytes = 2 // in a bitmap that is not very sparse
		if err := take(idBytes * pageSeries); err != nil {
			return nil, 0, err
		}
		g.reuse()
		labels, err := g.lock(p, wholePage[:])
		if err != nil {
			return nil, 0, err
		}
		ids = ids[:0]
		for j := range uint32(pageSeries) {
			if !g.exists(p, j) {
				continue
			}
			ids = append(ids, uint32(number*pageSeries)+j)
			for range p.closed(j) {
				chunks++
			}
			for range g.spilled(j) {
				chunks++
			}
		}
		p.mu.Unlock()
		labels.Close()
		only.AddMany(ids)
	}
	return only, chunks, nil
}

// ActiveWith returns the number of series in some shards that have all the labels; nil means all shards. Only with shards does
// its cost grow with the number of these series.
func (h *Head) ActiveWith(ls series.Labels, shards *series.ShardSet) (n int) {
	if shards == nil {
		return h.index.CountWith(ls)
	}
	var ids *roaring.Bitmap
	for name, value := range ls.All() {
		with, _ := h.index.Postings(string(name), string(value)) // An index in memory has no errors.
		if with == nil {
			return 0
		}
		if ids != nil {
			with = roaring.And(ids, with)
		}
		ids = with
	}
	if ids == nil {
		ids = h.index.All()
	}
	for it := ids.Iterator(); it.HasNext(); {
		number := it.PeekNext() / pageSeries
		p := h.page(it.PeekNext())
		p.mu.Lock()
		for it.HasNext() && it.PeekNext()/pageSeries == number {
			if j := it.Next() % pageSeries; p.mu.cells[j].gen != 0 && shards.Has(p.mu.fps[j]) {
				n++
			}
		}
		p.mu.Unlock()
	}
	return n
}
