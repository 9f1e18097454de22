package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/keys"
)

// finisher turns the chunks of a series from several parts into those of one, and returns the windows of a day that belong to
// them, if any. It may be called concurrently.
type finisher func(chunk.Series) (chunks, days []chunk.Chunk, err error)

// row finishes a series. After an error, which includes a panic, it returns the series as it was.
func (finish finisher) row(s chunk.Series) (partRow, error) {
	row := partRow{Series: s}
	err := attempt(func() (err error) {
		row.Chunks, row.days, err = finish(s)
		return err
	})
	if err != nil {
		return partRow{Series: s}, err
	}
	return row, nil
}

// merge writes the series of several parts into one, without the samples that were deleted or had expired when it was created. It
// works on a few series at a time, so its memory is that of the scan and the builders.
//
// When a month is rewritten, most series are often in one input and unchanged: after a move, or a deletion of others. Decoding them
// only to compute their windows of a day would be most of the work, so the merge also scans those, and copies both.
type merge struct {
	db       *DB
	inputs   []*part
	deleted  []*deletions     // of each input
	expired  []expiry.History // of each input
	bandBits uint8
	result   *mergeResult
	finish   finisher
	// copyable are the inputs whose windows of a day are scanned, after all inputs.
	copyable []*part
	// keptStones must apply to the result, since it has unreadable chunks from which their samples could not be removed.
	keptStones []*tombstone
}

// newMerge prepares the merge of a job. The caller holds the maintenance lock, which the merge itself does not need.
func (db *DB) newMerge(job rewriteJob) *merge {
	m := &merge{db: db, inputs: job.inputs, bandBits: db.mergeBandBits(job.inputs), finish: job.finish}
	m.result = db.newMergeResult(job, m.bandBits)
	if m.finish == nil {
		m.finish = finisherOf(job.as.Tier)
	}
	stones := db.deletes.all()
	for _, p := range job.inputs {
		m.deleted = append(m.deleted, p.deletionsOf(stones))
		m.expired = append(m.expired, db.policies.Load().hiding(p))

		// The series of a single day mostly have to be joined with others, so it would not pay to read their labels twice.
		severalDays := p.Meta().MaxT-p.Meta().MinT >= dayMillis
		if severalDays && p.hasDays() && p.Meta().Part.Tier == job.as.Tier && !job.recodes {
			m.copyable = append(m.copyable, p)
		}
	}
	return m
}

// run writes the tables of the new part, or nothing if no sample is left. After an error the builders must be discarded.
func (m *merge) run(interrupted func() error) (builtParts, error) {
	scanned, maxSeries := make([]*block.Part, len(m.inputs)), 0
	for i, p := range m.inputs {
		scanned[i] = p.Part
		maxSeries = max(maxSeries, int(p.Meta().Series))

		resolved, err := m.db.resolveDeletions(p, m.deleted[i], int(p.Meta().Series), func(int64) error { return interrupted() })
		if err != nil {
			return builtParts{}, m.db.readError("merge", p, err)
		}
		m.deleted[i] = resolved
	}
	for _, p := range m.copyable {
		scanned = append(scanned, p.days)
	}
	m.result.interrupted = interrupted

	batch := &mergeBatch{db: m.db, result: m.result, finish: m.finish, workers: encodingWorkers(maxSeries, runtime.GOMAXPROCS(0))}
	var chunks []chunk.Chunk
	err := block.ScanInBands(m.db.store, scanned, m.bandBits, func(pieces []block.Piece) (err error) {
		if err := interrupted(); err != nil {
			return err
		}
		if m.unchanged(pieces) {
			return batch.add(mergedSeries{Series: pieces[0].Series, days: pieces[1].Chunks, finished: true})
		}

		chunks, err = m.appendVisible(chunks[:0], pieces)
		if err != nil || len(chunks) == 0 {
			return err
		}

		s := pieces[0].Series
		s.Chunks = chunks
		slices.SortStableFunc(chunks, func(a, b chunk.Chunk) int { return cmp.Compare(a.MinT, b.MinT) })
		return batch.add(mergedSeries{Series: s})
	})
	if failed, ok := errors.AsType[*block.ScanError](err); ok {
		err = m.scanError(failed)
	}
	if err == nil {
		err = batch.write()
	}
	if err != nil || !batch.written {
		return builtParts{}, err
	}
	return m.db.finishParts(m.result.builders)
}

