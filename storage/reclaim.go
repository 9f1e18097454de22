package storage

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// reclaimer keeps the list of dropped shards, and frees the space of their rows. DropShards only hides them.
type reclaimer struct {
	db *DB

	dropped dropped   // immutable; replaced as a whole
	dueAt   time.Time // time of the next check for space to free
}

// dropped has the dropped shards: samples of a shard in parts with a sequence number below the value are hidden, whether
// their rows are deleted yet or not. Later parts are not affected. On disk it is a single row.
type dropped map[series.Shard]uint32

const droppedVersion = 1

var errDropped = errors.New("list of dropped shards is corrupt")

func (d dropped) encode(bits uint8) []byte {
	out := binary.AppendUvarint([]byte{droppedVersion, bits}, uint64(len(d)))
	next := series.Shard(0)
	for _, s := range slices.Sorted(maps.Keys(d)) {
		out = binary.AppendUvarint(out, uint64(s-next))
		out = binary.AppendUvarint(out, uint64(d[s]))
		next = s + 1
	}
	return out
}

// DecodeDropped decodes the row of keys.Dropped. For each shard, of 1<<bits, it has the sequence number below which parts
// have nothing of it any more.
func DecodeDropped(b []byte, bits uint8) (map[series.Shard]uint32, error) {
	if len(b) < 2 || b[0] != droppedVersion || b[1] != bits || bits > 16 {
		return nil, errDropped
	}
	b = b[2:]
	bad := false
	take := func(most uint64) uint64 {
		v, n := binary.Uvarint(b)
		if n <= 0 || v > most {
			bad, b = true, nil
			return 0
		}
		b = b[n:]
		return v
	}
	count := take(1 << bits)
	d, next := make(dropped, min(count, uint64(len(b)/2))), uint64(0)
	for range count {
		s := next + take(1<<bits)
		before := take(math.MaxUint32)
		if bad || s >= 1<<bits {
			return nil, errDropped
		}
		d[series.Shard(s)], next = uint32(before), s+1
	}
	if bad || len(b) > 0 {
		return nil, errDropped
	}
	return d, nil
}

// hides returns the shards hidden in parts of the sequence number, nil if there are none.
func (d dropped) hides(seq uint32, bits uint8) *series.ShardSet {
	var set *series.ShardSet
	for s, before := range d {
		if seq < before {
			if set == nil {
				set = &series.ShardSet{Bits: bits}
			}
			set.Add(s)
		}
	}
	return set
}

// nextSeq is above the sequence numbers of all parts that may have hidden samples.
func (d dropped) nextSeq() uint32 {
	n := uint32(0)
	for _, before := range d {
		n = max(n, before)
	}
	return n
}

func (r *reclaimer) load() error {
	value, closer, err := r.db.store.Get(keys.Dropped())
	if errors.Is(err, pebble.ErrNotFound) {
		r.dropped = dropped{}
		return nil
	}
	if err != nil {
		return fmt.Errorf("read dropped shards: %w", err)
	}
	defer closer.Close()
	r.dropped, err = DecodeDropped(value, r.db.ShardBits())
	return err
}

// setDropped makes d effective, first on disk.
func (r *reclaimer) setDropped(d dropped) error {
	if err := r.db.store.Set(keys.Dropped(), d.encode(r.db.ShardBits()), pebble.Sync); err != nil {
		return fmt.Errorf("write dropped shards: %w", err)
	}
	r.dropped = d
	return nil
}

// Holdings returns the shards that have samples in parts. Samples in the head are in a part after the flush of their slot. A drop
// with this result leaves the parts that a move is still building, and any later ones, to the next drop.
func (db *DB) Holdings(ctx context.Context) (series.Holdings, error) {
	if err := db.beginMaintenance(); err != nil {
		return series.Holdings{}, err
	}
	defer db.maintenance.Unlock()
	h := series.Holdings{Shards: &series.ShardSet{Bits: db.ShardBits()}, Before: db.parts.pendingSeq()}
	for _, p := range db.parts.snapshot() {
		if err := ctx.Err(); err != nil {
			return h, err
		}
		shards, err := p.Shards(db.store)
		if err != nil {
			return h, db.readError("list shards of", p, err)
		}
		hidden := p.Hidden()
		for s := range shards.All() {
			if hidden == nil || !hidden.Contains(s) {
				h.Shards.Add(s)
			}
		}
	}
	return h, nil
}

// DropShards deletes the samples of shards in the parts that existed when Holdings returned before. It takes effect at once
// and is durable. Later samples and those in the head are kept. If the set distinguishes more shards than the DB, a shard of
// the DB is dropped only if the set has all of it.
//
// A single row on disk hides the shards, so a crash leaves them hidden or not. Their space is freed later by Maintain.
func (db *DB) DropShards(ctx context.Context, shards *series.ShardSet, before uint32) error {
	if err := db.beginMaintenance(); err != nil {
		return err
	}
	defer db.maintenance.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}

	d, n := maps.Clone(db.reclaimer.dropped), 0
	for s := range shards.Within(db.ShardBits()).All() {
		if before := min(before, db.parts.pendingSeq()); d[s] < before {
			d[s] = before
			n++
		}
	}
	if n == 0 {
		return nil
	}

	if err := db.storeRoom(); err != nil {
		return fmt.Errorf("drop shards: %w", err)
	}

	// A rewrite whose result is numbered too high for this drop would bring the shards back.
	db.rewriter.abandonIf(shardsDropped, func(w *longWork) bool { return w.escapesDrop(before) })
	if err := db.reclaimer.setDropped(d); err != nil {
		return err
	}

	for _, p := range db.parts.snapshot() {
		if hidden := d.hides(p.Meta().Part.Seq, db.ShardBits()); hidden != nil {
			p.use.Lock() // Waits for readers; later ones see what is hidden.
			db.hide(p, hidden)
			p.use.Unlock()
			p.reclaimed = false
		}
	}
	db.metrics.dropped.Add(float64(n))
	return nil
}

