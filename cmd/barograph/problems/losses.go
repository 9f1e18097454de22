package problems

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/integrity"
)

const samplesLost = "samples-lost"

// StorageLoss is what the data directory of a standalone node has lost. In a cluster, repair takes care of that.
type StorageLoss struct {
	Cause integrity.Loss
	// File records the loss until the operator acknowledges it, or deletes the file.
	File string
}

func (c *checker) storageLoss() StorageLoss {
	if c.opts.Flags.Cluster.Name != "" {
		return StorageLoss{}
	}
	dir := c.opts.Flags.Storage.Path
	return StorageLoss{Cause: storage.RecordedLoss(c.opts.FS, dir), File: absolute(filepath.Join(dir, integrity.LossFile))}
}

// WatchLostParts makes the monitor report the parts that a standalone node can't open.
func (m *Monitor) WatchLostParts(lost func() []integrity.LostPart) { m.lostParts.Store(&lost) }

func (l *list) lostParts() {
	for _, part := range l.LostParts {
		p := Problem{
			ID: samplesLost, about: part.Name,
			Text: fmt.Sprintf("Part %s has a corrupt header, so samples between %s and %s may be missing. Queries for that time have a warning.",
				part.Name, timeText(time.UnixMilli(part.Span.Mint).UTC()), timeText(time.UnixMilli(part.Span.Maxt+1).UTC())),
			Mend:    l.lossRemedy("Restore a backup, or accept the loss.") + " Then end the warnings:",
			Command: l.clusterCommand("acknowledge-loss"),
		}
		if !l.Admin {
			p.Command = "touch " + Quote(absolute(part.Acknowledgement))
		}
		l.add(p)
	}
}

// lossRemedy returns how to get lost samples back. A standby accepts no restore or import.
func (l *list) lossRemedy(onPrimary string) string {
	if isStandby(l.Status.Standby) {
		return "This standby copies the samples from its primary again. Wait until barograph cluster promote --check shows that it has caught up, with no backlog."
	}
	return onPrimary
}

// losses adds that samples may be lost for good.
func (l *list) losses() {
	if loss := l.StorageLoss; loss.Cause != integrity.NoLoss {
		remedy := l.lossRemedy("Restore a backup, or accept the loss.")
		p := Problem{
			ID:      samplesLost,
			Text:    fmt.Sprintf("This node may have lost samples: when it started, %s. Queries for earlier times have a warning.", loss.Cause),
			Mend:    remedy + " Then end the warnings:",
			Command: l.clusterCommand("acknowledge-loss"),
		}
		if !l.Admin {
			p.Command = "rm " + Quote(loss.File)
		}
		l.add(p)
	}

	l.lostParts()

	if l.Lost.Shards == nil {
		return
	}
	before := time.UnixMilli(l.Lost.Before).UTC()
	remedy := l.lossRemedy("Restore a backup, or import the node's data directory if it still exists.")
	l.add(Problem{
		ID: samplesLost,
		Text: fmt.Sprintf("A node that was removed or has lost data may have had the last copy of some samples in %s. Queries for times before %s have a warning.",
			l.some(l.Lost.Shards.Len()), timeText(before)),
		Mend:    l.throughAdmin(remedy + " Then end the warnings"),
		Command: l.clusterCommand("acknowledge-loss"),
	})
}
