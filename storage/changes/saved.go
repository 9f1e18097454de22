package changes

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/series"
)

// The format in which release 0.4.0 has kept its writes across a clean restart; see docs/internals/formats/remote-write.md.
const (
	savedVersion = 1
	savedHeader  = 1 + 8 + 8
	savedBucket  = 8 + 8 + 8
	// MaxSavedBytes is more than it ever saved.
	MaxSavedBytes = 1 << 20
)

var errSaved = errors.New("the saved log of writes is damaged, or of a later release")

// ResumeWrites continues from a saved log. The count leaps to the present in nanoseconds: if the disk was rolled back,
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
