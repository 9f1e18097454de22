package storage

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/summaries"
)

// part is a flushed part in use.
type part struct {
	*block.Part
	// days has the same as windows of a day; nil if there is none.
	days *block.Part
	// daysCorrupt is set once days has been found corrupt. It is then not read any more, and the part is rewritten.
	daysCorrupt atomic.Bool
	// use is read-locked while the part is read, and locked to remove it.
	use sync.RWMutex
	// gone and successors are guarded by use.
	gone       bool
	successors []*part // have the samples of a removed part: usually one, and none if the samples are gone
	// reclaimed says that no more space of hidden shards can be freed in the part. Guarded by maintenance.
	reclaimed bool
	// swept is nil until the part has been inspected for expired samples.
	swept atomic.Pointer[inspection]
	// deletions are those of the latest read; nil before the first.
	deletions atomic.Pointer[deletions]
	// matchedSeries counts the matches of a series against an unresolved tombstone, since one was last resolved.
	matchedSeries atomic.Int64
	// id is its summaries.PartID.
	id atomic.Uint32
}

func (db *DB) newPart(m block.Meta) *part {
	p := &part{Part: block.Open(m, db.cache)}
	p.id.Store(db.lastSummaryID.Add(1))
	return p
}

func (p *part) summaryID() summaries.PartID { return summaries.PartID(p.id.Load()) }

// flushed reports whether the part has samples that came through the log, unlike an imported one.
func (p *part) flushed() bool { return p.Meta().FlushedBefore != 0 || p.Meta().FlushedSegment != 0 }

// hide hides shards of a part, also in its days. Its cached summaries still have them, so it gets another ID.
func (db *DB) hide(p *part, shards *series.ShardSet) {
	p.Hide(shards)
	if p.days != nil {
		p.days.Hide(shards)
	}
	p.id.Store(db.lastSummaryID.Add(1))
}

// current yields the parts that have p's samples now: itself, or its successors. Each is read-locked while it is yielded.
func (p *part) current(yield func(*part) bool) { p.visit(yield) }

func (p *part) visit(yield func(*part) bool) (more bool) {
	p.use.RLock()
	if !p.gone {
		defer p.use.RUnlock()
		return yield(p)
	}
	successors := p.successors
	p.use.RUnlock()

	for _, next := range successors {
		if !next.visit(yield) {
			return false
		}
	}
	return true
}

// partList has the existing parts, sorted by start and sequence number. A snapshot of it stays valid: see part.current.
type partList struct {
	mu struct {
		sync.RWMutex
		parts []*part // immutable; replaced as a whole
	}
	// nextSeq is the sequence number of the next parts to be written. DB.maintenance guards it.
	nextSeq uint32
	// builds has the imports that have a sequence number, but whose parts are not in the list yet. Each channel is closed when its
	// import ends. DB.maintenance guards the map, so others only ever find moves in it.
	builds map[uint32]chan struct{}
}

func (l *partList) snapshot() []*part {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.mu.parts
}

// takeSeq returns a new sequence number. The caller holds DB.maintenance.
func (l *partList) takeSeq() uint32 {
	l.nextSeq++
	return l.nextSeq - 1
}

// beginBuild is takeSeq for an import, which calls end once it has added its parts or has failed. The caller of both holds
// DB.maintenance.
func (l *partList) beginBuild() (seq uint32, end func()) {
	if l.builds == nil {
		l.builds = map[uint32]chan struct{}{}
	}
	seq = l.takeSeq()
	l.builds[seq] = make(chan struct{})
	return seq, func() {
		close(l.builds[seq])
		delete(l.builds, seq)
	}
}

// pendingSeq returns the lowest sequence number that a part of a future or unfinished import can have. Whatever hides samples in
// such parts must be kept. The caller holds DB.maintenance.
func (l *partList) pendingSeq() uint32 {
	lowest := l.nextSeq
	for seq := range l.builds {
		lowest = min(lowest, seq)
	}
	return lowest
}

