package leaf

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/internal/slicing"
)

// A slice that is split into batches visits each of its parts several times, for a quarter more CPU time.
func TestSliceFitsIntoOneBatch(t *testing.T) {
	var instant, graph eval.Params
	instant.Grid.Steps, graph.Grid.Steps = 1, 2

	for _, queryBytes := range []int64{1 << 20, 128 << 20, 512 << 20, 8 << 30} {
		l := New(nil).Within(queryBytes)
		require.GreaterOrEqual(t, l.batchBytesFor(graph), slicing.SizesWithin(queryBytes).Bytes)
		require.LessOrEqual(t, l.batchBytesFor(instant), int64(32<<20))
	}
}
