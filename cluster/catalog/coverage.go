package catalog

import (
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/coverage"
)

// CoverageFile is the file of a snapshot with its SnapshotCoverage. It is separate, since release 0.7.0 refuses a SnapshotFile with
// unknown fields.
const CoverageFile = "coverage"

const (
	coverageVersion  = 1
	maxCoverageBytes = 1 << 20
)

// SnapshotCoverage says what a node was known to lack when its snapshot was taken.
type SnapshotCoverage struct {
	// Cluster is what all replicas lack.
	Cluster coverage.Coverage `json:"cluster"`
	// Replica is what other replicas may have.
	Replica coverage.Coverage `json:"replica"`
}

// CoverageOfSnapshot returns the coverage of a snapshot, given that of a read of all samples on its node.
func CoverageOfSnapshot(read coverage.Coverage) SnapshotCoverage {
	// The other causes say nothing about the samples on this node.
	return SnapshotCoverage{
		Cluster: read.Filter(func(m coverage.Missing) bool { return m.Cause.Permanent() || m.Cause == coverage.Copying }),
		Replica: read.Filter(func(m coverage.Missing) bool { return m.Cause == coverage.Isolated || m.Cause == coverage.OnDownNode }),
	}
}

// HasLoss reports whether the snapshot lacks samples that were lost, as opposed to dropped or not yet copied.
func (c SnapshotCoverage) HasLoss() bool {
	return !c.Cluster.Merge(c.Replica).Filter(func(m coverage.Missing) bool { return m.Cause == coverage.Lost }).Complete()
}

// Save adds the coverage to a snapshot directory.
func (c SnapshotCoverage) Save(fs vfs.FS, dir string) error {
	return durable.Replace(fs, fs.PathJoin(dir, CoverageFile), durable.EncodeChecked(coverageVersion, c))
}

// ReadSnapshotCoverage returns the coverage of a snapshot directory, or nil if it has none, as before release 0.8.0.
func ReadSnapshotCoverage(fs vfs.FS, dir string) (*SnapshotCoverage, error) {
	return readFile(fs, fs.PathJoin(dir, CoverageFile), maxCoverageBytes, decodeCoverage)
}

func decodeCoverage(text []byte) (*SnapshotCoverage, error) {
	c := &SnapshotCoverage{}
	return c, durable.DecodeChecked(text, coverageVersion, c)
}
