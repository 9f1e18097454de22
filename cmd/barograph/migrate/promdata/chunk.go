package promdata

import (
	"fmt"

	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"

	"github.com/barograph-db/barograph/storage/chunk"
)

// Converter converts the chunks of Prometheus. It is reused for its memory, and its zero value is ready.
type Converter struct {
	times    []int64
	values   []float64
	iterator chunk.Iterator
}

// Convert returns a chunk once it is known to decode. The data is not copied:
// Barograph has the same formats, under other numbers.
func (k *Converter) Convert(encoding chunkenc.Encoding, data []byte, m chunks.Meta) (chunk.Chunk, error) {
	c := chunk.Chunk{MinT: m.MinTime, MaxT: m.MaxTime, Data: data}
	for enc := chunk.XOR; enc <= chunk.FloatHistogramST; enc++ {
		if enc.Library() == encoding {
			c.Enc = enc
		}
	}
	if c.Enc == chunk.None {
		return c, fmt.Errorf("unknown encoding %d", encoding)
	}
	if len(c.Data) < 2 {
		return c, fmt.Errorf("it has only %d bytes", len(c.Data))
	}
	library, err := chunkenc.FromData(c.Enc.Library(), c.Data)
	if err != nil {
		return c, err
	}
	if c.Samples = library.NumSamples(); c.Samples == 0 {
		return c, nil
	}
	if err = k.check(c); err != nil && c.Enc == chunk.XOR {
		// When old versions of Prometheus removed deleted samples from a chunk, they left its time range in the index as it was.
		it := library.Iterator(nil)
		for n := 0; it.Next() != chunkenc.ValNone; n++ {
			if c.MaxT = it.AtT(); n == 0 {
				c.MinT = c.MaxT
			}
		}
		if c.MinT >= m.MinTime && c.MaxT <= m.MaxTime && k.check(c) == nil {
			return c, nil
		}
	}
	return c, err
}

func (k *Converter) check(c chunk.Chunk) (err error) {
	if c.Enc == chunk.XOR {
		k.times, k.values, err = chunk.Decode(k.times[:0], k.values[:0], c)
		return err
	}
	k.iterator.Reset([]chunk.Chunk{c})
	for k.iterator.Next() != chunkenc.ValNone {
	}
	return k.iterator.Err()
}
