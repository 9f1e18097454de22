package changes

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/barograph-db/barograph/storage/series"
)

// Cause says why samples have changed. The values are stored.
type Cause uint8

// The causes.
const (
	Written   Cause = iota // appended, except as hints
	Added                  // by hints, backfills and repairs
	Copied                 // from other nodes, when a shard moves
	Rewritten              // deleted, downsampled, expired or quarantined
	causes
)

// maxLives is the number of restarts after which a stamp becomes unknown.
const maxLives = 1024

// Origin returns the stamp of the moment at which a store was empty. A journal that began later does not know it.
func Origin() Stamp { return Stamp{Life: 2} }

// Unknown reports whether spans are the response to an unknown stamp.
func Unknown(spans []series.Span) bool { return len(spans) == 1 && spans[0] == series.Always() }

// History has the times that have changed since a stamp, by cause. Each list is in order and disjoint.
type History struct {
	Now Stamp
	// Added includes what was written. If the stamp is unknown, it covers all times.
	Added, Copied, Rewritten []series.Span
}

// Journal records changes with their causes, and can be recovered from the WAL.
type Journal struct {
	// salt sets the stamps of History apart from those of Writes, which alone ResumeWrites continues. It is even.
	salt uint64
	// fromOrigin says that the store was empty when the journal began.
	fromOrigin bool

	mu struct {
		sync.Mutex
		lives   []life // never empty; the last one is the current one
		count   uint64 // of the last entry
		durable bool
		synced  uint64   // count of the last entry on disk, if the journal is durable
		open    []*Entry // between Begin and End, by count
		times   [causes]timeline
	}
}

// life is the time from opening to closing a store. It has the counts from first up to the first one of the next life.
type life struct{ id, first uint64 }

// Entry is one change.
type Entry struct {
	Cause Cause
	// Spans has at most MaxSpans ranges. It must not be modified after Begin.
	Spans []series.Span

	count uint64
	// life is set until an entry of this life is known to be on disk.
	life uint64
}

// Count returns the number that Begin has given the entry.
func (e *Entry) Count() uint64 { return e.count }

func (e *Entry) String() string {
	names := [causes]string{"written", "added", "copied", "rewritten"}
	return fmt.Sprintf("change %d: %s %v", e.count, names[e.Cause], e.Spans)
}

// NewJournal returns a volatile journal that knows no earlier stamps. empty says that the store has no samples.
func NewJournal(empty bool) *Journal {
	j := &Journal{salt: rand.Uint64() &^ 1, fromOrigin: empty}
	j.mu.lives = []life{{id: newLife()}}
	j.mu.times[Written] = newTimeline(newRing(second, 4096))
	for cause := Added; cause < causes; cause++ {
		j.mu.times[cause] = newTimeline()
	}
	return j
}

// Persist makes the journal durable. The caller has just logged a snapshot, and logs each entry from now on.
func (j *Journal) Persist() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.durable = true
	j.mu.synced = j.mu.count
}

// Count returns the count of the last entry.
func (j *Journal) Count() uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.mu.count
}

// Begin announces a change before any of it becomes readable. Entries must be logged in the order of these calls.
func (j *Journal) Begin(e *Entry) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.count++
	e.count = j.mu.count
	if current := j.mu.lives[len(j.mu.lives)-1]; j.mu.synced < current.first {
		e.life = current.id
	}
	j.mu.open = append(j.mu.open, e)
}

// End records the times of an entry that have really changed, once all of them are readable.
func (j *Journal) End(e *Entry, changed []series.Span) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.times[e.Cause].add(changed, e.count)
	j.mu.open = slices.DeleteFunc(j.mu.open, func(o *Entry) bool { return o == e })
}

// Synced records that the WAL is on disk up to an entry.
func (j *Journal) Synced(e *Entry) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.synced = max(j.mu.synced, e.count)
}

// Acknowledged returns the stamp of the last entry that was passed to Synced, or recovered. The journal must be durable.
func (j *Journal) Acknowledged() Stamp {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.stampLocked()
}

// Knows reports whether a stamp of Acknowledged or Writes is a moment in the past of this journal.
func (j *Journal) Knows(s Stamp) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.knowsLocked(s)
}

// Writes returns the current stamp, and the seconds that were written after since, in order and disjoint. If since is unknown,
// these are all times.
func (j *Journal) Writes(since Stamp) (now Stamp, written []series.Span) {
	j.mu.Lock()
	now = j.stampLocked(Written)
	if j.knowsLocked(since) {
		written = j.afterLocked(Written, since.Count)
	} else {
		written = []series.Span{series.Always()}
	}
	j.mu.Unlock()

	return now, JoinClosest(written)
}

// History returns all changes after since, with a resolution of ten seconds. Its stamps are not those of Writes.
func (j *Journal) History(since Stamp) History {
	if since != Origin() {
		since.Life ^= j.salt
	}

	var changed [causes][]series.Span
	j.mu.Lock()
	now := j.stampLocked(Written, Added, Copied, Rewritten)
	if j.knowsLocked(since) {
		for cause := range causes {
			changed[cause] = j.afterLocked(cause, since.Count)
		}
	} else {
		changed[Added] = []series.Span{series.Always()}
	}
	j.mu.Unlock()

	coarse := ring{width: resolution}
	for _, s := range changed[Written] {
		first, last := coarse.span(coarse.number(s.Mint)), coarse.span(coarse.number(s.Maxt))
		changed[Added] = append(changed[Added], series.Span{Mint: first.Mint, Maxt: last.Maxt})
	}
	now.Life ^= j.salt
	return History{Now: now, Added: JoinClosest(changed[Added]), Copied: JoinClosest(changed[Copied]), Rewritten: JoinClosest(changed[Rewritten])}
}

// stampLocked returns the latest stamp up to which all entries of some causes are readable, and would survive a crash.
func (j *Journal) stampLocked(of ...Cause) Stamp {
	count := j.mu.count
	if j.mu.durable {
		count = j.mu.synced
	}
	for _, e := range j.mu.open {
		if slices.Contains(of, e.Cause) {
			count = min(count, e.count-1)
		}
	}

	i := len(j.mu.lives) - 1
	for i > 0 && j.mu.lives[i].first > count {
		i--
	}
	return Stamp{Life: j.mu.lives[i].id, Count: count}
}

// knowsLocked reports whether a stamp is a moment in the past of this journal.
func (j *Journal) knowsLocked(s Stamp) bool {
	if s == Origin() {
		return j.fromOrigin
	}
	end := j.mu.count
	for _, l := range slices.Backward(j.mu.lives) {
		if l.id == s.Life {
			return s.Count <= end
		}
		end = l.first - 1
	}
	return false
}

// afterLocked returns the times of the entries of a cause that come after a count, or are open.
func (j *Journal) afterLocked(cause Cause, count uint64) []series.Span {
	spans := j.mu.times[cause].after(count)
	for _, e := range j.mu.open {
		if e.Cause == cause {
			spans = append(spans, e.Spans...)
		}
	}
	return spans
}
