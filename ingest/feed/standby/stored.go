package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"unsafe"

	"github.com/barograph-db/barograph/ingest/feed"
	"github.com/barograph-db/barograph/ingest/feed/standby/wire"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// maxStored is how many bytes of a response are in memory until they are imported.
	maxStored = 64 << 20
	// storedBatch is how many bytes of them are decompressed at a time.
	storedBatch = 16 << 20
)

// readStored copies a time range as the region has stored it, or a part of it.
func (r *reading) readStored(ctx context.Context, stretches []feed.TimeRange, most uint64, count func(int) error) error {
	a, err := r.link.ask(ctx, &r.Settings, &wire.Request{Stored: true, MaxBytes: most, TimeRanges: stretches}, count)
	if err != nil {
		return err
	}
	defer a.Close()
	read := feed.TimeRange{Span: stretches[0].Span}
	var missing feed.Partitions
	var blocks [][]byte
	for {
		event, err := a.Next()
		switch {
		case errors.Is(err, io.EOF) && read.Partitions.With(missing).Empty():
			return errors.New("the region has sent nothing of what it was asked for")
		case errors.Is(err, io.EOF):
			if len(blocks) > 0 {
				if err := r.opts.Import(ctx, read, blocks); err != nil {
					return fmt.Errorf("store old samples of the region: %w", err)
				}
			}
			r.cursor.Cursor = r.cursor.Done(read)
			read.Partitions = read.Partitions.With(missing)
			r.todo.Cursor = r.todo.Done(read)
			return nil
		case err != nil:
			return fmt.Errorf("the answer of the region was cut off: %w", err)
		case event.Record != nil:
			blocks = append(blocks, slices.Clone(event.Record))
		case event.Read != nil && event.Read.Missing:
			missing = missing.With(event.Read.Partitions)
		case event.Read != nil:
			read.Partitions = read.Partitions.With(event.Read.Partitions)
		}
	}
}

// inBatches calls store with sorted batches of what a set has of a time range, including the windows that reach into it.
func inBatches(set chunk.SeriesSet, of feed.TimeRange, store func([]chunk.Series) error) error {
	var batch []chunk.Series
	shards, bytes := of.Partitions.Shards(), 0
	for set.Next() {
		s := set.At()
		if !shards.Has(s.Fingerprint) {
			continue
		}
		if n := len(batch); n > 0 && (bytes >= storedBatch || series.Compare(batch[n-1].Fingerprint, batch[n-1].Labels, s.Fingerprint, s.Labels) >= 0) {
			if err := store(batch); err != nil {
				return err
			}
			batch, bytes = nil, 0
		}
		var kept []chunk.Chunk
		for i, c := range s.Chunks {
			mint := of.Mint
			if width := c.Width(); width > 0 && mint > c.MinT {
				mint -= width
			}
			clipped, err := chunk.Clip(s.Chunks[i:i+1], mint, of.Maxt)
			if err != nil {
				return fmt.Errorf("chunks of %s: %w", s.Labels, err)
			}
			kept, bytes = append(kept, clipped...), bytes+len(c.Data)+int(unsafe.Sizeof(c))
		}
		if bytes += len(s.Labels); len(kept) > 0 {
			slices.SortStableFunc(kept, func(a, b chunk.Chunk) int { return cmp.Compare(a.MinT, b.MinT) })
			batch = append(batch, chunk.Series{Fingerprint: s.Fingerprint, Labels: s.Labels, Chunks: kept})
		}
	}
	if err := set.Err(); err != nil || len(batch) == 0 {
		return err
	}
	return store(batch)
}
