package estimate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
)

func TestChunksNextToBorders(t *testing.T) {
	const width = 100
	var chunks []chunk.Chunk
	for i := range int64(16) {
		chunks = append(chunks, chunk.Chunk{MinT: i * width, MaxT: (i+1)*width - 1})
	}

	// The only range begins in chunk 3 and ends in chunk 11.
	f := Filler{Start: 1150, End: 1150, Step: 1, Range: 8 * width}
	var decoded []int
	for i := range chunks {
		if f.isNextToBorder(chunks, i) {
			decoded = append(decoded, i)
		}
	}
	require.Equal(t, []int{0, 2, 3, 4, 10, 11, 12, 15}, decoded)
}
