package head

import (
	"math"
	"sync"
	"time"

	"github.com/barograph-db/barograph/storage/series"
)

// Two senders of one series show as a stream of new samples, among which others keep arriving slightly late, or with another value for
// the same time. They collide in many series, so it is enough to watch a few.

const (
	watchedSeries = 64
	// collisionLateness is how far a sample may be behind its series, and collisionAge behind the clock. Others are a backlog.
	collisionLateness = 30_000
	collisionAge      = 60_000
	// A series collides after minCollisions within at least collisionTime, and until none has happened for collisionPause.
	minCollisions  = 4
	collisionTime  = time.Minute
	collisionPause = 70 * time.Second
)

// collisionWatch follows one series at a time. It is locked after a page.
type collisionWatch struct {
	sync.Mutex
	ref         series.Ref
	first, last time.Time
	count       int
	// newest and openLen describe the series' open chunk at the last collision.
	newest  int64
	openLen int
}

func (w *collisionWatch) isIdle(now time.Time) bool { return now.Sub(w.last) > collisionPause }

// watchCollision looks at a sample that is not newer than the last one of its series, before it is stored.
func (b *batch) watchCollision(p *page, ref series.Ref, s series.Sample) {
	j := ref.Index() % pageSeries
	newest, open := p.lastT(j), &p.mu.cells[j].open
	repeatsValue := s.Kind() == series.Float && open.Len() > 0 && math.Float64bits(s.V) == math.Float64bits(open.LastV())
	if newest-s.T > collisionLateness || repeatsValue || s.Stale() {
		return
	}
	if b.now.IsZero() {
		b.now = time.Now()
	}

	w := &b.head.collisions[ref.Index()%watchedSeries]
	if s.T < b.now.UnixMilli()-collisionAge || !w.TryLock() {
		return
	}
	defer w.Unlock()
	isIdle, hasAdvanced := w.isIdle(b.now), w.ref == ref && newest > w.newest
	if !isIdle && !hasAdvanced || b.isDuplicate(p, j, s) {
		return
	}

	// Senders with equal timestamps conflict at each of them. Two nodes do so only once, when one takes over a target.
	isIsolated := s.T == newest && p.openLen(j) > w.openLen+1
	if isIdle || isIsolated {
		w.ref, w.first, w.count = ref, b.now, 0
	}
	w.last, w.newest, w.openLen = b.now, newest, p.openLen(j)
	w.count++
}

// isDuplicate reports whether a chunk of the series has the same sample. It counts nothing.
func (b *batch) isDuplicate(p *page, j uint32, s series.Sample) bool {
	before := b.tally
	b.known(p, j, s)
	found := b.tally.duplicates > before.duplicates
	b.tally = before
	return found
}

// Colliding returns a series that several senders have been writing for a minute.
func (h *Head) Colliding() (series.Labels, bool) {
	now := time.Now()
	for i := range h.collisions {
		w := &h.collisions[i]
		w.Lock()
		ref, collides := w.ref, !w.isIdle(now) && w.count >= minCollisions && w.last.Sub(w.first) >= collisionTime
		w.Unlock()
		if !collides {
			continue
		}
		if ls, ok := h.AppendLabels(nil, ref); ok && !ls.IsDelta() { // Deltas of several processes add up.
			return ls, true
		}
	}
	return nil, false
}
