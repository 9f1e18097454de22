package storage

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// tombstone hides the samples in [Mint, Maxt] of matching series, in parts up to MaxSeq: those that existed when it was
// made. Later samples are not hidden.
type tombstone struct {
	Seq      uint64               `json:"seq"`
	Mint     int64                `json:"mint"`
	Maxt     int64                `json:"maxt"`
	MaxSeq   uint32               `json:"max_seq"`
	Matchers []series.KeptMatcher `json:"matchers"`
	// Corrections take the place of matchers in a tombstone of DB.Correct. The encoded form is dropped once it is on disk.
	Corrections []byte `json:"corrections,omitempty"`
	// Chunk, unless it is nil, limits the tombstone to the chunk with this time range: see narrowedTo.
	Chunk *chunk.Interval `json:"chunk,omitempty"`

	matchers    []*labels.Matcher
	corrections chunk.Corrections
}

// reaches reports whether the tombstone applies to a part, and overlaps its time range.
func (s *tombstone) reaches(m block.Meta) bool {
	return m.Part.Seq <= s.MaxSeq && s.Mint <= m.MaxT && s.Maxt >= m.MinT
}

// reaching returns the tombstones that reach a part.
func reaching(stones []*tombstone, m block.Meta) (out []*tombstone) {
	for _, s := range stones {
		if s.reaches(m) {
			out = append(out, s)
		}
	}
	return out
}

// selects reports whether the tombstone is meant for a series.
func (s *tombstone) selects(one chunk.Series) bool {
	if s.corrections != nil {
		return s.corrections.Has(one.Fingerprint)
	}
	return one.Labels.Matches(s.matchers)
}

// maxTombstones limits the memory of tombstones, and the time to find those of a part; cleaning removes them.
const maxTombstones = 10_000

// tombstones has all existing tombstones. On disk each is a key of class 'm'.
type tombstones struct {
	mu struct {
		sync.RWMutex
		stones []*tombstone
		next   uint64
		// done is the number of the last numbered deletion.
		done uint64
	}
}

func (ts *tombstones) load(store *pebble.DB) error {
	lower, upper := keys.TombstoneBounds()
	it, err := store.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return fmt.Errorf("read tombstones: %w", err)
	}
	defer func() { _ = it.Close() }() // it.Error returns the errors.
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for ok := it.First(); ok; ok = it.Next() {
		s := &tombstone{}
		if err := json.Unmarshal(it.Value(), s); err != nil {
			return fmt.Errorf("decode tombstone %x: %w", it.Key(), err)
		}
		var err error
		if s.matchers, err = series.RestoreMatchers(s.Matchers); err != nil {
			return fmt.Errorf("decode tombstone %x: %w", it.Key(), err)
		}
		if s.Corrections != nil {
			if s.corrections, err = chunk.DecodeCorrections(s.Corrections); err != nil {
				return fmt.Errorf("decode tombstone %x: %w", it.Key(), err)
			}
			s.Corrections = nil
		}
		ts.mu.stones = append(ts.mu.stones, s)
		ts.mu.next = max(ts.mu.next, s.Seq+1)
	}
	if err := it.Error(); err != nil {
		return err
	}
	value, closer, err := store.Get(keys.Deleted())
	if errors.Is(err, pebble.ErrNotFound) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the number of the last deletion: %w", err)
	}
	defer func() { _ = closer.Close() }() // Close returns no errors.
	if len(value) != 8 {
		return fmt.Errorf("decode the number of the last deletion: %d bytes", len(value))
	}
	ts.mu.done = binary.BigEndian.Uint64(value)
	return nil
}

// nextSeq is above the sequence numbers of all parts that a tombstone may hide.
func (ts *tombstones) nextSeq() uint32 {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	n := uint32(0)
	for _, s := range ts.mu.stones {
		n = max(n, s.MaxSeq+1)
	}
	return n
}

func (ts *tombstones) all() []*tombstone {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	return slices.Clone(ts.mu.stones)
}

func overlapping(stones []*tombstone, mint, maxt int64) []*tombstone {
	var out []*tombstone
	for _, s := range stones {
		if s.Mint <= maxt && s.Maxt >= mint {
			out = append(out, s)
		}
	}
	return out
}

