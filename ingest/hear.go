package ingest

import (
	"context"

	"github.com/barograph-db/barograph/storage/scope"
)

// maxHeardRuns is the number of runs that Hear reads. Nearly all requests have one origin, and an origin that shares its
// requests with others is found in some of them.
const maxHeardRuns = 16

// Hear tells the Elector that the senders of b are alive, without writing anything. It is for batches that have to wait or are
// refused, so that an overload does not cause a failover.
func (w *Writer) Hear(ctx context.Context, b *Batch) {
	if w.opts.Elector == nil || !b.FromSender {
		return
	}
	s := w.scratch.Get().(*scratch)
	defer w.put(s)
	s.forwarded = false
	w.setScope(&s.scoping, scope.Of(ctx))
	w.begin(b, s)
	lim := w.opts.Guard.LabelLimits()
	for i := 0; i < len(b.Runs); i += 1 + len(b.Runs)/maxHeardRuns {
		if b.Runs[i].Reason != 0 || b.Runs[i].empty() {
			continue
		}
		if why, _ := w.readLabels(b, s, i, lim); why == 0 && s.origins[i] != 0 {
			s.votes.of(ctx, w.opts.Elector, s.origins[i])
		}
	}
}
