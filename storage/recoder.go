package storage

import (
	"fmt"

	"github.com/barograph-db/barograph/storage/chunk"
)

// recoder is a worker of a flush. It encodes the series of the head for their parts, and keeps them until those are written.
type recoder struct {
	slot        int64 // ms
	interrupted func() error
	unprocessed func(chunk.Series, error)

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

		if err := attempt(func() error { return r.recode(chunks[:n]) }); err != nil {
			r.unprocessed(chunk.Series{Labels: s.Labels, Chunks: chunks[:n]}, fmt.Errorf("flush: %w", err))
			r.keep(chunks[:n])
		}
		r.done = append(r.done, chunk.Series{Fingerprint: s.Fingerprint, Labels: labels, Chunks: r.copyRecoded()})
		chunks = chunks[n:]
	}
	return nil
}

// recode sets recoded to the merged and encoded chunks of one slot.
func (r *recoder) recode(chunks []chunk.Chunk) (err error) {
	if r.compacted, err = chunk.Compact(r.compacted[:0], chunks); err != nil {
		return err
	}
	if r.compacted, err = chunk.PackStarts(r.compacted); err != nil {
		return err
	}
	r.recoded, r.data, err = chunk.RecodeInto(r.recoded[:0], r.data[:0], r.compacted)
	return err
}

// keep sets recoded to the chunks as they are, except that a part can't have raw ones.
func (r *recoder) keep(chunks []chunk.Chunk) {
	r.recoded = r.recoded[:0]
	for _, c := range chunks {
		r.recoded = append(r.recoded, chunk.Finish(c))
	}
}

func (r *recoder) copyRecoded() []chunk.Chunk {
	kept := r.chunks.clone(r.recoded)
	for i := range kept {
		kept[i].Data = r.bytes.clone(kept[i].Data)
	}
	return kept
}

// reuse empties done, and keeps its memory for the next range.
func (r *recoder) reuse() {
	r.done = r.done[:0]
	r.bytes.reuse()
	r.chunks.reuse()
}
