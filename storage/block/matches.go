package block

import (
	"fmt"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/index"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// matchSet is the cached result of evaluating matchers. The estimates, slices and batches of a query all need the same.
type matchSet struct {
	matchers string
	hidden   *series.ShardSet // of the part at that time
	ordinals *roaring.Bitmap
}

func (m *matchSet) size() int64 { return int64(len(m.matchers)) + bitmapSize(m.ordinals) }

// matchesSection is the section of these entries in the cache; the index has no such section. They are keyed by a hash of the
// matchers.
const matchesSection keys.Section = 0xfc

// matching returns the series that match and are not hidden, whatever their times and shards. The result is read-only.
func (p *Part) matching(r pebble.Reader, sel series.Selector) (*roaring.Bitmap, error) {
	text, hidden := series.AppendMatchersKey(nil, sel.Matchers), p.hidden.Load()
	key := cacheKey{part: p.meta.Part, section: matchesSection, block: hashSelector(text, nil)}
	if m, ok := p.cache.get(key).(*matchSet); ok {
		if m.matchers == string(text) && m.hidden == hidden {
			return m.ordinals, nil
		}
		p.cache.forget(key)
	}

	src, err := p.source(r, sel.Take)
	if err != nil {
		return nil, err
	}
	defer src.close()
	ordinals, err := index.Select(index.Guard(src, src.check), sel.Matchers)
	if err != nil {
		return nil, fmt.Errorf("select from part %s: %w", p.meta.Part, err)
	}

	m := &matchSet{matchers: string(text), hidden: hidden, ordinals: ordinals}
	if !sel.Bulk && p.cache.fits(m.size()) {
		// An intersection keeps the memory of its first operand.
		m.ordinals = ordinals.Clone()
		m.ordinals.CloneCopyOnWriteContainers()
		p.cache.put(key, m)
	}
	return ordinals, nil
}

// areRare reports whether some series are so few that reading their rows is cheaper than reading the postings of days.
func (p *Part) areRare(ordinals *roaring.Bitmap) bool {
	const seriesPerRow = 8 << 10 // The postings of so many series are about as large as the block around one row.
	return int64(ordinals.GetCardinality())*seriesPerRow < p.meta.Series
}
