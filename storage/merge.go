package storage

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"slices"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
)

// finisher turns the chunks of a series from several parts into those of one, and returns the windows of a day that belong to
// them, if any. It may be called concurrently.
type finisher func(chunk.Series) (chunks, days []chunk.Chunk, err error)

// merge writes the series of several parts into one, without the samples that were deleted or had expired when it was created. It
// works on a few series at a time, so its memory is that of the scan and the builders.
//
// When a month is rewritten, most series are often in one input and unchanged: after a move, or a deletion of others. Decoding them
// only to compute their windows of a day would be most of the work, so the merge also scans those, and copies both.
type merge struct {
	db       *DB
	inputs   []*part
	stones   []*tombstone
	expired  []expiry.History // of each input
	bandBits uint8
	builders []*block.Builder
	finish   finisher
	// copyable are the inputs whose windows of a day are scanned, after all inputs.
	copyable []*part
}

// newMerge prepares the merge of a job. The caller holds the maintenance lock, which the merge itself does not need.
func (db *DB) newMerge(job rewriteJob) *merge {
	m := &merge{db: db, inputs: job.inputs, stones: db.deletes.all(), bandBits: db.mergeBandBits(job.inputs), finish: job.finish}
	m.builders = db.resultBuilders(job, m.bandBits)
	if m.finish == nil {
		m.finish = db.finisherOf(job.as.Tier)
	}
	for _, p := range job.inputs {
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
	}
	for _, p := range m.copyable {
		scanned = append(scanned, p.days)
	}
	for _, b := range m.builders {
		b.InterruptWith(interrupted)
	}

	batch := &mergeBatch{db: m.db, builders: m.builders, finish: m.finish, workers: encodingWorkers(maxSeries, runtime.GOMAXPROCS(0))}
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
	return m.db.finishParts(m.builders)
}

// unchanged reports whether the pieces are a series of one input and its windows of a day, and nothing of it is hidden.
func (m *merge) unchanged(pieces []block.Piece) bool {
	n := len(m.inputs)
	if len(pieces) != 2 || pieces[0].Part >= n || pieces[1].Part < n {
		return false
	}

	s, p := pieces[0].Series, m.inputs[pieces[0].Part]
	deleted := slices.ContainsFunc(m.stones, func(t *tombstone) bool { return p.Meta().Part.Seq <= t.MaxSeq && t.selects(s) })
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
		p := m.inputs[piece.Part]
		left, err := hideDeleted([]chunk.Series{piece.Series}, p.Meta().Part.Seq, m.stones)
		if err == nil {
			left, err = hideExpired(left, m.expired[piece.Part])
		}
		if err != nil {
			return nil, m.db.readError("merge", p, err)
		}
		if len(left) > 0 {
			dst = append(dst, left[0].Chunks...)
		}
	}
	return dst, nil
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
