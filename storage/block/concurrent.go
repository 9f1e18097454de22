package block

import (
	"context"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/storage/base/tasks"
)

// minConcurrentSeries is the number of series from which indexing them takes long enough to be worth another table.
const minConcurrentSeries = 1024

// FinishConcurrently is Finish on two cores: one writes the chunk rows of the series since the last Spill, while the other indexes
// their labels. The part has the same rows. Its header gets a table of its own, since it is the first row of the index, but is
// known last. The context only has the labels for profiles.
func (b *Builder) FinishConcurrently(ctx context.Context) ([]string, Meta, error) {
	if len(b.entries) < minConcurrentSeries {
		return b.Finish()
	}
	return b.finish(func() error { return b.writeConcurrently(ctx) })
}

func (b *Builder) writeConcurrently(ctx context.Context) error {
	if err := b.sortEntries(); err != nil {
		return err
	}

	// The index keeps growing, so chunks are released once they are written, and the entries once both halves have read them.
	var readers atomic.Int32
	endReading := func() {
		if readers.Add(1) == 2 {
			b.entries = nil
		}
	}

	// The halves set different fields of the header.
	w := &indexWriter{tables: &b.indexTables, part: b.header.Part}
	writeChunks := func() error {
		if err := b.writeRows(); err != nil {
			return err
		}
		for i := range b.entries {
			b.entries[i].chunks = nil
		}
		endReading()
		return b.endRows()
	}
	writeLabels := func() error {
		if err := b.collectLabels(); err != nil {
			return err
		}
		endReading()
		sections, err := b.numberSymbols(w)
		if err != nil {
			return err
		}
		return writeSections(sections)
	}

	var group errgroup.Group
	for lane, half := range []func() error{writeChunks, writeLabels} {
		group.Go(func() (err error) {
			tasks.Do(ctx, "half", lane, func(context.Context) { err = half() })
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}

	if err := b.endIndex(w); err != nil {
		return err
	}
	if err := b.writeHeader(); err != nil {
		return err
	}
	return b.tables.cut()
}
