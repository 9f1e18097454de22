package catalog

import (
	"bytes"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

func TestGoldenSnapshotCoverage(t *testing.T) {
	lost := coverage.Missing{Cause: coverage.Lost, Mint: 1000, Maxt: 2000, Warning: "a node was removed"}
	isolated := coverage.Missing{Cause: coverage.Isolated, Span: series.Always(), Warning: "the node is isolated"}
	otherShards := coverage.Missing{Cause: coverage.Unreachable, Span: series.Always()}
	want := &SnapshotCoverage{Cluster: coverage.Lacking(lost), Replica: coverage.Lacking(isolated)}

	fs := vfs.NewMem()
	require.NoError(t, fs.MkdirAll("snapshot", 0o700))
	require.NoError(t, CoverageOfSnapshot(coverage.Lacking(lost, isolated, otherShards)).Save(fs, "snapshot"))
	got, err := ReadSnapshotCoverage(fs, "snapshot")
	require.NoError(t, err)
	require.Equal(t, want, got)

	fixture := golden.Fixture(t, "testdata/v1/coverage", durable.EncodeChecked(coverageVersion, got))
	got, err = decodeCoverage(fixture)
	require.NoError(t, err)
	require.Equal(t, want, got)

	_, err = decodeCoverage(bytes.Replace(fixture, []byte("2000"), []byte("1000"), 1))
	require.ErrorContains(t, err, "checksum")
}
