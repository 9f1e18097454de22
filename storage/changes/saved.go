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

// The format of a saved WriteLog; see docs/formats/remote-write.md.
const (
	savedVersion = 1
	savedHeader  = 1 + 8 + 8
	savedBucket  = 8 + 8 + 8
	// MaxSavedBytes is more than Save ever returns.
	MaxSavedBytes = 1 << 20
)

var errSaved = errors.New("the saved log of writes is damaged, or of a later release")

// Save encodes the log, in which no batch may be open.
func (w *WriteLog) Save() []byte {
	l := w.log
	l.mu.Lock()
	defer l.mu.Unlock()
	buckets := []bucket{l.mu.rest}
	for _, r := range l.mu.rings {
		buckets = append(buckets, r.buckets...)
	}
	buckets = slices.DeleteFunc(buckets, func(b bucket) bool { return b.count == 0 })
	slices.SortFunc(buckets, func(a, b bucket) int { return cmp.Compare(a.Mint, b.Mint) })
	le := binary.LittleEndian
	out := le.AppendUint64(le.AppendUint64([]byte{savedVersion}, l.life), l.mu.count)
	for _, b := range buckets {
		out = le.AppendUint64(le.AppendUint64(le.AppendUint64(out, uint64(b.Mint)), uint64(b.Maxt)), b.count)
	}
	return le.AppendUint32(out, crc32.ChecksumIEEE(out))
}

// ResumeWriteLog continues the life of a saved log. Its count leaps to the present in nanoseconds: if the disk was rolled back,
// readers hold stamps beyond the saved count, and new writes must still come after those.
func ResumeWriteLog(saved []byte, now time.Time) (*WriteLog, error) {
	le, end := binary.LittleEndian, len(saved)-crc32.Size
	if end < savedHeader || end > MaxSavedBytes || (end-savedHeader)%savedBucket != 0 || saved[0] != savedVersion ||
		crc32.ChecksumIEEE(saved[:end]) != le.Uint32(saved[end:]) {
		return nil, errSaved
	}
	w := NewWriteLog()
	l, count := w.log, le.Uint64(saved[9:])
	l.life, l.mu.count = le.Uint64(saved[1:]), max(count, uint64(max(now.UnixNano(), 0)))
	for b := range slices.Chunk(saved[savedHeader:end], savedBucket) {
		s, at := series.Span{Mint: int64(le.Uint64(b)), Maxt: int64(le.Uint64(b[8:]))}, le.Uint64(b[16:])
		if s.Mint > s.Maxt || at == 0 || at > count {
			return nil, errSaved
		}
		l.noteLocked(0, s, at)
	}
	return w, nil
}
