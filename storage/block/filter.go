package block

import (
	"bytes"
	"encoding/binary"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/cockroachdb/pebble/v2"
)

// postingsFilter tells which rows of postings have any of some series. It is not safe for concurrent use.
type postingsFilter struct {
	ordinals *roaring.Bitmap // nil means all
	count    uint32          // of the part's series
	words    []uint64        // a bit for each ordinal; made when it is first needed
	listed   []uint32        // the result of listAccepted
}

// accepts reports whether the postings at an iterator have any of the series.
func (f *postingsFilter) accepts(it *pebble.Iterator) (bool, error) {
	if f.ordinals == nil {
		return true, nil
	}
	row, err := it.ValueAndErr()
	if err != nil {
		return false, err
	}
	return f.intersects(row)
}

// intersects is accepts for encoded postings.
func (f *postingsFilter) intersects(b []byte) (bool, error) {
	if areShort(b) {
		accepted, err := f.listAccepted(b)
		return len(accepted) > 0, err
	}
	postings, err := decodePostings(bytes.Clone(b), f.count)
	return err == nil && postings.Intersects(f.ordinals), err
}

// areShort reports whether encoded postings are a few plain arrays. Labels with many values have such postings, and reading them in
// place is several times faster than making a bitmap of them.
func areShort(b []byte) bool {
	const maxBytes = 2 << 10
	return len(b) >= 4 && len(b) < maxBytes && binary.LittleEndian.Uint32(b) == cookieNoRuns
}

// listAccepted returns those of the series that are in short postings. The list is valid until the next call.
func (f *postingsFilter) listAccepted(b []byte) ([]uint32, error) {
	if last, ok := checkPostings(b); !ok || last >= f.count {
		return nil, decodeErrorf("postings are not a bitmap of %d series", f.count)
	}
	if f.ordinals != nil && f.words == nil {
		f.words = make([]uint64, (int(f.count)/containerValues+1)*containerValues/64)
		f.ordinals.WriteDenseTo(f.words)
	}

	// After the cookie and their number, all containers have a head of 4 bytes, then all have an offset of 4 bytes.
	containers := binary.LittleEndian.Uint32(b[4:])
	lows := b[8+8*containers:]
	listed := f.listed[:0]
	for heads := b[8 : 8+4*containers]; len(heads) > 0; heads = heads[4:] {
		high := uint32(binary.LittleEndian.Uint16(heads)) << 16
		for range int(binary.LittleEndian.Uint16(heads[2:])) + 1 {
			ordinal := high | uint32(binary.LittleEndian.Uint16(lows))
			if f.ordinals == nil || f.words[ordinal/64]&(1<<(ordinal%64)) != 0 {
				listed = append(listed, ordinal)
			}
			lows = lows[2:]
		}
	}
	f.listed = listed
	return listed, nil
}
