package bulk

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// FuzzOrder also covers replies, which are encoded as orders.
func FuzzOrder(f *testing.F) {
	f.Add(order{epoch: 300, deletion: 7}.encode())
	f.Add(order{epoch: 1}.encodeStore(displacedVersion))
	f.Add(order{epoch: 1}.encodeStore(conflictsVersion))

	f.Fuzz(func(t *testing.T, b []byte) {
		decoded, version, err := decodeStoreOrder(b)
		if err != nil {
			return
		}

		again, versionAgain, err := decodeStoreOrder(decoded.encodeStore(version))
		require.NoError(t, err)
		require.Equal(t, decoded, again)
		require.Equal(t, version, versionAgain)
	})
}

func FuzzLoss(f *testing.F) {
	f.Add(loss{epoch: 300, span: series.Span{Mint: -5, Maxt: 1 << 40}, nodes: []placement.NodeID{{1}, {2}}}.encode())

	f.Fuzz(func(t *testing.T, b []byte) {
		decoded, err := decodeLoss(b)
		if err != nil {
			return
		}
		require.LessOrEqual(t, decoded.span.Mint, decoded.span.Maxt)

		again, err := decodeLoss(decoded.encode())
		require.NoError(t, err)
		require.Equal(t, decoded, again)
	})
}
