package wire

import (
	"cmp"
	"slices"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/series"
)

// entry is a series that the other end knows.
type entry struct {
	fingerprint series.Fingerprint
	check       uint64 // another hash of the labels
	number      uint32
}

// stored is a series of this node's storage that the other end knows.
type stored struct {
	generation uint32 // of the reference; 0 if there is none
	number     uint32
}

// Knows reports whether the other end knows the series with this reference in this node's storage.
func (p *Packer) Knows(ref series.Ref) bool {
	i := ref.Index()
	return int(i) < len(p.stored) && p.stored[i].generation == ref.Generation()
}

// walk is a position in the known series. The series of a set come in the order of their fingerprints.
type walk struct {
	part int
	next int
}

// find returns the entry of a series, nil if it is new.
func (w *walk) find(p *Packer, f series.Fingerprint, check uint64) *entry {
	if part := int(f >> (64 - feed.PartitionBits)); part != w.part {
		*w = walk{part: part}
	}
	known := p.known[w.part]
	for w.next < len(known) && known[w.next].fingerprint < f {
		w.next++
	}
	for i := w.next; i < len(known) && known[i].fingerprint == f; i++ {
		if known[i].check == check {
			return &known[i]
		}
	}
	return nil
}

// learn numbers the new series, those that were scraped together one after the other.
func (p *Packer) learn() {
	if len(p.fresh) == 0 {
		return
	}
	byFingerprint := func(a, b int) int { return cmp.Compare(p.items[a].fingerprint, p.items[b].fingerprint) }
	if !slices.IsSortedFunc(p.fresh, byFingerprint) { // They come from the storage.
		slices.SortFunc(p.fresh, byFingerprint)
	}
	at := walk{}
	p.fresh = slices.DeleteFunc(p.fresh, func(i int) bool {
		it := &p.items[i]
		known := at.find(p, it.fingerprint, it.check)
		if known == nil {
			return false
		}
		it.number, it.labels = known.number, nil
		p.store(it)
		return true
	})
	added := slices.Clone(p.fresh)
	slices.SortFunc(p.fresh, func(a, b int) int { return cmp.Or(cmp.Compare(p.items[a].first, p.items[b].first), a-b) })
	for _, i := range p.fresh {
		p.items[i].number = p.next
		p.store(&p.items[i])
		p.next++
	}
	for len(added) > 0 { // They are still in the order of their fingerprints.
		part, n := p.items[added[0]].fingerprint>>(64-feed.PartitionBits), 1
		for n < len(added) && p.items[added[n]].fingerprint>>(64-feed.PartitionBits) == part {
			n++
		}
		old := p.known[part]
		all := make([]entry, 0, len(old)+n)
		for _, i := range added[:n] {
			it := &p.items[i]
			for len(old) > 0 && old[0].fingerprint <= it.fingerprint {
				all, old = append(all, old[0]), old[1:]
			}
			all = append(all, entry{fingerprint: it.fingerprint, check: it.check, number: it.number})
		}
		p.known[part], added = append(all, old...), added[n:]
	}
}

// store notes the number of a series with a reference.
func (p *Packer) store(it *item) {
	if it.ref == 0 {
		return
	}
	if more := int(it.ref.Index()) + 1 - len(p.stored); more > 0 {
		p.stored = append(p.stored, make([]stored, more)...)
	}
	p.stored[it.ref.Index()] = stored{generation: it.ref.Generation(), number: it.number}
}

// order sorts the items by number.
func (p *Packer) order() {
	const sparse = 16
	if len(p.items)*sparse < int(p.next) {
		slices.SortFunc(p.items, func(a, b item) int { return cmp.Compare(a.number, b.number) })
		return
	}
	if cap(p.place) < int(p.next) {
		p.place = make([]int32, p.next+p.next/4)
	}
	place := p.place[:p.next]
	clear(place)
	for i := range p.items {
		place[p.items[i].number] = int32(i + 1)
	}
	sorted := p.sorted[:0]
	for _, i := range place {
		if i > 0 {
			sorted = append(sorted, p.items[i-1])
		}
	}
	p.items, p.sorted = sorted, p.items
}
