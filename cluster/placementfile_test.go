package cluster

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

func TestGoldenPlacementFile(t *testing.T) {
	_, p := twoSteps(t)
	file := golden.Fixture(t, "testdata/v2/placement", withChecksum(agreed{clusterA, p}.encode()))
	a, err := decodePlacementFile(file)
	require.NoError(t, err)
	require.Equal(t, file, withChecksum(a.encode()))

	withoutChecksum, err := decodePlacementFile(a.encode())
	require.NoError(t, err)
	require.Equal(t, a, withoutChecksum)

	for i := range file {
		changed := bytes.Clone(file)
		changed[i] ^= 1
		_, err := decodePlacementFile(changed)
		require.Error(t, err, "byte %d has changed", i)
		_, err = decodePlacementFile(file[:i])
		require.Error(t, err, "the file ends after %d bytes", i)
	}
}