const (
	// rewriteShare: a part is rewritten once at least 1/rewriteShare of it are rows of dropped shards. When a fourth node
	// joins three, each gives up a quarter of its shards, so rewriting costs three times the space that it frees.
	rewriteShare = 8
	// reclaimPause is the pause after freeing the space of a part, as a multiple of the time it took.
	reclaimPause = 9
	// reclaimEvery is the interval of checks while there is nothing to free.
	reclaimEvery = time.Minute
)

// DropInfo describes how the space of dropped shards in a part was freed.
type DropInfo struct {
	Part     string
	Freed    int64 // bytes
	Written  int64 // size of the part that replaced it, if any
	Duration time.Duration
}

// runDue frees the space of dropped shards in one part. Tables that have nothing else are deleted, which costs nothing. For
// rows that share tables with others the part is rewritten if it is worth it, unless its day is yet to be sealed: the seal
// leaves the shards out.
func (r *reclaimer) runDue(ctx context.Context, now time.Time) error {
	if now.Before(r.dueAt) || len(r.dropped) == 0 {
		return nil
	}
	r.dueAt = now.Add(reclaimEvery)

	perDay := map[int64]int{}
	all := r.db.parts.snapshot()
	for _, p := range all {
		perDay[floor(p.Meta().Part.Start, dayMillis)]++
	}

	var errs []error // An error in one part must not stop the others.
	for _, p := range all {
		if p.Hidden() == nil || p.reclaimed || !r.db.parts.contains(p) { // It may have gone during a rewrite that failed.
			continue
		}

		begin, start := time.Now(), floor(p.Meta().Part.Start, dayMillis)
		settled := perDay[start] == 1 && now.UnixMilli() >= start+dayMillis+r.db.opts.SealAfter.Milliseconds()
		info, err := r.reclaimPart(ctx, p, settled)
		if restartable(err) {
			return errors.Join(errs...)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("part %s: %w", p.Meta().Part, err))
		}

		// One part is enough for a round. The pause keeps the job to a small share of the time.
		if info.Freed > 0 {
			info.Duration = time.Since(begin)
			r.db.metrics.reclaimed(info)
			if f := r.db.opts.Events.Dropped; f != nil {
				f(info)
			}
			r.dueAt = now.Add(reclaimPause * info.Duration)
			return errors.Join(errs...)
		}
	}

	return errors.Join(append(errs, r.forgetDropped())...)
}

// reclaimPart frees what it can; settled says that the part will not be rewritten for another reason.
func (r *reclaimer) reclaimPart(ctx context.Context, p *part, settled bool) (info DropInfo, err error) {
	info.Part = p.Meta().Part.String()

	// Delete the tables that have only dropped shards.
	var left int64
	if info.Freed, left, err = p.Trim(ctx, r.db.store); err != nil {
		return info, err
	}

	// The other rows are freed by a rewrite, if they are a large share of the part, and no seal will rewrite it anyway.
	empty, err := r.emptied(p)
	switch {
	case err != nil:
		return info, err
	case !empty && left*rewriteShare < p.Meta().Bytes:
		p.reclaimed = true
		return info, nil
	case !empty && !settled:
		return info, nil
	}

	// This frees space, so it may use the reserve.
	if err := r.db.rewriter.room([]*part{p}, storeMargin); err != nil && !empty {
		return info, err
	}
	before := p.bytes()
	successor, err := r.db.rewriter.rewrite(ctx, cleanupOf(p))
	if err != nil {
		return info, err
	}
	if successor != nil {
		info.Written = successor.bytes()
	}
	info.Freed += before - info.Written
	return info, r.db.rewriter.dropInputs(ctx)
}

// emptied reports whether all samples of the part are hidden.
func (r *reclaimer) emptied(p *part) (bool, error) {
	shards, err := p.Shards(r.db.store)
	if err != nil {
		return false, r.db.readError("list shards of", p, err)
	}
	hidden := p.Hidden()
	for s := range shards.All() {
		if !hidden.Contains(s) {
			return false, nil
		}
	}
	return true, nil
}

// forgetDropped removes entries of shards that have nothing left to hide.
func (r *reclaimer) forgetDropped() error {
	if r.db.obsolete.count() > 0 {
		return nil // The hidden samples would be back after a restart.
	}
	left := dropped{}
	for _, p := range r.db.parts.snapshot() {
		if p.Hidden() == nil {
			continue
		}
		shards, err := p.Shards(r.db.store)
		if err != nil {
			return r.db.readError("list shards of", p, err)
		}
		for s := range shards.All() {
			if before, ok := r.dropped[s]; ok && p.Meta().Part.Seq < before {
				left[s] = before
			}
		}
	}
	if len(left) == len(r.dropped) {
		return nil
	}
	return r.setDropped(left)
}
