package storage

import (
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/storage/chunk"
)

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
	if err := withWorkers(b.workers, b.pending, b.finishOne); err != nil {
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
func (b *mergeBatch) finishOne(s *mergedSeries) error {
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

// withWorkers calls do for all items, in so many goroutines, and returns the first error.
func withWorkers[T any](workers int, items []T, do func(*T) error) error {
	var taken atomic.Int64
	var group errgroup.Group
	for range min(workers, len(items)) {
		group.Go(func() error {
			for i := taken.Add(1) - 1; i < int64(len(items)); i = taken.Add(1) - 1 {
				if err := do(&items[i]); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

func (b *mergeBatch) append(s mergedSeries) error {
	if len(s.Chunks) == 0 {
		return nil
	}
	b.written = true
	return b.result.append(s.partRow)
}
