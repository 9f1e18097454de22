//go:build !race

package chunk_test

import (
	"math/rand/v2"
	"testing"

	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

// allKinds makes stretch return floats and both kinds of histograms, with and without start timestamps.
const allKinds = 5

// randomChunks returns the chunks of a series, of which one may be corrupt.
func randomChunks(t *testing.T, r *rand.Rand) []chunk.Chunk {
	chunks := build(t, stretch(r, r.Int64N(1000), 1+r.IntN(300), 1+r.IntN(allKinds)))
	if r.IntN(2) == 0 {
		var err error
		chunks, err = chunk.Recode(nil, chunks)
		require.NoError(t, err)
	}

	last := &chunks[len(chunks)-1]
	last.Data = reuse.Damage(r, last.Data)
	return chunks
}

func TestReusedEncoderAndDownsampler(t *testing.T) {
	const width, wider = 50, 500
	operations := []func([]chunk.Chunk) ([]chunk.Chunk, error){
		func(chunks []chunk.Chunk) ([]chunk.Chunk, error) { return chunk.Recode(nil, chunks) },
		func(chunks []chunk.Chunk) ([]chunk.Chunk, error) {
			return chunk.Compact(nil, append(chunks, chunks[0]))
		},
		func(chunks []chunk.Chunk) ([]chunk.Chunk, error) {
			return chunk.Clip(chunks, chunks[0].MinT+width, chunks[len(chunks)-1].MaxT-width)
		},
		func(chunks []chunk.Chunk) ([]chunk.Chunk, error) {
			return chunk.Cut(nil, chunks[len(chunks)-1], func(t int64) int64 { return t + width })
		},
		func(chunks []chunk.Chunk) ([]chunk.Chunk, error) { return chunk.Downsample(nil, chunks, width) },
		func(chunks []chunk.Chunk) ([]chunk.Chunk, error) {
			narrow, wide, err := chunk.DownsampleTwice(chunks, width, wider)
			return append(narrow, wide...), err
		},
	}

	reuse.Test(t, func() reuse.Subject {
		return func(r *rand.Rand) any {
			// The second operation also meets windows, and what a failed first one has left.
			chunks := randomChunks(t, r)
			var results []any
			for range 2 {
				next, err := operations[r.IntN(len(operations))](chunks)
				results = append(results, reuse.Text(next), err)
				if err == nil && len(next) > 0 {
					chunks = next
				}
			}
			return results
		}
	})
}

// An Iterator has a free list of cursors. Readers leave it anywhere: at the end, half way, or at an error.
func TestReusedIterator(t *testing.T) {
	reuse.Test(t, func() reuse.Subject {
		it := &chunk.Iterator{}
		return func(r *rand.Rand) any {
			chunks := randomChunks(t, r)
			if r.IntN(2) == 0 { // They overlap.
				chunks = append(chunks, randomChunks(t, r)...)
			}

			it.Reset(chunks)
			var samples []series.Sample
			limit := r.IntN(600)
			for kind := it.Seek(r.Int64N(1200)); kind != chunkenc.ValNone && len(samples) < limit; kind = it.Next() {
				samples = append(samples, it.Sample())
			}
			return []any{samples, it.Err()}
		}
	})
}

// The head keeps a Builder in its pooled batches.
func TestReusedBuilder(t *testing.T) {
	reuse.Test(t, func() reuse.Subject {
		b := &chunk.Builder{}
		return func(r *rand.Rand) any {
			for _, s := range stretch(r, r.Int64N(1000), 1+r.IntN(300), 1+r.IntN(allKinds)) {
				require.NoError(t, b.Append(s))
			}
			return b.Close(nil)
		}
	})
}
