package backup

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// pieceBytes is about how much is read at once. A piece has whole partitions, or a fraction of a large one.
	pieceBytes = 8 << 20
	// pieceBits is the number of bits of the smallest piece, and perPart how many of these a partition has.
	pieceBits = 16
	perPart   = 1 << (pieceBits - feed.PartitionBits)
	// pieceGrowth is by how much a piece may be larger than the previous one.
	pieceGrowth = 8
	// segmentBytes is the size from which a segment ends with its current partition.
	segmentBytes = 6 << 20
)

var errNoReplica = errors.New("no replica with all samples is available")

// copier carries out a task.
type copier struct {
	task
	archive *archive.Archive
	read    func(ctx context.Context, shards *series.ShardSet, mint, maxt int64) (chunk.SeriesSet, *series.ShardSet, error)
	metrics *metrics
	begun   time.Time
	// Samples before keptFrom, those that have expired by selector, and those that the deletions match, are not expected.
	keptFrom  int64
	expired   func() expiry.History
	deletions []archive.Deletion

	result  result
	writer  bundle.Writer
	objects []archive.Object // of the current segment
	digests feed.Digests
	census  *census
}

func (c *copier) run(ctx context.Context) (result, error) {
	r, err := c.copy(ctx)
	if err != nil {
		return result{}, err
	}
	r.Short = map[string]feed.Partitions{}
	for _, e := range c.Expect {
		lost, err := c.lostParts(ctx, e, r)
		if err != nil {
			return result{}, err
		}
		if !lost.Empty() {
			r.Short[e.Key] = lost
		}
	}
	return r, nil
}

func (c *copier) copy(ctx context.Context) (result, error) {
	if c.Have != nil {
		for range c.series(ctx) { // This computes the digests.
		}
		if !c.result.Unreadable.Empty() {
			c.result.Unreadable = c.Partitions
			return c.result, ctx.Err()
		}
		if c.digest(c.Partitions) == *c.Have {
			return result{Done: c.Partitions, Unchanged: true}, ctx.Err()
		}
	}
	var current series.Shard
	for s := range c.series(ctx) {
		part := s.Fingerprint.Shard(feed.PartitionBits)
		if part != current && (len(c.objects) > 0 || c.writer.Full() || c.writer.Bytes() >= segmentBytes) {
			if err := c.endSegment(ctx, feed.AllPartitions().First(int(part))); err != nil || time.Since(c.begun) >= c.Budget {
				return c.result, err
			}
		}
		current = part
		for i, piece := range bundle.Split(s) {
			if i > 0 || c.writer.Full() {
				if err := c.upload(ctx); err != nil {
					return result{}, err
				}
			}
			if err := c.writer.Add(piece); err != nil {
				c.fail(feed.OnePartition(part), err)
			}
		}
	}
	if err := ctx.Err(); err != nil {
		return result{}, err
	}
	err := c.endSegment(ctx, c.Partitions)
	return c.result, err
}

func (c *copier) fail(parts feed.Partitions, why error) {
	c.result.Unreadable, c.result.Why = c.result.Unreadable.With(parts), why.Error()
}

// upload uploads the series that have been collected.
func (c *copier) upload(ctx context.Context) error {
	if c.writer.Len() == 0 {
		return nil
	}
	o, err := c.archive.PutBundle(ctx, c.Time, series.Aligned(c.Mint, day).Mint, &c.writer)
	if err != nil {
		return err
	}
	c.objects = append(c.objects, o)
	c.metrics.uploaded.Add(float64(o.Size))
	return nil
}

// endSegment ends the current segment. read are the partitions that have been read to their end.
func (c *copier) endSegment(ctx context.Context, read feed.Partitions) error {
	if err := c.upload(ctx); err != nil {
		return err
	}
	seg := archive.Segment{Range: c.Range, ReadAt: c.Time, Deleted: c.Deleted, Objects: c.objects}
	seg.Partitions = read.And(c.Partitions).Without(c.result.Done).Without(c.result.Unreadable)
	if seg.Counts = c.census.totals(seg.Partitions); c.Replace {
		seg.Digest = new(c.digest(seg.Partitions))
	}
	if len(seg.Objects) > 0 && !seg.Partitions.Empty() {
		c.result.Segments = append(c.result.Segments, seg)
	}
	c.result.Done, c.objects = c.result.Done.With(seg.Partitions), nil
	return nil
}

