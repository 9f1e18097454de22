package estimate

import (
	"cmp"
	"slices"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Filler reconstructs samples for one series after the other. It must not be used concurrently.
type Filler struct {
	Use
	// Take is called as the reconstructed samples of a series grow, with the number of further bytes. Its error ends Fill.
	Take func(bytes int64) error

	out      chunk.Builder
	added    []chunk.Chunk
	inexact  int64 // see Fill
	picked   []pick
	windows  []chunk.Window
	times    []int64
	adjacent []int64
	gaps     []gap
	reader   chunk.Iterator
}

// Fill returns the chunks of a series together with the dropped samples that the Use needs. The new chunks overlap the
// others. If a step may differ from that of raw samples, it also returns the width of the windows, and otherwise 0.
func (f *Filler) Fill(chunks []chunk.Chunk) (filled []chunk.Chunk, inexact int64, err error) {
	if !slices.ContainsFunc(chunks, chunk.Chunk.Downsampled) {
		return chunks, 0, nil
	}
	if chunks, err = Settle(chunks); err != nil {
		return nil, 0, err
	}
	f.out, f.added, f.inexact = chunk.Builder{}, nil, 0
	for _, fill := range []func([]chunk.Chunk) error{f.floats, f.histograms} {
		if err := fill(chunks); err != nil {
			return nil, 0, err
		}
		if err := f.flush(); err != nil {
			return nil, 0, err
		}
	}
	if len(f.added) > 0 {
		chunks = append(f.added, chunks...)
		slices.SortStableFunc(chunks, func(a, b chunk.Chunk) int { return cmp.Compare(a.MinT, b.MinT) })
	}
	return chunks, f.inexact, nil
}

// add appends a reconstructed sample. Samples must come in order of time between two flushes.
func (f *Filler) add(s series.Sample) error {
	if err := f.out.Append(s); err != nil {
		return err
	}
	if f.out.Len() < chunk.MaxSamples {
		return nil
	}
	return f.flush()
}

// chunkBytes is the memory of a chunk besides its data.
const chunkBytes = 128

func (f *Filler) flush() error {
	from := len(f.added)
	f.added, f.out = f.out.Close(f.added), chunk.Builder{}
	for _, c := range f.added[from:] {
		if err := f.Take(chunkBytes + int64(cap(c.Data))); err != nil {
			return err
		}
	}
	return nil
}
