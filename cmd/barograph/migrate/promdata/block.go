package promdata

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"math"
	"path/filepath"
	"slices"

	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/tsdb/tombstones"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// How many bytes are read ahead.
const (
	scanAhead     = 256 << 10 // while the whole index is read in order
	sectionAhead  = 1 << 10   // for one index entry or chunk, whose length is not known yet
	maxChunkAhead = 4 << 20   // for the chunks of one series, which are adjacent
)

// blockReader reads one block. It opens the block when it is first read.
type blockReader struct {
	Block
	opts   Options
	broken bool // The block cannot be opened, and that has been reported.

	index    *blockIndex // nil while the block is closed
	deleted  tombstones.Reader
	order    []seriesRef // by fingerprint
	segments map[int]*file
	checker  Converter
}

// seriesRef locates a series in the index, and in time.
type seriesRef struct {
	fingerprint       series.Fingerprint // after relabelling
	ref               uint32
	firstDay, lastDay uint16 // See blockReader.day.
}

// day returns the number of days from the start of the block to t, within the limits of the type.
func (b *blockReader) day(t int64) uint16 {
	return uint16(min(max(dayOf(t)-dayOf(b.Span.Mint), 0), math.MaxUint16))
}

func (b *blockReader) lost(err error) { b.opts.Lost(fmt.Errorf("%s: %w", b.Path, err)) }

// open opens the block's files and sorts its series. If the block is unreadable, it reports that and leaves it closed.
func (b *blockReader) open(ctx context.Context) error {
	refs, err := b.openFiles(ctx)
	if ctx.Err() != nil {
		b.close()
		return ctx.Err()
	}
	if err != nil {
		b.broken = true
		b.lost(fmt.Errorf("the whole block, %s: %w", between(b.Span.Mint, b.Span.Maxt), err))
		return nil
	}
	if err := b.sortSeries(ctx, refs); err != nil {
		b.close()
		return err
	}
	return nil
}

func (b *blockReader) openFiles(ctx context.Context) (refs []uint32, err error) {
	reading := "tombstones"
	defer func() {
		if p := recover(); p != nil { // Prometheus' decoders panic over some truncated files.
			err = fmt.Errorf("the file is corrupt: %v", p)
		}
		if err != nil {
			err = fmt.Errorf("read its %s: %w", reading, err)
		}
	}()
	// Without its tombstones, the block would bring back deleted samples.
	if b.deleted, _, err = tombstones.ReadTombstones(b.Path); err != nil {
		return nil, err
	}
	reading, b.segments = indexName, map[int]*file{}
	b.index, refs, err = openIndex(ctx, filepath.Join(b.Path, indexName), b.opts.Metrics)
	return refs, err
}

func (b *blockReader) sortSeries(ctx context.Context, refs []uint32) error {
	b.order = make([]seriesRef, 0, len(refs))
	actual := b.Span
	for _, ref := range refs {
		if err := ctx.Err(); err != nil {
			return err
		}
		stored, metas, err := b.index.series(storage.SeriesRef(ref), scanAhead)
		if err != nil {
			b.lost(err)
			continue
		}
		if len(metas) == 0 {
			continue
		}
		ls, err := b.opts.relabel(stored, b.Labels, b.tenantLabel)
		if err != nil {
			return err
		}
		if err := ls.Validate(); err != nil {
			b.lost(fmt.Errorf("the series %s: %w", stored, err))
			continue
		}
		mint, maxt := metas[0].MinTime, metas[len(metas)-1].MaxTime
		actual = series.Span{Mint: min(actual.Mint, mint), Maxt: max(actual.Maxt, maxt)}
		b.order = append(b.order, seriesRef{ls.Fingerprint(), ref, b.day(mint), b.day(maxt)})
	}
	if actual != b.Span {
		b.lost(fmt.Errorf(`the samples outside of the time range in %s: set "minTime" to %d and "maxTime" to %d to include them`,
			metaName, actual.Mint, actual.Maxt+1))
	}
	slices.SortFunc(b.order, func(x, y seriesRef) int { return cmp.Compare(x.fingerprint, y.fingerprint) })
	return nil
}

func (b *blockReader) close() {
	if b.index != nil {
		b.index.close()
	}
	for _, f := range b.segments {
		f.close()
	}
	b.index, b.deleted, b.order, b.segments, b.checker = nil, nil, nil, nil, Converter{}
}

func (b *blockReader) read(ctx context.Context, span series.Span) iter.Seq2[chunk.Series, error] {
	span = series.Span{Mint: max(span.Mint, b.Span.Mint), Maxt: min(span.Maxt, b.Span.Maxt)}
	return func(yield func(chunk.Series, error) bool) {
		if b.index == nil && !b.broken {
			if err := b.open(ctx); err != nil {
				yield(chunk.Series{}, err)
				return
			}
		}
		first, last := b.day(span.Mint), b.day(span.Maxt)
		for _, r := range b.order {
			if r.lastDay < first || r.firstDay > last {
				continue
			}
			s, err := b.series(r, span)
			if err = cmp.Or(err, ctx.Err()); err != nil {
				yield(chunk.Series{}, err)
				return
			}
			if len(s.Chunks) > 0 && !yield(s, nil) {
				return
			}
		}
	}
}

// series returns a series with its readable chunks in the span.
func (b *blockReader) series(r seriesRef, span series.Span) (s chunk.Series, err error) {
	ref := storage.SeriesRef(r.ref)
	stored, metas, err := b.index.series(ref, sectionAhead)
	if err != nil {
		b.lost(err)
		return s, nil
	}
	metas = slices.DeleteFunc(metas, func(m chunks.Meta) bool { return m.MaxTime < span.Mint || m.MinTime > span.Maxt })
	if len(metas) == 0 {
		return s, nil
	}
	s.Fingerprint, s.Chunks = r.fingerprint, make([]chunk.Chunk, 0, len(metas))
	for _, m := range metas {
		c, err := b.chunk(m, metas[len(metas)-1].Ref)
		if err != nil {
			b.lost(fmt.Errorf("a chunk of %s, %s: %w", stored, between(m.MinTime, m.MaxTime), err))
		} else if c.Samples > 0 {
			s.Chunks = append(s.Chunks, c)
		}
	}
	deleted, err := b.deleted.Get(ref)
	if err == nil {
		s.Chunks, err = trim(s.Chunks, span, deleted)
	}
	if err != nil {
		b.lost(fmt.Errorf("%s, %s: %w", stored, between(span.Mint, span.Maxt), err))
		return chunk.Series{}, nil
	}
	s.Labels, err = b.opts.relabel(stored, b.Labels, b.tenantLabel)
	return s, err
}

// chunk reads and verifies a chunk. It reads ahead up to the chunk last.
func (b *blockReader) chunk(m chunks.Meta, last chunks.ChunkRef) (_ chunk.Chunk, err error) {
	number, offset := chunks.BlockChunkRef(m.Ref).Unpack()
	f := b.segments[number]
	if f == nil {
		if f, err = openFile(filepath.Join(b.Path, "chunks", fmt.Sprintf("%06d", number+1))); err != nil {
			return chunk.Chunk{}, err
		}
		b.segments[number] = f
	}
	ahead := int64(sectionAhead)
	if distance := last - m.Ref; distance <= maxChunkAhead {
		ahead += int64(distance)
	}
	section, err := f.section(int64(offset), chunks.ChunkEncodingSize, ahead)
	if err != nil {
		return chunk.Chunk{}, err
	}
	return b.checker.Convert(chunkenc.Encoding(section[0]), section[1:], m)
}
