package chunk

import "github.com/barograph-db/barograph/storage/series"

// Page is the beginning of a selection that may be too large for the memory.
type Page struct {
	// Series are all selected series whose prefixes (see series.PrefixBits) are less than End, sorted by series.Compare.
	Series []Series
	// End is series.Prefixes if this is the last page.
	End int
}

// Paged returns the series of some shards as one set, which holds only one page at a time. fetch returns the first page of the
// shards that are left, with an End beyond the first of them. Paged itself fetches the first page.
func Paged(shards *series.ShardSet, fetch func(left *series.ShardSet) (Page, error)) (SeriesSet, error) {
	first, err := fetch(shards)
	if err != nil {
		return nil, err
	}
	return &pagedSet{all: first.Series, shards: shards, fetch: fetch, end: first.End}, nil
}

type pagedSet struct {
	sliceSet // the current page

	shards *series.ShardSet
	fetch  func(*series.ShardSet) (Page, error)
	end    int
	err    error
}

func (p *pagedSet) Next() bool {
	for !p.sliceSet.Next() {
		p.sliceSet = sliceSet{}
		if p.err != nil || p.end >= series.Prefixes {
			return false
		}

		page, err := p.fetch(p.shards.Between(p.end, series.Prefixes))
		if err != nil {
			p.err = err
			return false
		}
		p.all, p.end = page.Series, page.End
	}
	return true
}

func (p *pagedSet) Err() error { return p.err }
