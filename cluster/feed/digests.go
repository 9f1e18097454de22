package feed

import (
	"fmt"
	"sort"

	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Digests has a digest of the samples of each partition.
type Digests [1 << PartitionBits]series.Digest

// Some returns the partitions that have samples.
func (d *Digests) Some() Partitions {
	return d.Differ(&Digests{})
}

// Differ returns the partitions whose samples differ from those of another digest.
func (d *Digests) Differ(o *Digests) (p Partitions) {
	for i := range d {
		if d[i] != o[i] {
			p[i/64] |= 1 << (i % 64)
		}
	}
	return p
}

// Add adds the samples of a set in some span. It does not close the set.
func (d *Digests) Add(set chunk.SeriesSet, within series.Span) error {
	var g digesting
	for set.Next() {
		s := set.At()
		g.Begin(s.Fingerprint)
		if err := g.series(s.Chunks, within); err != nil {
			return fmt.Errorf("chunks of %s: %w", s.Labels, err)
		}
		d[s.Fingerprint.Shard(PartitionBits)].Add(g.Digest())
	}
	return set.Err()
}

// digesting has the memory for digests of many series.
type digesting struct {
	series.Digester
	times    []int64
	values   []float64
	iterator chunk.Iterator
}

func (g *digesting) series(chunks []chunk.Chunk, within series.Span) (err error) {
	if !chunk.Columnar(chunks) {
		g.iterator.Reset(chunks)
		for typ := g.iterator.Seek(within.Mint); typ != chunkenc.ValNone && g.iterator.AtT() <= within.Maxt; typ = g.iterator.Next() {
			g.Add(g.iterator.Sample())
		}
		return g.iterator.Err()
	}
	for _, c := range chunks {
		if g.times, g.values, err = chunk.Decode(g.times[:0], g.values[:0], c); err != nil {
			return err
		}
		from := sort.Search(len(g.times), func(i int) bool { return g.times[i] >= within.Mint })
		to := from + sort.Search(len(g.times)-from, func(i int) bool { return g.times[from+i] > within.Maxt })
		g.Floats(g.times[from:to], g.values[from:to])
	}
	return nil
}