// add adds a tombstone and, if the deletion has a number, records that number. Both are written atomically.
func (ts *tombstones) add(store *pebble.DB, s *tombstone, number uint64) error {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if len(ts.mu.stones) >= maxTombstones {
		return fmt.Errorf("there are already %d tombstones; clean them first", maxTombstones)
	}
	s.Seq = ts.mu.next
	value, err := json.Marshal(s)
	if err != nil {
		return fmt.Errorf("encode tombstone: %w", err)
	}
	batch := store.NewBatch()
	err = errors.Join(batch.Set(keys.Tombstone(s.Seq), value, nil), setDone(batch, number), batch.Commit(pebble.Sync))
	if err != nil {
		return fmt.Errorf("write tombstone: %w", err)
	}
	s.Corrections = nil
	ts.mu.next++
	ts.mu.stones = append(ts.mu.stones, s)
	ts.mu.done = max(ts.mu.done, number)
	return nil
}

// setDone records the number of a deletion, if it has one.
func setDone(w pebble.Writer, number uint64) error {
	if number == 0 {
		return nil
	}
	return w.Set(keys.Deleted(), binary.BigEndian.AppendUint64(nil, number), pebble.Sync)
}

func (ts *tombstones) last() uint64 {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	return ts.mu.done
}

// remove removes tombstones, also from disk.
func (ts *tombstones) remove(store *pebble.DB, stones []*tombstone) error {
	gone := map[*tombstone]bool{}
	batch := store.NewBatch()
	for _, s := range stones {
		gone[s] = true
		if err := batch.Delete(keys.Tombstone(s.Seq), nil); err != nil {
			return fmt.Errorf("remove tombstone: %w", err)
		}
	}
	if err := batch.Commit(pebble.Sync); err != nil {
		return fmt.Errorf("remove tombstones: %w", err)
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	var left []*tombstone
	for _, s := range ts.mu.stones {
		if !gone[s] {
			left = append(left, s)
		}
	}
	ts.mu.stones = left
	return nil
}

// Delete hides the samples in [mint, maxt] of matching series. It takes effect at once and is durable. The space is freed by
// CleanTombstones or retention. Samples written later are not hidden, even with timestamps in the range.
func (db *DB) Delete(ctx context.Context, mint, maxt int64, ms ...*labels.Matcher) error {
	return db.DeleteOnce(ctx, 0, mint, maxt, ms...)
}

// DeleteOnce is Delete for one of several deletions that are numbered and carried out in order. It does
// nothing if this one was, also before a crash: what has been written since then stays.
func (db *DB) DeleteOnce(ctx context.Context, number uint64, mint, maxt int64, ms ...*labels.Matcher) error {
	if len(ms) == 0 {
		return fmt.Errorf("delete needs at least one matcher")
	}
	return db.addTombstone(ctx, number, &tombstone{Mint: mint, Maxt: maxt, Matchers: series.KeepMatchers(ms), matchers: ms})
}

// addTombstone applies a tombstone to all samples that are stored now, unless the deletion with that number was carried out.
func (db *DB) addTombstone(ctx context.Context, number uint64, s *tombstone) error {
	if err := db.beginMaintenance(); err != nil {
		return err
	}
	defer db.maintenance.Unlock()
	if number != 0 && number <= db.deletes.last() {
		return nil
	}
	// What the head holds goes into parts, whose sequence then tells old samples from new ones.
	// Corrections come in long runs, so they flush only if they must.
	if s.corrections == nil || db.head.OldestSample() <= s.Maxt {
		if err := db.flusher.flush(ctx, maxTime); err != nil {
			return fmt.Errorf("flush before delete: %w", err)
		}
	}
	if err := db.storeRoom(); err != nil {
		return fmt.Errorf("write tombstone: %w", err)
	}
	if s.corrections != nil {
		if err := db.format.add(withCorrections); err != nil {
			return err
		}
		// Corrections do not apply to windows, so the old values would be back.
		db.rewriter.abandonIf(samplesCorrected, func(w *longWork) bool { return w.downsamples(s.Mint, s.Maxt) })
	}

	s.MaxSeq = db.parts.nextSeq - 1
	span := series.Span{Mint: s.Mint, Maxt: s.Maxt}
	end := db.beginRewrite(span)
	defer end()
	if err := db.deletes.add(db.store, s, number); err != nil {
		return err
	}
	db.changes.Add(span)
	return nil
}

// Deleted is the number of the last numbered deletion that was carried out, 0 if none was.
func (db *DB) Deleted() uint64 { return db.deletes.last() }

// SetDeleted says that numbered deletions were carried out up to this one.
func (db *DB) SetDeleted(number uint64) error {
	if err := db.beginMaintenance(); err != nil {
		return err
	}
	defer db.maintenance.Unlock()
	if number <= db.deletes.last() {
		return nil
	}
	if err := setDone(db.store, number); err != nil {
		return fmt.Errorf("write the number of the last deletion: %w", err)
	}
	db.deletes.mu.Lock()
	defer db.deletes.mu.Unlock()
	db.deletes.mu.done = number
	return nil
}

// CleanTombstones rewrites the parts that tombstones affect, without the deleted samples, and then removes the tombstones.
// Matching series that have had no sample since leave the head, so that they no longer count as active.
func (db *DB) CleanTombstones(ctx context.Context) error {
	if db.closed.Load() {
		return ErrClosed
	}
	stones := db.deletes.all()
	if len(stones) == 0 {
		return nil
	}

	if err := db.forgetDeleted(ctx, stones); err != nil {
		return err
	}

	// A move or a rewrite in progress may be older than the tombstones, so its result must be in the list. The tombstones do not
	// apply to later moves, and later rewrites leave their samples out.
	if err := db.awaitBuilds(ctx); err != nil {
		return err
	}
	var parts []*part
	err := db.withRewriting(ctx, func() error {
		parts = db.parts.snapshot()
		return nil
	})
	if err != nil {
		return err
	}

	for _, p := range parts {
		if err := ctx.Err(); err != nil {
			return err
		}
		if len(reaching(stones, p.Meta())) == 0 {
			continue
		}
		if err := db.withRewriting(ctx, func() error { return db.cleanPart(ctx, p, stones) }); err != nil {
			return fmt.Errorf("clean part %s: %w", p.Meta().Part, err)
		}
	}

	if err := db.beginMaintenance(); err != nil {
		return err
	}
	defer db.maintenance.Unlock()
	// Otherwise the old part would be back after a restart.
	if err := db.obsolete.dropAll(ctx); err != nil {
		return err
	}
	return db.deletes.remove(db.store, stones)
}

func (db *DB) forgetDeleted(ctx context.Context, stones []*tombstone) error {
	if err := db.beginMaintenance(); err != nil {
		return err
	}
	defer db.maintenance.Unlock()

	gone := 0
	for _, s := range stones {
		if s.corrections != nil || s.Chunk != nil {
			continue
		}
		n, err := db.head.Forget(s.matchers)
		if err != nil {
			return fmt.Errorf("remove deleted series from the head: %w", err)
		}
		gone += n
	}
	if gone > 0 { // Otherwise they would be back after a restart.
		db.background("checkpoint", db.checkpointer.checkpoint(ctx))
	}
	return nil
}

func (db *DB) cleanPart(ctx context.Context, p *part, stones []*tombstone) error {
	if !db.parts.contains(p) {
		return nil
	}
	touched, err := db.touched(p, stones)
	if err != nil || !touched {
		return err
	}
	// This frees space on a full disk, so it may use the reserve.
	if err := db.rewriter.room([]*part{p}, storeMargin); err != nil {
		return err
	}
	if _, err := db.rewriter.rewrite(ctx, cleanupOf(p)); err != nil {
		return err
	}
	return db.rewriter.dropInputs(ctx)
}

// touched reports whether the part may have samples that tombstones hide.
func (db *DB) touched(p *part, stones []*tombstone) (bool, error) {
	m := p.Meta()
	for _, s := range reaching(stones, m) {
		sel := everything(m)
		sel.Matchers, sel.SkipChunks, sel.Limit = s.matchers, true, 1
		if run, err := p.Select(db.store, sel); err != nil || len(run) > 0 {
			return len(run) > 0, err
		}
	}
	return false, nil
}

// everything selects the whole part.
func everything(m block.Meta) series.Selector {
	return series.Selector{Mint: m.MinT, Maxt: m.MaxT}
}
