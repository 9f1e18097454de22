package router

import (
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// withdraw takes an orphan out of the write. All its samples are rejected with UnknownRef, whichever replicas have stored them,
// so that the caller writes them again with their labels.
func (w *write) withdraw(ref series.Ref) {
	if w.withdrawn == nil {
		w.withdrawn = map[series.Ref]bool{}
	}
	w.withdrawn[ref] = true
}

// withdrawUnknownLocked withdraws the orphans that a node did not know, which is not its fault. It returns an error if the node
// did not know any other series. The write must not be closed, since this reads the caller's frame.
func (w *write) withdrawUnknownLocked(t *target, rejected []frame.Rejected) error {
	for _, r := range rejected {
		if !isUnknownRef(r) {
			continue
		}
		ref := refAt(&t.frame, r.Index)
		if w.router.Labels(ref) != nil {
			return errUnknown
		}
		w.withdraw(ref)
	}
	return nil
}

// storeHint passes the part of a node that may lack it to Options.Missed. It withdraws the series whose labels the hint needs
// and can't get. The write must be closed.
func (w *write) storeHint(t *target) error {
	r := w.router
	r.metrics.missed.Inc()
	if r.opts.Missed == nil {
		return nil
	}

	f := &t.frame
	f.Sender, f.Seq, f.Series = 0, 0, nil // A Sender may have set them.

	// Labels can vanish at any moment, so a check beforehand would prove nothing. Each attempt has fewer series than the last.
	for elements(f)+len(f.Metadata) > 0 {
		complete := true
		err := r.opts.Missed(t.id(), f, func(ref series.Ref) series.Labels {
			ls := r.Labels(ref)
			if ls == nil {
				complete = false
				w.withdraw(ref)
			}
			return ls
		})
		if complete {
			return err
		}
		f = w.withdrawOrphans(f)
	}
	return nil
}

// withdrawOrphans withdraws all orphans of f, and returns the rest of it.
func (w *write) withdrawOrphans(f *frame.Frame) *frame.Frame {
	var kept []int
	for i := range elements(f) {
		if ref := refAt(f, i); w.withdrawn[ref] || w.router.Labels(ref) == nil {
			w.withdraw(ref)
		} else {
			kept = append(kept, i)
		}
	}

	rest := subset(f, kept)
	rest.Metadata = f.Metadata
	return rest
}
