package retention

import (
	"errors"
	"os"
	"time"

	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/base/wallclock"
)

const (
	// probationFile exists while a jump of the clock is on probation, so that a restart does not end the wait.
	probationFile     = "clock-jump"
	probationVersion  = 1
	maxProbationBytes = 1 << 10
	// gapFile exists while that probation is only about the time for which the node was stopped, which is no problem.
	gapFile = storage.MarkerPrefix + "clock-gap"
)

// resumeProbation hands a saved probation to the clock.
func (k *Keeper) resumeProbation() {
	path := k.dir.path(probationFile)
	if _, err := k.opts.FS.Stat(path); err != nil { // The storage reports a data directory that is unusable.
		return
	}

	var b wallclock.Bound
	text, err := durable.Read(k.opts.FS, path, maxProbationBytes)
	if err == nil {
		err = durable.DecodeChecked(text, probationVersion, &b)
	}
	if err != nil {
		k.opts.Logger.Error("Could not read how far the clock has jumped; no samples expire for a day", "file", path, "err", err)
		b = wallclock.Bound{Claimed: k.opts.Clock.Now().UnixMilli()}
	}
	k.opts.Clock.Resume(b)
	k.mu.probation = b

	_, err = k.opts.FS.Stat(k.dir.path(gapFile))
	k.mu.isGap = err == nil
}

// doubtGapLocked treats the time since the newest sample like a jump of the clock, which may have been set while the node was down.
func (k *Keeper) doubtGapLocked(data storage.Extent) {
	if len(data.Oldest) > 0 && k.opts.Clock.DoubtGap(data.Newest) {
		k.mu.isGap = true
	}
}

// saveGapLocked creates or removes gapFile.
func (k *Keeper) saveGapLocked() (err error) {
	path := k.dir.path(gapFile)
	_, err = k.opts.FS.Stat(path)
	switch exists := err == nil; {
	case exists == k.mu.isGap:
		return nil
	case exists:
		return k.opts.FS.Remove(path)
	}
	return durable.Replace(k.opts.FS, path, nil)
}

// saveProbationLocked records the start, the progress and the end of a probation.
func (k *Keeper) saveProbationLocked() (err error) {
	b, saved, path := k.opts.Clock.Bound(), k.mu.probation, k.dir.path(probationFile)
	k.mu.isGap = k.mu.isGap && !b.IsZero() && !k.opts.Clock.JumpedAhead()
	if err := k.saveGapLocked(); err != nil {
		return err
	}

	switch {
	case b.IsZero() == saved.IsZero() && (b.Age-saved.Age).Abs() < saveInterval:
		return nil
	case b.IsZero():
		err = k.opts.FS.Remove(path)
	default:
		err = durable.Replace(k.opts.FS, path, durable.EncodeChecked(probationVersion, b))
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	k.mu.probation = b
	return nil
}

// probationLeftLocked returns how long it takes until the date after a jump is believed. It is 0 if it is, or if the node has only
// been stopped.
func (k *Keeper) probationLeftLocked() time.Duration {
	if b := k.opts.Clock.Bound(); !b.IsZero() && !k.mu.isGap {
		return wallclock.Probation - b.Age
	}
	return 0
}
