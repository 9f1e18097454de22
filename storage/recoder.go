package storage

import (
	"fmt"

	"github.com/barograph-db/barograph/storage/chunk"
)

// recoder is a worker of a flush. It encodes the series of the head for their parts, and keeps them until those are written.
type recoder struct {
	slot        int64 // ms
	packStarts  bool
	interrupted func() error

	// done has the series of the current range of shards, once for each of their slots. They refer to the slabs.
	done   []chunk.Series
	bytes  slab[byte]
	chunks slab[chunk.Chunk]

	compacted, recoded []chunk.Chunk
	data               []byte // of recoded
}

// add adds a copy of a series to done.
func (r *recoder) add(s chunk.Series) error {
	if err := r.interrupted(); err != nil {
		return err
	}

	labels := r.bytes.clone(s.Labels)
	for chunks := s.Chunks; len(chunks) > 0; {
		end := floor(chunks[0].MinT, r.slot) + r.slot
		n := 1
		for n < len(chunks) && chunks[n].MinT < end {
			n++
		}

		kept, err := r.recode(chunks[:n])
		if err != nil {
			return fmt.Errorf("encode chunks of %s: %w", s.Labels, err)
		}
		r.done = append(r.done, chunk.Series{Fingerprint: s.Fingerprint, Labels: labels, Chunks: kept})
		chunks = chunks[n:]
	}
	return nil
}

// recode merges and encodes the chunks of one slot, and returns a copy of the result.
func (r *recoder) recode(chunks []chunk.Chunk) (_ []chunk.Chunk, err error) {
	if r.compacted, err = chunk.Compact(r.compacted[:0], chunks); err != nil {
		return nil, err
	}
	if r.packStarts {
		if r.compacted, err = chunk.PackStarts(r.compacted); err != nil {
			return nil, err
		}
	}
	if r.recoded, r.data, err = chunk.RecodeInto(r.recoded[:0], r.data[:0], r.compacted); err != nil {
		return nil, err
	}

	kept := r.chunks.clone(r.recoded)
	for i := range kept {
		kept[i].Data = r.bytes.clone(kept[i].Data)
	}
	return kept, nil
}

// reuse empties done, and keeps its memory for the next range.
func (r *recoder) reuse() {
	r.done = r.done[:0]
	r.bytes.reuse()
	r.chunks.reuse()
}
