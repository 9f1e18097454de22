package losses

import (
	"math"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/integrity"
)

// VerdictTime returns when the storage's record of a loss was last written, or zero if there is none. That is not the time of the
// loss, since the data directory may have been copied.
func VerdictTime(fs vfs.FS, dir string) time.Time {
	info, err := fs.Stat(fs.PathJoin(dir, integrity.LossFile))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// ObserveStandalone records the verdict of a storage that has just been opened. previous is the VerdictTime from before that: the
// storage rewrites its record only for a new loss.
func (l *Latest) ObserveStandalone(previous, now time.Time) {
	written := VerdictTime(l.fs, l.dir)
	isKnown := written.Equal(previous) && l.record().Reported != extent{}
	switch {
	case written.IsZero():
		l.observe(extent{}, now)
	case !isKnown:
		l.observe(extent{Before: now.UnixMilli()}, now)
	}
}

// Standalone returns what the reads of a standalone node lack after a verdict of its storage: samples of any time before the start
// that has noticed the loss. Acknowledging the loss deletes the storage's record.
func (l *Latest) Standalone(loss integrity.Loss) []coverage.Missing {
	if loss <= integrity.SnapshotRestored { // These verdicts have no record.
		return nil
	}
	if VerdictTime(l.fs, l.dir).IsZero() {
		return nil
	}

	return []coverage.Missing{{
		Cause: coverage.Lost,
		Mint:  math.MinInt64, Maxt: l.Noticed(),
		Reason: "this node may have had the last copy of some samples, and " + loss.String(),
	}}
}

// OfParts returns what the reads of a standalone node lack because parts can't be opened.
func OfParts(lost []integrity.LostPart) (missing []coverage.Missing) {
	for _, p := range lost {
		missing = append(missing, coverage.Missing{Cause: coverage.Lost, Span: p.Span, Reason: "a part of the storage has a corrupt header"})
	}
	return missing
}
