package storage

import "github.com/barograph-db/barograph/storage/series"

// shareReadAhead divides the memory of sel.ReadAhead among the parts, in proportion to their selected series. It returns nil if the
// selector has none.
func (db *DB) shareReadAhead(sel series.Selector, parts []*part) []series.ReadAhead {
	if sel.ReadAhead == nil {
		return nil
	}

	counts, total := make([]int64, len(parts)), int64(0)
	for i, listed := range parts {
		for p := range listed.current {
			n, _ := p.EstimateSeries(db.store, sel) // The selection reports errors.
			counts[i] += n
		}
		total += counts[i]
	}

	shares := make([]series.ReadAhead, len(parts))
	for i, count := range counts {
		shares[i] = *sel.ReadAhead
		shares[i].Bytes = int64(float64(sel.ReadAhead.Bytes) * float64(count) / float64(max(total, 1)))
	}
	return shares
}
