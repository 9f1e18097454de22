package changes

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/barograph-db/barograph/storage/series"
)

// Stamp is a moment in the life of a store. The zero value is before every life.
type Stamp struct {
	Life  uint64 // identifies the time from opening to closing the store
	Count uint64 // number of changes so far
}

// MaxSpans is the maximum number of ranges that Since returns; if there are more, the oldest are joined.
const MaxSpans = 32

const (
	second = 1000
	day    = 86_400 * second
	// resolution is the width of the finest buckets, except for those of Journal.Writes.
	resolution = 10 * second
	// maxBuckets is the maximum number of buckets that a change updates; longer changes go to wider buckets.
	maxBuckets = 32
)

// Log records changes.
type Log struct {
	life uint64
	mu   struct {
		sync.Mutex
		count uint64
		times timeline
		late  *lateLog // nil before the first late append
	}
}

// timeline has the count of the last change of each sample time.
type timeline struct {
	rings []ring // by increasing width
	rest  bucket
}

// ring has buckets for the newest time ranges.
type ring struct {
	width   int64
	buckets []bucket // by number, modulo the length
	newest  uint64   // highest count of all buckets
}

// bucket has the last change of some times. A count of 0 means never.
type bucket struct {
	series.Span
	count uint64
}

// New returns an empty log with a new life.
func New() *Log {
	l := &Log{life: newLife()}
	l.mu.times = newTimeline()
	return l
}

// newLife returns a random odd number. Even ones are left for the zero Stamp and for Origin.
func newLife() uint64 { return rand.Uint64() | 1 }

// newTimeline returns a timeline with the usual rings, after any finer ones.
func newTimeline(finer ...ring) timeline {
	return timeline{rings: append(finer, newRing(resolution, 2048), newRing(300*second, 2048), newRing(day, 1024))}
}

func newRing(width int64, buckets int) ring {
	return ring{width: width, buckets: make([]bucket, buckets)}
}

// Add records that samples in these ranges have changed.
func (l *Log) Add(spans ...series.Span) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.count++
	l.mu.times.add(spans, l.mu.count)
}

func (l *timeline) add(spans []series.Span, count uint64) {
	for _, s := range spans {
		if s.Mint <= s.Maxt {
			l.note(0, s, count)
		}
	}
}

// note records a change in the ring with that number, or in a wider one.
func (l *timeline) note(number int, s series.Span, count uint64) {
	if number == len(l.rings) {
		l.rest.widen(s, count)
		return
	}
	r := &l.rings[number]
	first, last := r.number(s.Mint), r.number(s.Maxt)
	if uint64(last-first) >= maxBuckets {
		l.note(number+1, s, count)
		return
	}
	for n := first; n <= last; n++ {
		at, times := &r.buckets[uint64(n)%uint64(len(r.buckets))], r.span(n)
		switch {
		case at.count == 0 || at.Span == times:
		case at.Mint > times.Mint: // The ring has moved on to newer times.
			l.note(number+1, times, count)
			continue
		default:
			l.note(number+1, at.Span, at.count)
			at.count = 0
		}
		at.Span, at.count = times, max(at.count, count)
		r.newest = max(r.newest, count)
	}
}

func (b *bucket) widen(s series.Span, count uint64) {
	if b.count > 0 {
		s = series.Span{Mint: min(b.Mint, s.Mint), Maxt: max(b.Maxt, s.Maxt)}
	}
	b.Span, b.count = s, max(b.count, count)
}

// number returns the number of the bucket for t.
func (r *ring) number(t int64) int64 {
	n := t / r.width
	if t%r.width < 0 {
		n--
	}
	return n
}

// span returns the range of the bucket with that number, clipped to valid times.
func (r *ring) span(n int64) series.Span {
	s := series.Always()
	if n >= math.MinInt64/r.width {
		s.Mint = n * r.width
	}
	if n < math.MaxInt64/r.width {
		s.Maxt = n*r.width + r.width - 1
	}
	return s
}

// Since returns the current stamp and the times that changed between since and now, in order and disjoint. If since is from
// another life, everything may have changed.
func (l *Log) Since(since Stamp) (now Stamp, changed []series.Span) { return l.SinceFor(since, nil) }

// SinceFor is like Since, but may leave out changes that concern none of the metrics, unless the list is empty.
func (l *Log) SinceFor(since Stamp, metrics []Metric) (now Stamp, changed []series.Span) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now = Stamp{Life: l.life, Count: l.mu.count}
	switch {
	case since.Life != l.life:
		return now, []series.Span{series.Always()}
	case since.Count == now.Count:
		return now, nil
	}
	return now, Join(append(l.mu.times.after(since.Count), l.mu.late.after(since.Count, metrics)...))
}

// after returns the times with changes after a count. The ranges may overlap, and are in any order.
func (l *timeline) after(count uint64) (changed []series.Span) {
	for i := range l.rings {
		r := &l.rings[i]
		if r.newest <= count {
			continue
		}
		for _, b := range r.buckets {
			if b.count > count {
				changed = append(changed, b.Span)
			}
		}
	}
	if l.rest.count > count {
		changed = append(changed, l.rest.Span)
	}
	return changed
}

// Join sorts ranges and joins those that touch, and the oldest if there are too many. It reuses the slice.
func Join(spans []series.Span) []series.Span {
	out := joinTouching(spans)
	if extra := len(out) - MaxSpans; extra > 0 {
		out[extra].Mint = out[0].Mint
		out = out[extra:]
	}
	return out
}

// joinTouching sorts ranges and joins those that touch. It reuses the slice.
func joinTouching(spans []series.Span) []series.Span {
	slices.SortFunc(spans, func(a, b series.Span) int { return cmp.Compare(a.Mint, b.Mint) })
	out := spans[:0]
	for _, s := range spans {
		if n := len(out); n > 0 && (out[n-1].Maxt == math.MaxInt64 || s.Mint <= out[n-1].Maxt+1) {
			out[n-1].Maxt = max(out[n-1].Maxt, s.Maxt)
			continue
		}
		out = append(out, s)
	}
	return out
}
