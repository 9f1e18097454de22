package config

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage"
)

func TestBuffersFollowTheMemory(t *testing.T) {
	type mebibytes struct{ chunks, late, results int64 }
	for memory, want := range map[Memory]mebibytes{
		0:         {32, 96, 256},
		1 << 30:   {32, 96, 32},
		6 << 30:   {32, 96, 192},
		16 << 30:  {352, 256, 416},
		256 << 30: {8032, 4096, 4256},
	} {
		var store storage.Options
		var queries querier.Options
		memory.LimitStorage(&store)
		memory.LimitQueries(&queries)
		require.Equal(t, want, mebibytes{new(Flags).ChunkMemory(memory) >> 20, store.LateBytes >> 20, queries.CacheBytes >> 20}, memory)
	}
}
