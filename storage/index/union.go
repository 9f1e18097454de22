package index

import "github.com/RoaringBitmap/roaring/v2"

const (
	// firstPostings is the number of postings that a Union joins as bitmaps, however short they are. A bitset would cost more for
	// a few short ones in a large index.
	firstPostings = 8
	// longPostings is the length from which postings are joined as a bitmap, rather than series by series.
	longPostings = 1024
)

// Union joins the postings of values of one label.
//
// A label may have as many values as there are series, and a bitmap costs hundreds of bytes and several allocations even for a single
// series. So short postings only set bits in a plain bitset, which becomes a bitmap once. The postings of a label are disjoint,
// so the memory is at most a few bytes for each series of the source.
type Union struct {
	// within has the series that matter; nil means all. The result may have others too.
	within  *roaring.Bitmap
	bitmaps []*roaring.Bitmap
	bitset  []uint64
}

// AddSeries adds a list of series, which it does not keep.
func (u *Union) AddSeries(ids []uint32) {
	if len(u.bitmaps) < firstPostings {
		u.bitmaps = append(u.bitmaps, roaring.BitmapOf(ids...))
		return
	}
	for _, id := range ids {
		u.set(id)
	}
}

// AddBitmap adds the series of a bitmap, which must not change afterwards.
func (u *Union) AddBitmap(b *roaring.Bitmap) {
	if u.within != nil && !u.within.Intersects(b) {
		return
	}
	if len(u.bitmaps) >= firstPostings && b.GetCardinality() < longPostings {
		b.Iterate(func(id uint32) bool {
			u.set(id)
			return true
		})
		return
	}

	// The series that matter are often far fewer than those of a value, and then cheaper to join.
	if u.within != nil {
		b = roaring.And(u.within, b)
	}
	u.bitmaps = append(u.bitmaps, b)
}

func (u *Union) set(id uint32) {
	word := int(id / 64)
	if word >= len(u.bitset) {
		u.bitset = append(u.bitset, make([]uint64, word+1-len(u.bitset))...)
	}
	u.bitset[word] |= 1 << (id % 64)
}

// bitmap returns the series that were added. The caller owns the result.
func (u *Union) bitmap() *roaring.Bitmap {
	if len(u.bitset) == 0 {
		return roaring.FastOr(u.bitmaps...)
	}
	return roaring.FastOr(append(u.bitmaps, roaring.FromDense(u.bitset, true))...)
}
