package storage

import "time"

// A large import adds a part to a day or month with every request. Merging them whenever there are more than overlayParts would
// rewrite the day again and again, at a cost that grows with the square of its size. So as long as
// imports keep arriving, a day is merged only when it has doubled.

const (
	// importWait is how long after the last import for a day no more are expected.
	importWait = 2 * time.Minute
	// maxImportedParts is the number of parts above which a day or month is merged in any case, since each costs every query.
	maxImportedParts = 1024
)

// mergeDuringImport reports whether parts should be merged although more are arriving. bytes is the size of all of them.
func mergeDuringImport(parts int, bytes, largest int64) bool {
	return parts > maxImportedParts || parts > overlayParts && bytes >= 2*largest
}

// importBursts has the days that have received imports within importWait, by their start. A month counts as its first day.
type importBursts map[int64]importBurst

type importBurst struct {
	// first and last are when maintenance saw the first import since the last merge, and the latest one, in ms.
	first, last int64
	// unseen says that there was an import since the last update.
	unseen bool
}

func (b importBursts) add(start int64) {
	burst := b[start]
	burst.unseen = true
	b[start] = burst
}

// update dates the imports since the last call, and forgets the days that have become quiet.
func (b importBursts) update(now int64) {
	for start, burst := range b {
		if burst.unseen || now < burst.last { // The clock may have been set back.
			burst.last, burst.unseen = now, false
		}
		if burst.first == 0 || now < burst.first {
			burst.first = now
		}
		if b[start] = burst; now-burst.last >= importWait.Milliseconds() {
			delete(b, start)
		}
	}
}

// arriving reports whether more imports are to be expected for a day. A trickle delays its merge by at most maxQuietWait.
func (b importBursts) arriving(start, now int64) bool {
	burst, ok := b[start]
	return ok && now-burst.first < maxQuietWait.Milliseconds()
}

// merged restarts maxQuietWait for the days that start in a range.
func (b importBursts) merged(start, end int64) {
	for day, burst := range b {
		if start <= day && day < end {
			burst.first = burst.last
			b[day] = burst
		}
	}
}
