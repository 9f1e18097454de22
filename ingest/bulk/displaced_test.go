package bulk

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/limit"
)

func TestDisplacedSamplesOfReplicasCountOnce(t *testing.T) {
	const nodes, seriesCount, displacedOfEach = 5, 40, 3
	all := fleet(seriesCount)
	w := newWorld(t, nodes, 0, limit.Options{})
	for _, n := range w.nodes[:nodes-1] { // The last one lacks the windows.
		n.displaces = displacedOfEach
	}
	coordinator := w.nodes[0]
	ownSeries := len(share(coordinator.Placement(), coordinator, all))
	require.Less(t, ownSeries, seriesCount)

	result, err := clientOf(coordinator).post(t.Context(), encode(t, all...))
	require.NoError(t, err)
	require.EqualValues(t, seriesCount*displacedOfEach, result.Displaced)
	require.Equal(t, result.Samples-result.Displaced, result.Stored())
	require.Contains(t, result.FirstDisplaced, " between ")
}

func FuzzDisplaced(f *testing.F) {
	message := []byte{1, 1, 7, 0, 0, 0, 0, 0, 0, 0, 0xac, 2}
	require.Equal(f, message, displaced{7: 300}.encode())
	f.Add(message)

	f.Fuzz(func(t *testing.T, b []byte) {
		first, second := displaced{}, displaced{}
		if first.addEncoded(b) == nil && second.addEncoded(first.encode()) == nil {
			require.Equal(t, first, second)
		}
	})
}