// unchanged reports whether the pieces are a series of one input and its windows of a day, and nothing of it is hidden.
func (m *merge) unchanged(pieces []block.Piece) bool {
	n := len(m.inputs)
	if len(pieces) != 2 || pieces[0].Part >= n || pieces[1].Part < n {
		return false
	}

	s, p := pieces[0].Series, m.inputs[pieces[0].Part]
	deleted := m.deleted[pieces[0].Part].selects(s)
	expired := m.expired[pieces[0].Part].Cutoff(s.Labels) > p.Meta().MinT
	return m.copyable[pieces[1].Part-n] == p && !deleted && !expired
}

// scanError reports a damaged input. Damage to its windows of a day loses nothing: the next attempt computes them again.
func (m *merge) scanError(failed *block.ScanError) error {
	if failed.Part < len(m.inputs) {
		return m.db.readError("merge", m.inputs[failed.Part], failed.Err)
	}
	m.copyable[failed.Part-len(m.inputs)].daysCorrupt.Store(true)
	return fmt.Errorf("read windows of a day: %w", failed.Err)
}

// appendVisible appends the chunks of the pieces of a series, without deleted and expired samples.
func (m *merge) appendVisible(dst []chunk.Chunk, pieces []block.Piece) ([]chunk.Chunk, error) {
	for _, piece := range pieces {
		if piece.Part >= len(m.inputs) {
			break // The rest are windows of a day.
		}
		visible, err := m.visible(piece.Part, piece.Series)
		if err != nil {
			visible, err = m.visibleWithUnreadable(piece.Part, piece.Series, err)
		}
		if err != nil {
			return nil, m.db.readError("merge", m.inputs[piece.Part], err)
		}
		dst = append(dst, visible...)
	}
	return dst, nil
}

// visible returns the chunks of a series in an input, without deleted and expired samples.
func (m *merge) visible(input int, s chunk.Series) (chunks []chunk.Chunk, err error) {
	left, err := m.deleted[input].hide([]chunk.Series{s})
	if err == nil {
		left, err = hideExpired(left, m.expired[input])
	}
	if err != nil || len(left) == 0 {
		return nil, err
	}
	return left[0].Chunks, nil
}

// visibleWithUnreadable is visible for a series for which that has failed. It keeps and reports the chunks that are the cause.
func (m *merge) visibleWithUnreadable(input int, s chunk.Series, cause error) ([]chunk.Chunk, error) {
	readable, unreadable := s, s
	readable.Chunks, unreadable.Chunks = splitUnreadable(s.Chunks)
	visible, err := m.visible(input, readable)
	if err != nil {
		return nil, err
	}

	kept, stones := hideUnreadable(unreadable, m.deleted[input].stones, m.expired[input].Cutoff(s.Labels))
	m.keptStones = append(m.keptStones, stones...)
	if len(kept) > 0 {
		m.db.reportUnprocessed(chunk.Series{Labels: s.Labels, Chunks: kept}, cause)
	}
	return chunk.JoinSorted(visible, kept), nil
}

// sealedSamples is the size up to which short chunks are joined. Longer chunks save at most 2 % of space, and a read of one
// hour would have to decode the whole day. Chunks of a flush are mostly long enough to be kept, which makes sealing cheap.
const sealedSamples = 512

// condense merges the chunks of a series to a few that have each sample once.
func condense(s chunk.Series) (out, days []chunk.Chunk, err error) {
	compacted, err := chunk.Compact(make([]chunk.Chunk, 0, len(s.Chunks)), s.Chunks)
	if err != nil {
		return nil, nil, err
	}
	out = make([]chunk.Chunk, 0, len(compacted))
	for len(compacted) > 0 {
		n, samples := 1, compacted[0].Samples
		for n < len(compacted) && samples+compacted[n].Samples <= sealedSamples {
			samples += compacted[n].Samples
			n++
		}
		if out, err = chunk.Recode(out, compacted[:n]); err != nil {
			return nil, nil, err
		}
		compacted = compacted[n:]
	}
	return out, nil, nil
}

const (
	// mergeWorkerBytes is the memory of the series that a merge collects for each of its workers.
	mergeWorkerBytes = 1 << 20
	// timestampBytes is the memory of each sample of a chunk once its shared timestamps are decoded.
	timestampBytes = 8
)

// mergeBatch collects the series of a merge, finishes them concurrently, and appends them to the result in their order.
type mergeBatch struct {
	db      *DB
	result  *mergeResult
	finish  finisher
	workers int
	// written is set once a series has had samples left.
	written bool

	pending []mergedSeries
	size    int64
	bytes   slab[byte]
	chunks  slab[chunk.Chunk]
}

