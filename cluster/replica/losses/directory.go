package losses

import (
	"log/slog"
	"math"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster/replica/repair"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/integrity"
)

// Directory is the data directory of a stopped node, which knows what that node has lost.
type Directory struct {
	fs   vfs.FS
	path string
	// previousVerdict is the VerdictTime from before the storage was opened.
	previousVerdict time.Time
}

// OpenDirectory must be called before the storage is opened. Both write to fs, so that should be an overlay.
func OpenDirectory(fs vfs.FS, path string) Directory {
	return Directory{fs: fs, path: path, previousVerdict: VerdictTime(fs, path)}
}

// Losses returns what the cluster has lost and nobody has acknowledged, and what this replica has lost and not repaired. verdict is
// that of its storage.
func (d Directory) Losses(verdict integrity.Loss, now time.Time) (cluster, replica coverage.Coverage, _ error) {
	latest := OpenLatest(d.fs, d.path, slog.New(slog.DiscardHandler))
	if reported := latest.record().Reported; reported.Shards > 0 {
		cluster = coverage.Lacking(coverage.Missing{Cause: coverage.Lost, Mint: math.MinInt64, Maxt: reported.Before - 1})
	}
	latest.ObserveStandalone(d.previousVerdict, now)
	replica = coverage.Lacking(latest.Standalone(verdict)...)

	// A member forgets the verdict once repair has saved its gaps.
	gaps, err := repair.ReadGaps(d.fs, d.path)
	return cluster, replica.Merge(OfGaps(gaps)), err
}

// OfGaps returns the samples that a replica has lost, according to its gaps.
func OfGaps(gaps []repair.Gap) (lost coverage.Coverage) {
	for _, g := range gaps {
		if g.Forgot {
			lost = lost.Merge(coverage.Lacking(coverage.Missing{Cause: coverage.Lost, Mint: g.From, Maxt: g.To}))
		}
	}
	return lost
}