// awaitBuilds waits until the imports that have a sequence number now have ended. The caller must not hold DB.maintenance.
func (db *DB) awaitBuilds(ctx context.Context) error {
	db.maintenance.Lock()
	builds := slices.Collect(maps.Values(db.parts.builds))
	db.maintenance.Unlock()

	for _, ended := range builds {
		select {
		case <-ended:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (l *partList) contains(p *part) bool { return slices.Contains(l.snapshot(), p) }

func (l *partList) add(ps ...*part) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.parts = sorted(append(slices.Clone(l.mu.parts), ps...))
}

// replace atomically replaces parts by their successors, if any.
func (l *partList) replace(old []*part, successors ...*part) {
	l.mu.Lock()
	defer l.mu.Unlock()
	parts := slices.DeleteFunc(slices.Clone(l.mu.parts), func(p *part) bool { return slices.Contains(old, p) })
	l.mu.parts = sorted(append(parts, successors...))
}

func sorted(parts []*part) []*part {
	slices.SortFunc(parts, func(a, b *part) int {
		am, bm := a.Meta().Part, b.Meta().Part
		return cmp.Or(cmp.Compare(am.Start, bm.Start), cmp.Compare(am.Seq, bm.Seq))
	})
	return parts
}

// flushCursors returns the marks of all parts.
func (l *partList) flushCursors() flushCursors {
	var ms flushCursors
	for _, p := range l.snapshot() {
		ms = append(ms, flushCursor{before: p.Meta().FlushedBefore, segment: p.Meta().FlushedSegment})
	}
	return ms
}

// overlapping returns the parts with samples in [mint, maxt].
func (l *partList) overlapping(mint, maxt int64) []*part {
	var out []*part
	for _, p := range l.snapshot() {
		if m := p.Meta(); m.MinT <= maxt && m.MaxT >= mint {
			out = append(out, p)
		}
	}
	return out
}

// span returns the times of the part's first and last sample.
func (p *part) span() series.Span { return series.Span{Mint: p.Meta().MinT, Maxt: p.Meta().MaxT} }

// supersede removes parts from the list. Their successor, if any, has their samples from now on, also for readers that
// already have the old parts in a list.
func (db *DB) supersede(old []*part, successors ...*part) {
	db.parts.replace(old, successors...)
	for _, p := range old {
		p.use.Lock() // Waits for readers; later ones see that the part is gone.
		p.gone, p.successors = true, successors
		p.use.Unlock()
		db.obsolete.add(p.Meta().Part)
		if p.days != nil {
			db.obsolete.add(p.days.Meta().Part)
		}
		if len(successors) == 0 {
			db.changes.Add(p.span())
			end := db.beginRewrite(p.span()) // The part is still on disk.
			end()
		}
	}
}

// obsoleteParts has the parts that were removed from the list, but are still on disk. They would be back after a restart, so
// whatever hides their samples must be kept until they are deleted.
type obsoleteParts struct {
	db *DB

	names []keys.Part // in the order of their removal
}

func (o *obsoleteParts) add(name keys.Part) { o.names = append(o.names, name) }

func (o *obsoleteParts) count() int { return len(o.names) }

// dropAll deletes parts that were removed from the list, in that order: a part that replaces others must stay until they
// are deleted. After an error the rest is left for the next call.
func (o *obsoleteParts) dropAll(ctx context.Context) error {
	for len(o.names) > 0 {
		if err := o.dropFirst(ctx); err != nil {
			return err
		}
	}
	o.db.logRewrites()
	return nil
}

func (o *obsoleteParts) dropFirst(ctx context.Context) error {
	if err := block.Drop(ctx, o.db.store, o.names[0]); err != nil {
		return err
	}
	o.names = o.names[1:]
	return nil
}

// dropReplaced deletes parts that others have replaced but a crash left on disk, and returns the valid ones. Older parts are
// deleted first: such a part may be the only one that says that an even older one is replaced.
func (o *obsoleteParts) dropReplaced(ctx context.Context, metas []block.Meta) ([]block.Meta, error) {
	replaced := map[keys.Part]bool{}
	for _, m := range metas {
		for _, p := range m.Replaces {
			replaced[p] = true
		}
	}
	gone := func(m block.Meta) bool { return replaced[m.Part] }
	for _, m := range metas {
		if gone(m) {
			o.add(m.Part)
		}
	}
	slices.SortFunc(o.names, func(a, b keys.Part) int { return cmp.Compare(a.Seq, b.Seq) })
	return slices.DeleteFunc(metas, gone), o.dropAll(ctx)
}
