package bulk

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/ingest/limit"
)

func TestDisplacedSamplesOfReplicasCountOnce(t *testing.T) {
	const nodes, seriesCount, displacedOfEach = 5, 40, 3
	all := fleet(seriesCount)
	w := newWorld(t, nodes, 0, limit.Options{})
	for _, n := range w.nodes[:nodes-1] { // The last one lacks the windows.
		n.leavesOut.Displaced = displacedOfEach
	}
	coordinator := w.nodes[0]
	ownSeries := len(share(coordinator.Placement(), coordinator, all))
	require.Less(t, ownSeries, seriesCount)

	result, err := clientOf(coordinator).post(t.Context(), encode(t, all...), false)
	require.NoError(t, err)
	require.EqualValues(t, seriesCount*displacedOfEach, result.Displaced)
	require.Equal(t, result.Samples-result.Displaced, result.Stored())
	require.Contains(t, result.FirstDisplaced, " between ")
}

func TestConflictsOfOtherReplicasNeedTheirProtocol(t *testing.T) {
	const nodes, seriesCount = 3, 10
	for version, wantConflicts := range map[uint8]int64{protocol.Oldest: 0, protocol.CheckedImports: 2 * seriesCount} {
		w := newWorld(t, nodes, 0, limit.Options{})
		w.cluster.SetVersion(version)
		for _, n := range w.nodes[1:] {
			n.leavesOut.Displaced, n.leavesOut.Conflicts = 1, 2
		}
		client := clientOf(w.nodes[0])

		target, err := client.Describe(t.Context())
		require.NoError(t, err)
		require.Equal(t, version == protocol.CheckedImports, target.ChecksReceived, "an older node would not relabel such chunks")

		result, err := client.post(t.Context(), encode(t, fleet(seriesCount)...), false)
		require.NoError(t, err)
		require.EqualValues(t, seriesCount, result.Displaced)
		require.Equal(t, wantConflicts, result.Conflicts.Samples)
		require.Equal(t, result.Samples-seriesCount-wantConflicts, result.Stored())
	}
}

func FuzzLeftOut(f *testing.F) {
	counts := leftOut{7: {Displaced: 300, Conflicts: 5, Replaced: 6}}
	for version, message := range map[byte][]byte{
		displacedVersion: {1, 1, 7, 0, 0, 0, 0, 0, 0, 0, 0xac, 2},
		conflictsVersion: {2, 1, 7, 0, 0, 0, 0, 0, 0, 0, 0xac, 2, 5, 6},
	} {
		require.Equal(f, message, counts.encode(version))
		f.Add(message)
	}

	f.Fuzz(func(t *testing.T, b []byte) {
		for _, version := range []byte{displacedVersion, conflictsVersion} {
			first, second := leftOut{}, leftOut{}
			if first.addEncoded(b, version) == nil && second.addEncoded(first.encode(version), version) == nil {
				require.Equal(t, first, second)
			}
		}
	})
}
