package losses

import (
	"math"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// Standalone returns what the reads of a standalone node lack after a verdict of its storage: samples of any time before the start
// that has noticed the loss. The operator accepts the loss by deleting its record.
func Standalone(loss storage.Loss, fs vfs.FS, dir string) []coverage.Missing {
	if loss <= storage.SnapshotRestored { // These verdicts have no record.
		return nil
	}
	record, err := fs.Stat(fs.PathJoin(dir, storage.LossFile))
	if err != nil {
		return nil
	}

	return []coverage.Missing{{
		Cause:  coverage.Lost,
		Span:   series.Span{Mint: math.MinInt64, Maxt: record.ModTime().UnixMilli()},
		Reason: "this node may have had the last copy of some samples, and " + loss.String(),
	}}
}
