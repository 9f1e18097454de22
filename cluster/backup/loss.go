package backup

import (
	"math"
	"slices"
	"sort"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// expectation is what a cluster must still have of a segment before that may be replaced.
type expectation struct {
	// Key is that of the segment's first object, and identifies it.
	Key string `json:"key"`
	archive.Range
	// Newest is the time of the segment's newest sample. Retention may have dropped the segment after that.
	Newest int64           `json:"newest"`
	Counts []archive.Count `json:"counts"`
	// Objects and Deleted are the segment's. They decide if the counts fall short.
	Objects []archive.Object `json:"objects,omitempty"`
	Deleted uint64           `json:"deleted,omitempty"`
	// Suspect is set if sufficient counts prove nothing: a node may have lost samples in a restart, and have taken others since.
	Suspect bool `json:"suspect,omitempty"`
	// Retained is set if the cluster is known to have lost some of the samples. Only the objects can show that they are back.
	Retained bool `json:"retained,omitempty"`
	// Compared is set if the task's digest is that of this segment.
	Compared bool `json:"compared,omitempty"`
}

// expect adds the expectations of the segments that a task replaces, and the deletions that may concern them.
func (c contents) expect(t *task, deletions []catalog.Deletion, corrections []feed.Correction, trusted map[string]bool) {
	reflected := uint64(math.MaxUint64)
	for seg := range c.overlapping(t.Span()) {
		// A merge erases samples on purpose. If they were kept, a restore would bring back false counter resets.
		outdates := func(c feed.Correction) bool { return c.At >= seg.ReadAt && c.Overlaps(seg.Span()) }
		if seg.Retained == 0 && slices.ContainsFunc(corrections, outdates) {
			continue
		}

		key, parts := seg.Objects[0].Key, seg.Partitions.And(t.Partitions)
		e := expectation{
			Key: key, Range: seg.Range, Newest: newest(seg), Objects: seg.Objects, Deleted: seg.Deleted,
			Suspect: seg.Retained != 0 || !trusted[key], Retained: seg.Retained != 0, Compared: t.Have != nil && t.Have == seg.Digest,
		}
		e.Maxt = min(e.Maxt, e.Newest) // Newer samples must not make up for lost ones.
		for _, n := range seg.Counts {
			if !parts.And(feed.OnePartition(series.Shard(n.Part))).Empty() {
				e.Counts = append(e.Counts, n)
			}
		}
		if len(e.Counts) > 0 {
			t.Expect, reflected = append(t.Expect, e), min(reflected, seg.Deleted)
		}
	}
	for _, d := range deletions {
		if d.Maxt >= d.At { // A deletion is only recorded up to its own time, but has also removed later samples.
			d.Maxt = math.MaxInt64
		}
		if d.Number > reflected && d.Mint <= t.Maxt+hour && t.Mint-hour <= d.Maxt { // It removes each window that it touches.
			t.Deletions = append(t.Deletions, d)
		}
	}
}

func newest(seg archive.Segment) int64 {
	t := int64(math.MinInt64)
	for _, o := range seg.Objects {
		t = max(t, o.Maxt)
	}
	return t
}

// census counts the series and samples of each partition that a task reads: in total, and in the ranges of its expectations.
type census struct {
	total       [1 << feed.PartitionBits]archive.Count
	downsampled feed.Partitions
	ranges      []archive.Range
	within      [][1 << feed.PartitionBits]archive.Count // by range

	// columns has the counts by range of the timestamps that several series of a piece share.
	columns map[*chunk.Times][]uint32
	times   []int64
	scratch []uint32
	seen    []bool
}

func newCensus(expected []expectation) *census {
	c := &census{columns: map[*chunk.Times][]uint32{}}
	for _, e := range expected {
		if !slices.Contains(c.ranges, e.Range) {
			c.ranges = append(c.ranges, e.Range)
		}
	}
	n := len(c.ranges)
	c.within, c.scratch, c.seen = make([][1 << feed.PartitionBits]archive.Count, n), make([]uint32, n), make([]bool, n)
	return c
}

// add counts the series of a piece.
func (c *census) add(all []chunk.Series) error {
	clear(c.columns)
	for _, s := range all {
		part := s.Fingerprint.Shard(feed.PartitionBits)
		c.total[part].Series++
		clear(c.seen)
		for _, one := range s.Chunks {
			c.total[part].Samples += int64(one.Samples)
			if one.Downsampled() {
				c.downsampled = c.downsampled.With(feed.OnePartition(part))
			}
			counts, err := c.count(one)
			if err != nil {
				return err
			}
			for i, n := range counts {
				c.within[i][part].Samples += int64(n)
				// A window may cover a range without having its first or last sample there.
				near := one.Downsampled() && c.ranges[i].Span().Overlaps(series.Span{Mint: one.MinT - hour, Maxt: one.MaxT + hour})
				if !c.seen[i] && (n > 0 || near) {
					c.seen[i] = true
					c.within[i][part].Series++
				}
			}
		}
	}
	return nil
}

// count returns the number of a chunk's samples in each range. The result is valid until the next call.
func (c *census) count(one chunk.Chunk) (counts []uint32, err error) {
	if counts, ok := c.columns[one.Times]; ok {
		return counts, nil
	}
	c.times = c.times[:0]
	for i, r := range c.ranges {
		switch span := (series.Span{Mint: one.MinT, Maxt: one.MaxT}); {
		case r.Span().Contains(span):
			c.scratch[i] = uint32(one.Samples)
		case !r.Span().Overlaps(span):
			c.scratch[i] = 0
		default:
			if len(c.times) == 0 {
				if c.times, err = chunk.AllTimestamps(c.times, one); err != nil {
					return nil, err
				}
			}
			ts := c.times
			c.scratch[i] = uint32(sort.Search(len(ts), func(j int) bool { return ts[j] > r.Maxt }) - sort.Search(len(ts), func(j int) bool { return ts[j] >= r.Mint }))
		}
	}
	if one.Times != nil && len(c.times) > 0 {
		c.columns[one.Times] = slices.Clone(c.scratch)
	}
	return c.scratch, nil
}

// totals returns the counts of the partitions that have series.
func (c *census) totals(parts feed.Partitions) (counts []archive.Count) {
	for part := range parts.Shards().All() {
		if n := c.total[part]; n.Series > 0 {
			n.Part = uint8(part)
			counts = append(counts, n)
		}
	}
	return counts
}

// shortfall returns the partitions, among those that were read, in which the cluster has less than expected. Downsampling
// removes samples, but no series.
func (c *census) shortfall(e expectation, read feed.Partitions) (short feed.Partitions) {
	within := &c.within[slices.Index(c.ranges, e.Range)]
	for _, want := range e.Counts {
		part, got := feed.OnePartition(series.Shard(want.Part)), within[want.Part]
		if got.Samples < want.Samples && (c.downsampled.And(part).Empty() || got.Series < want.Series) {
			short = short.With(part)
		}
	}
	return short.And(read)
}
