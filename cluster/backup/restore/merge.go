package restore

import (
	"container/heap"

	"github.com/barograph-db/barograph/storage/chunk"
)

// batch has the remaining series of some objects, each in ascending order and not empty. It implements heap.Interface.
type batch [][]chunk.Series

func (b *batch) Len() int           { return len(*b) }
func (b *batch) Less(i, j int) bool { return chunk.CompareSeries((*b)[i][0], (*b)[j][0]) < 0 }
func (b *batch) Swap(i, j int)      { (*b)[i], (*b)[j] = (*b)[j], (*b)[i] }
func (b *batch) Push(x any)         { *b = append(*b, x.([]chunk.Series)) }

func (b *batch) Pop() any {
	last := len(*b) - 1
	x := (*b)[last]
	(*b)[last], *b = nil, (*b)[:last]
	return x
}

// next removes the first series of the first object.
func (b *batch) next() chunk.Series {
	s := (*b)[0][0]
	if rest := (*b)[0][1:]; len(rest) > 0 {
		(*b)[0] = rest
		heap.Fix(b, 0)
	} else {
		heap.Pop(b)
	}
	return s
}

// drain empties the batch. It calls send once for each series, in ascending order, with the number of samples that it had
// before duplicates were removed. The chunks are only valid during the call.
func (b *batch) drain(send func(s chunk.Series, samples int64) error) error {
	var joined []chunk.Chunk
	var c compactor
	for heap.Init(b); b.Len() > 0; {
		s := b.next()
		joined = append(joined[:0], s.Chunks...)
		for b.Len() > 0 && chunk.CompareSeries(s, (*b)[0][0]) == 0 {
			joined = append(joined, b.next().Chunks...)
		}
		if len(joined) > len(s.Chunks) {
			chunk.Sort(joined)
			s.Chunks = c.compact(joined)
		}
		if err := send(s, chunk.CountSamples(joined)); err != nil {
			return err
		}
	}
	return nil
}

// compactor merges the chunks that several objects have of a series. It is reused for its memory.
type compactor struct {
	compacted, recoded []chunk.Chunk
	data               []byte
}

// compact merges chunks that are sorted by MinT. The result is valid until the next call.
func (c *compactor) compact(joined []chunk.Chunk) []chunk.Chunk {
	var err error
	if c.compacted, err = chunk.Compact(c.compacted[:0], joined); err == nil {
		c.recoded, c.data, err = chunk.RecodeInto(c.recoded[:0], c.data[:0], c.compacted)
	}
	if err != nil {
		return joined // The target rejects and reports a chunk that cannot be decoded.
	}
	return c.recoded
}
