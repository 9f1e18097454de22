package storage

import "time"

// arrivals tracks which days are still receiving samples or imports. Seals and downsampling wait for those days.
type arrivals struct {
	db *DB

	raw     rawDays // as of the last observation
	imports importBursts
}

// observe notes which days have received samples or imports since the last call.
func (a *arrivals) observe(now int64, newTrial bool) {
	a.raw = a.raw.update(a.countRaw(), now, newTrial)
	a.imports.update(now)
}

// countRaw counts the raw samples of each day that has any.
func (a *arrivals) countRaw() rawDays {
	days := rawDays{}
	add := func(t, samples int64, inHead bool) {
		start := floor(t, dayMillis)
		days[start] = rawDay{samples: days[start].samples + samples, inHead: inHead}
	}
	for _, p := range a.db.parts.snapshot() {
		if m := p.Meta(); widths[m.Part.Tier] == 0 {
			add(m.Part.Start, m.Samples, false)
		}
	}
	for start, samples := range a.db.head.SlotSamples() {
		add(start, samples, true)
	}
	return days
}

// Samples may be written for days that have already passed the raw retention, for example by an import. Such a day is not
// downsampled while its samples are still arriving, since a sample can't be added between the ends of an existing window.

const (
	// quietWait is how long a day must receive no samples before it is downsampled.
	quietWait = 10 * time.Minute
	// maxQuietWait is how long a day that keeps receiving samples waits at most.
	maxQuietWait = 6 * time.Hour
	// monthWait is how long a month must receive no samples before its parts are merged, which rewrites all of it.
	monthWait = time.Hour
)

// rawDay tracks the raw samples of a day.
type rawDay struct {
	samples int64 // in the head and in raw parts
	inHead  bool
	// first and last are when the latest burst of samples began and ended, in ms.
	first, last int64
	// guarded says that the day had raw samples when the clock's trial began. A wrong clock may make such a day look old.
	guarded bool
}

// arriving reports whether more samples are to be expected.
func (d rawDay) arriving(now int64) bool {
	return d.samples > 0 && now-d.last < quietWait.Milliseconds() && now-d.first < maxQuietWait.Milliseconds()
}

// rawDays has, by their start, the days that have raw samples or have received some within monthWait.
type rawDays map[int64]rawDay

// update returns the state after a count of the raw samples of each day, in whose memory it is built. A flush moves samples
// and a seal drops duplicates, so a count only grows when samples arrive.
func (old rawDays) update(counted rawDays, now int64, newTrial bool) rawDays {
	for start, d := range counted {
		was := old[start]
		d.first, d.last, d.guarded = was.first, was.last, was.guarded && was.samples > 0
		switch {
		case newTrial:
			d.first, d.last, d.guarded = now, now, true
		case d.samples <= was.samples:
		case was.samples == 0 || now-was.last >= quietWait.Milliseconds():
			d.first, d.last = now, now
		default:
			d.last = now
		}
		counted[start] = d
	}
	for start, was := range old {
		if _, ok := counted[start]; !ok && !newTrial && now-was.last < monthWait.Milliseconds() {
			counted[start] = rawDay{last: was.last}
		}
	}
	return counted
}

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
		b[start] = burst
		if now-burst.last >= importWait.Milliseconds() {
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
