package changes

import (
	"cmp"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/series"
)

// The format in which a volatile Journal keeps its writes across a clean restart; see docs/formats/remote-write.md.
const (
	savedVersion = 1
	savedHeader  = 1 + 8 + 8
	savedBucket  = 8 + 8 + 8
	// MaxSavedBytes is more than SaveWrites ever returns.
	MaxSavedBytes = 1 << 20
)

var errSaved = errors.New("the saved log of writes is damaged, or of a later release")

// SaveWrites encodes what Writes reports, as release 0.4.0 does. The journal must be volatile, and have no open entry.
func (j *Journal) SaveWrites() []byte {
	j.mu.Lock()
	defer j.mu.Unlock()
	written := &j.mu.times[Written]
	buckets := []bucket{written.rest}
	for _, r := range written.rings {
		buckets = append(buckets, r.buckets...)
	}
	buckets = slices.DeleteFunc(buckets, func(b bucket) bool { return b.count == 0 })
	slices.SortFunc(buckets, func(a, b bucket) int { return cmp.Compare(a.Mint, b.Mint) })
	le := binary.LittleEndian
	out := le.AppendUint64(le.AppendUint64([]byte{savedVersion}, j.mu.lives[0].id), j.mu.count)
	for _, b := range buckets {
		out = le.AppendUint64(le.AppendUint64(le.AppendUint64(out, uint64(b.Mint)), uint64(b.Maxt)), b.count)
	}
	return le.AppendUint32(out, crc32.ChecksumIEEE(out))
}

// ResumeWrites continues from SaveWrites. The count leaps to the present in nanoseconds: if the disk was rolled back,
// readers hold stamps beyond the saved count, and new writes must still come after those. Earlier stamps of History are unknown.
func ResumeWrites(saved []byte, now time.Time) (*Journal, error) {
	le, end := binary.LittleEndian, len(saved)-crc32.Size
	if end < savedHeader || end > MaxSavedBytes || (end-savedHeader)%savedBucket != 0 || saved[0] != savedVersion ||
		crc32.ChecksumIEEE(saved[:end]) != le.Uint32(saved[end:]) {
		return nil, errSaved
	}
	j := NewJournal(false)
	count := le.Uint64(saved[9:])
	j.mu.lives[0].id = le.Uint64(saved[1:])
	j.mu.count = max(count, uint64(max(now.UnixNano(), 0)))
	for b := range slices.Chunk(saved[savedHeader:end], savedBucket) {
		s, at := series.Span{Mint: int64(le.Uint64(b)), Maxt: int64(le.Uint64(b[8:]))}, le.Uint64(b[16:])
		if s.Mint > s.Maxt || at == 0 || at > count {
			return nil, errSaved
		}
		j.mu.times[Written].note(0, s, at)
	}
	return j, nil
}
