package ingest

import (
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// scratch is the state of one round of a write. Its memory is reused.
type scratch struct {
	// What applies to the whole batch.
	scoping
	relabels
	histograms histogramRules
	bounds     bounds
	within     bool // all timestamps of float samples are within the bounds

	// The series of the runs.
	refs    []series.Ref // reference of each run, 0 if it is rejected
	unknown []uint32     // runs for which the batch has no reference
	miss    misses       // runs for which the cache has none either
	claims  []Claim      // room in quotas for new series
	// admittedCost is what Options.Memory counts for the new series of this batch.
	admittedCost int

	// The deduplication of HA pairs.
	origins []Origin // origin of each run; empty if the batch is not deduplicated
	votes   ballots

	// Where the samples go: to the Store, to other coordinators, or into the next round.
	frame frame.Frame
	own   columns
	forwarding
	later postponed

	result Result
}

// begin prepares the scratch memory for a batch.
func (w *Writer) begin(b *Batch, s *scratch) {
	runs := len(b.Runs)
	if cap(s.refs) < runs {
		s.refs = make([]series.Ref, runs)
	}
	s.refs = s.refs[:runs]

	// The node that forwards a batch has deduplicated it.
	s.origins = s.origins[:0]
	if w.opts.Elector != nil && b.FromSender && !s.forwarded {
		if cap(s.origins) < runs {
			s.origins = make([]Origin, runs)
		}
		s.origins = s.origins[:runs]
		clear(s.origins)
	}

	w.route(b, s)
}

// Limits of the memory that is kept for reuse.
const (
	maxPooledRuns = 1 << 16
	maxPooledText = labelPieceBytes
)

// put ends a round, and keeps its memory for another one unless it is large.
func (w *Writer) put(s *scratch) {
	s.release()
	w.releaseCosts(s)

	// The pool must not keep the request alive.
	s.result, s.later, s.rules = Result{}, postponed{}, nil
	s.votes.reset()
	clear(s.frame.Histograms)
	clear(s.frame.Exemplars)
	s.frame = blank(&s.frame)
	s.miss.reset()
	s.forwarding.reset()

	metadata := cap(s.remote.Metadata) + cap(s.localMetadata)
	longest := max(cap(s.refs), cap(s.frame.Refs), cap(s.own.floats), cap(s.frame.Histograms), metadata)
	if longest <= maxPooledRuns && len(s.miss.blocks)*labelBlockBytes <= maxPooledText {
		w.scratch.Put(s)
	}
}