// mergedSeries is a series with its windows of a day, once it is finished.
type mergedSeries struct {
	partRow
	finished bool // it was added with its windows of a day, and is written as it is
}

// add adds a copy of a series, and writes the batch if it is full.
func (b *mergeBatch) add(s mergedSeries) error {
	s.Labels, s.Chunks = b.bytes.clone(s.Labels), b.cloneChunks(s.Chunks)
	b.size += memoryOf(s.Series)
	if s.finished {
		s.days = b.cloneChunks(s.days)
		b.size += memoryOf(chunk.Series{Chunks: s.days})
	}
	b.pending = append(b.pending, s)

	if b.size < int64(b.workers)*mergeWorkerBytes {
		return nil
	}
	return b.write()
}

// cloneChunks copies chunks, and accounts for their shared timestamps.
func (b *mergeBatch) cloneChunks(chunks []chunk.Chunk) []chunk.Chunk {
	chunks = b.chunks.clone(chunks)
	for i := range chunks {
		c := &chunks[i]
		c.Data = b.bytes.clone(c.Data)
		if c.Times != nil {
			b.size += int64(c.Samples) * timestampBytes
		}
	}
	return chunks
}

// write finishes the pending series, and appends them to the result.
func (b *mergeBatch) write() error {
	if err := withWorkers(context.Background(), "series", b.workers, b.pending, b.finishOne); err != nil {
		return err
	}

	for _, s := range b.pending {
		if err := b.append(s); err != nil {
			return err
		}
	}

	clear(b.pending)
	b.pending, b.size = b.pending[:0], 0
	b.bytes.reuse()
	b.chunks.reuse()
	return nil
}

// finishOne finishes a series, or keeps it as it is if that fails.
func (b *mergeBatch) finishOne(_ context.Context, s *mergedSeries) error {
	if s.finished {
		return nil
	}
	row, err := b.finish.row(s.Series)
	if err != nil {
		b.db.reportUnprocessed(s.Series, fmt.Errorf("merge: %w", err))
		row.days = row.Chunks
	}
	s.partRow = row
	return nil
}

func (b *mergeBatch) append(s mergedSeries) error {
	if len(s.Chunks) == 0 {
		return nil
	}
	b.written = true
	return b.result.append(s.partRow)
}

// mergeResult writes the new part of a merge, and its overflow parts.
type mergeResult struct {
	db          *DB
	meta        block.Meta
	interrupted func() error
	// builders has the builder of each part, followed by that of its one-day windows if it is downsampled.
	builders []*block.Builder
}

func (db *DB) newMergeResult(job rewriteJob, bandBits uint8) *mergeResult {
	m := block.Meta{Part: job.as, ShardBits: db.ShardBits(), BandBits: bandBits}
	for _, p := range job.inputs {
		m.Replaces = append(m.Replaces, p.Meta().Part)
		// The log does not need their marks any more. The last mark is kept so that segment numbers keep growing.
		if p.Meta().FlushedSegment >= m.FlushedSegment {
			m.FlushedBefore, m.FlushedSegment = p.Meta().FlushedBefore, p.Meta().FlushedSegment
		}
	}
	slices.SortFunc(m.Replaces, keys.Compare)
	return &mergeResult{db: db, meta: m}
}

// append appends a series, in the order of a part.
func (r *mergeResult) append(whole partRow) error {
	isDownsampled := r.meta.Part.Tier != keys.Raw
	next := 0
	return eachRow(r.meta.Part, dayMillis, whole, func(name keys.Part, row partRow) error {
		err := r.builder(next, name).Append(row.Series)
		next++
		if err == nil && isDownsampled {
			err = r.builder(next, daysOf(name)).Append(row.daysSeries())
			next++
		}
		return err
	})
}

// builder returns one of the builders, and creates it if it is the next one. Only the first part replaces the inputs.
func (r *mergeResult) builder(i int, name keys.Part) *block.Builder {
	if i == len(r.builders) {
		m := r.meta
		if i > 0 {
			m = block.Meta{Part: name, ShardBits: m.ShardBits, BandBits: m.BandBits}
		}
		b := r.db.newBuilder(m)
		b.InterruptWith(r.interrupted)
		r.builders = append(r.builders, b)
	}
	return r.builders[i]
}

// discard removes everything that was written. The result may be nil.
func (r *mergeResult) discard() {
	if r != nil {
		discard(r.builders)
	}
}
