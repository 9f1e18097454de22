package ruler

import "time"

// unwritable is the last series of evaluations of a group that could not write their samples, as when all disks are full. The
// samples that the rules read are then probably not stored either, and their alerts would resolve for that reason alone. The
// ledger does not record this as an outage, because Raft still works.
type unwritable struct {
	first, last int64 // timestamps
	ongoing     bool
}

func (w *unwritable) observe(at int64, writeFailed bool) {
	if writeFailed && !w.ongoing {
		w.first = at
	}
	if writeFailed {
		w.last = at
	}
	w.ongoing = writeFailed
}

// holdBefore returns the time before which an alert must have been active to keep its state at a timestamp, or 0. As after an
// outage, lookback bridges a short failure, and senders get a grace period after a long one.
func (w *unwritable) holdBefore(at int64, grace time.Duration) int64 {
	isLong := w.last-w.first >= outage.Milliseconds()
	if isLong && (w.ongoing || at <= w.last+grace.Milliseconds()) {
		return w.last
	}
	return 0
}
