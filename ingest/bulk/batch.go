package bulk

import (
	"fmt"
	"slices"
	"unsafe"

	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// A batch is full a little before a bundle is, so that it usually becomes one request.
	batchContent = 7 << 20
	batchMemory  = 28 << 20
	batchSamples = 30 << 20

	// blockBytes is the unit in which a batch allocates memory.
	blockBytes = 256 << 10
	// maxChunkBytes is far more than any encoder writes, and fits into a bundle.
	maxChunkBytes = bundle.MaxBytes / 8
)

// batch has copies of the series that a Sender has not sent yet, in the order of their arrival.
type batch struct {
	series []chunk.Series
	block  []byte // the unused rest of the newest block of memory

	content, memory, samples int64

	row     []byte
	decoded []chunk.Chunk
}

// exceeds reports whether the batch is at least n times as large as a full one.
func (b *batch) exceeds(n int64) bool {
	return b.content >= n*batchContent || b.memory >= n*batchMemory || b.samples >= n*batchSamples
}

func (b *batch) clone(data []byte) []byte {
	if len(data) > blockBytes/8 {
		b.memory += int64(len(data))
		return slices.Clone(data)
	}
	if len(data) > len(b.block) {
		b.block = make([]byte, blockBytes)
		b.memory += blockBytes
	}
	n := copy(b.block, data)
	own := b.block[:n:n]
	b.block = b.block[n:]
	return own
}

// begin adds a series without chunks, which will get at most n.
func (b *batch) begin(ls series.Labels, n int) {
	n = min(n, chunk.MaxRowChunks)
	b.series = append(b.series, chunk.Series{Fingerprint: ls.Fingerprint(), Labels: b.clone(ls), Chunks: make([]chunk.Chunk, 0, n)})
	b.content += int64(len(ls))
	b.memory += 2 * int64(unsafe.Sizeof(chunk.Series{})) // The slice grows by doubling.
}

// add adds a self-contained copy of a chunk to the last series. It returns an error for a chunk that would make its whole
// bundle unreadable; the server checks the rest.
func (b *batch) add(c chunk.Chunk) (err error) {
	if c = chunk.Finish(c); len(c.Data) > maxChunkBytes {
		return fmt.Errorf("it has %d bytes", len(c.Data))
	}
	if c.HasTimes() {
		if b.row, err = c.AppendTimes(b.row[:0]); err != nil {
			return err
		}
		if _, err := chunk.DecodeTimes(b.row); err != nil {
			return err
		}
	}
	if b.row, err = chunk.AppendRow(b.row[:0], []chunk.Chunk{c}, nil); err != nil {
		return err
	}
	if b.decoded, err = chunk.DecodeRow(b.decoded[:0], b.row, nil); err != nil {
		return err
	}
	own := b.decoded[0]
	own.Data, own.WindowMinutes = b.clone(own.Data), c.WindowMinutes
	last := &b.series[len(b.series)-1]
	last.Chunks = append(last.Chunks, own)
	const header = 4
	b.content += int64(len(c.Data)) + header
	b.memory += int64(unsafe.Sizeof(own))
	b.samples += int64(c.Samples)
	return nil
}

// sorted returns the series in the order of a bundle, each once and with sorted chunks. It reuses the memory of the batch.
func (b *batch) sorted() []chunk.Series { return sortSeries(b.series) }

// sortSeries is chunk.JoinSeries for the series that have chunks.
func sortSeries(all []chunk.Series) []chunk.Series {
	return chunk.JoinSeries(slices.DeleteFunc(all, func(s chunk.Series) bool { return len(s.Chunks) == 0 }))
}

// pack encodes sorted series as bundles, and calls send with each, the series in it and its size before compression. A
// bundle ends when it is full, or when full says so of that size. After an error w must not be used again.
func pack(w *bundle.Writer, all []chunk.Series, full func(content int64) bool, send func(body []byte, in []chunk.Series, content int64) error) error {
	var in []chunk.Series
	finish := func() error {
		if len(in) == 0 {
			return nil
		}
		done, content := in, w.Bytes()
		in = nil
		return send(w.Finish(nil), done, content)
	}
	for _, s := range all {
		for i, piece := range bundle.Split(s) {
			if i > 0 || w.Full() || full(w.Bytes()) {
				if err := finish(); err != nil {
					return err
				}
			}
			if err := w.Add(piece); err != nil {
				return err
			}
			in = append(in, piece)
		}
	}
	return finish()
}