func (c *copier) digest(parts feed.Partitions) archive.Digest {
	var sum series.Digest
	for part := range parts.Shards().All() {
		sum.Add(c.digests[part])
	}
	return archive.Digest(sum)
}

// series yields the task's series in order, with their samples in its range. It computes the census, and the digests if the task
// needs them, and records what can't be read. The size of each piece follows from that of the previous one.
func (c *copier) series(ctx context.Context) iter.Seq[chunk.Series] {
	return func(yield func(chunk.Series) bool) {
		c.digests, c.census = feed.Digests{}, newCensus(c.Expect)
		size := int64(perPart)
		if c.Maxt-c.Mint >= slot {
			size /= 16
		}
		for rest, offset := c.Partitions, int64(0); !rest.Empty() && ctx.Err() == nil; {
			parts := rest.First(1)
			shards := &series.ShardSet{Bits: pieceBits}
			if offset == 0 && size >= perPart {
				parts = rest.First(int(size / perPart))
				shards = parts.Shards()
			} else {
				for part := range parts.Shards().All() {
					for end := min(offset+size, perPart); offset < end; offset++ {
						shards.Add(part*perPart + series.Shard(offset))
					}
				}
			}
			if offset %= perPart; offset == 0 {
				rest = rest.Without(parts)
			}
			bytes, more, err := c.piece(ctx, shards, yield)
			if !more {
				return
			}
			if err != nil {
				c.fail(parts, err)
				rest, offset = rest.Without(parts), 0
				continue
			}
			had := int64(shards.Len()) << (pieceBits - shards.Bits)
			size = max(1, min(had*pieceBytes/max(bytes, 1), size*pieceGrowth, 1<<pieceBits))
		}
	}
}

// piece yields the series of some shards, and returns about how much memory they took. more is false if yield has ended it.
func (c *copier) piece(ctx context.Context, shards *series.ShardSet, yield func(chunk.Series) bool) (bytes int64, more bool, err error) {
	set, missing, err := c.read(ctx, shards, c.Mint, c.Maxt)
	if missing != nil {
		c.fail(feed.PartitionsOf(missing.Overlapping(feed.PartitionBits)), errNoReplica)
	}
	if err != nil || set == nil {
		return 0, true, err
	}
	defer func() { err = errors.Join(err, set.Close()) }()
	const seriesOverhead, chunkOverhead = 64, 80
	all, samples := make([]chunk.Series, 0, chunk.Left(set)), int64(0)
	for set.Next() {
		s := set.At()
		bytes += seriesOverhead + int64(len(s.Labels))
		for _, one := range s.Chunks {
			bytes += chunkOverhead + int64(len(one.Data))
		}
		if s.Chunks, err = chunk.Clip(s.Chunks, c.Mint, c.Maxt); err == nil && chunk.AnyOverlap(s.Chunks) {
			s.Chunks, err = chunk.Compact(nil, s.Chunks)
		}
		if err != nil {
			return 0, true, fmt.Errorf("chunks of %s: %w", s.Labels, err)
		}
		if len(s.Chunks) > 0 {
			all, samples = append(all, s), samples+chunk.CountSamples(s.Chunks)
		}
	}
	if err = set.Err(); err == nil && c.Replace {
		err = addDigests(&c.digests, all)
	}
	if err == nil {
		err = c.census.add(all)
	}
	if err != nil {
		return 0, true, err
	}
	c.metrics.read.Add(float64(samples))
	return bytes, !slices.ContainsFunc(all, func(s chunk.Series) bool { return !yield(s) }), nil
}

// addDigests adds series to digests. These cover only the ends of a window, so the number of its samples is added: late
// samples may have replaced it with a window that has the same ends.
func addDigests(d *feed.Digests, all []chunk.Series) (err error) {
	var windows []chunk.Window
	for _, s := range all {
		for _, c := range s.Chunks {
			if c.Enc != chunk.Windows {
				continue
			}
			if windows, err = chunk.AppendWindows(windows[:0], c); err != nil {
				return fmt.Errorf("chunks of %s: %w", s.Labels, err)
			}
			for _, w := range windows {
				d[s.Fingerprint.Shard(feed.PartitionBits)].Samples += uint64(w.Count)
			}
		}
	}
	return d.Add(chunk.SetOf(all), series.Always())
}
