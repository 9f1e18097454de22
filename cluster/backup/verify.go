package backup

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// lostParts returns the partitions, among those that a task has read, in which the cluster has lost samples of a segment. If
// the counts leave a doubt, it downloads the segment and looks for each sample that has neither been deleted nor expired.
func (c *copier) lostParts(ctx context.Context, e expectation, r result) (lost feed.Partitions, _ error) {
	short := c.census.shortfall(e, r.Done)
	doubtful := short
	if e.Suspect && (!e.Compared || !r.Unchanged) {
		for _, n := range e.Counts {
			doubtful = doubtful.With(feed.OnePartition(series.Shard(n.Part)).And(r.Done).Without(c.census.downsampled))
		}
	}
	if doubtful.Empty() {
		return lost, nil
	}
	deletions := slices.DeleteFunc(slices.Clone(c.deletions), func(d archive.Deletion) bool { return d.Number <= e.Deleted })
	for _, o := range e.Objects {
		saved, err := c.archive.Series(ctx, o, nil)
		if archive.IsLost(err) {
			lost = lost.With(short)
			if e.Retained {
				lost = lost.With(doubtful)
			}
			continue
		} else if err != nil {
			return lost, err
		}
		want, expired := saved[:0], c.expired()
		for _, s := range saved {
			if partOf(s).And(doubtful).Without(lost).Empty() {
				continue
			}
			if s.Chunks, err = archive.Remaining(s, series.Span{Mint: max(c.keptFrom, expired.Cutoff(s.Labels)), Maxt: math.MaxInt64}, deletions); err != nil {
				lost = lost.With(partOf(s).And(short))
			} else if len(s.Chunks) > 0 {
				want = append(want, s)
			}
		}
		lacking, err := c.lacking(ctx, want, o.Range)
		if lost = lost.With(lacking); err != nil {
			return lost, fmt.Errorf("compare %s with the cluster: %w", c.archive.Path(o.Key), err)
		}
	}
	return lost, nil
}

func partOf(s chunk.Series) feed.Partitions {
	return feed.OnePartition(s.Fingerprint.Shard(feed.PartitionBits))
}

// lacking returns the partitions in which the cluster lacks samples of some series, which are sorted and lie within a range.
func (c *copier) lacking(ctx context.Context, want []chunk.Series, within archive.Range) (parts feed.Partitions, _ error) {
	want = withoutDeltaMarkers(want)
	if len(want) == 0 {
		return parts, nil
	}

	// A partition of a month has many objects, and must not be read once for each.
	first, last := feed.PrefixOf(want[0].Fingerprint), feed.PrefixOf(want[len(want)-1].Fingerprint)
	store := feed.Store{Read: c.read}.Between(first, last)

	reader := copier{Range: within, read: store.Read, metrics: c.metrics}
	for _, s := range want {
		reader.Partitions = reader.Partitions.With(partOf(s))
	}
	if !reader.Partitions.And(c.census.downsampled).Empty() { // A window reaches beyond its samples.
		reader.Range = c.Range
	}
	for got := range reader.series(ctx) {
		for ; len(want) > 0 && chunk.CompareSeries(want[0], got) <= 0; want = want[1:] {
			if chunk.CompareSeries(want[0], got) < 0 || !covers(got.Chunks, want[0].Chunks) {
				parts = parts.With(partOf(want[0]))
			}
		}
	}
	if !reader.result.Unreadable.Empty() || ctx.Err() != nil {
		return parts, cmp.Or(ctx.Err(), fmt.Errorf("read the samples: %s", reader.result.Why))
	}
	for _, s := range want {
		parts = parts.With(partOf(s))
	}
	return parts, nil
}

// withoutDeltaMarkers leaves out the chunks of delta histograms that have only stale markers. Downsampling drops these, and with
// them a series that has nothing else.
func withoutDeltaMarkers(all []chunk.Series) (kept []chunk.Series) {
	for _, s := range all {
		if s.Labels.IsDelta() {
			s.Chunks = slices.DeleteFunc(slices.Clone(s.Chunks), hasOnlyStaleHistograms)
		}
		if len(s.Chunks) > 0 {
			kept = append(kept, s)
		}
	}
	return kept
}

func hasOnlyStaleHistograms(c chunk.Chunk) bool {
	if c.Enc.Float() {
		return false
	}

	it := chunk.NewIterator([]chunk.Chunk{c})
	for it.Next() != chunkenc.ValNone {
		if !it.Sample().Stale() {
			return false
		}
	}
	return it.Err() == nil
}

// covers reports whether some chunks, which are sorted and do not overlap, have all timestamps of others. Where either side is
// downsampled, a chunk at about the same time is enough.
func covers(got, want []chunk.Chunk) bool {
	var have, need []int64
	for _, w := range want {
		have = have[:0]
		approximate := false
		for _, g := range got {
			if g.MaxT < w.MinT-hour || g.MinT > w.MaxT+hour {
				continue
			}
			if approximate = g.Downsampled() || w.Downsampled(); approximate {
				break
			}
			if g.MaxT >= w.MinT && g.MinT <= w.MaxT {
				have, _ = chunk.AllTimestamps(have, g) // What cannot be decoded is lacking.
			}
		}
		if approximate {
			continue
		}
		need, _ = chunk.AllTimestamps(need[:0], w)
		if slices.ContainsFunc(need, func(t int64) bool { _, found := slices.BinarySearch(have, t); return !found }) {
			return false
		}
	}
	return true
}
