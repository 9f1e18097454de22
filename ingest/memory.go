package ingest

import (
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// MemoryGuard decides whether the Store has memory for new series.
type MemoryGuard interface {
	// Admit returns how many new series fit, from the first one on, and the reason if not all do. costs has the chunk.ShortCost
	// of each. The Store learns of a cost only with the first sample, so the guard counts those of the admitted series
	// until they are passed to Release.
	Admit(costs []int) (admitted int, why Reason)
	// Release stops counting the costs of series whose samples have been stored, or have failed.
	Release(cost int)
}

// refuseCostly rejects the new label sets for which the Store has no memory. It returns the others, and the reason if it has
// rejected any.
func (w *Writer) refuseCostly(b *Batch, s *scratch, fresh []int) ([]int, Reason) {
	if w.opts.Memory == nil || len(fresh) == 0 {
		return fresh, 0
	}
	costs := s.miss.costs(b, fresh)
	admitted, why := w.opts.Memory.Admit(costs)
	for _, cost := range costs[:admitted] {
		s.admittedCost += cost
	}

	detail := ""
	if why == TooManySeries {
		detail = "the node's memory for series is used up"
	}
	for i := range s.miss.runsOf(fresh[admitted:]) {
		s.rejectRun(b, int(i), why, detail)
	}
	return fresh[:admitted], why
}

// releaseCosts ends what refuseCostly began.
func (w *Writer) releaseCosts(s *scratch) {
	if s.admittedCost > 0 {
		w.opts.Memory.Release(s.admittedCost)
		s.admittedCost = 0
	}
}

// costs returns the chunk.ShortCost of some label sets: the highest of their runs.
func (m *misses) costs(b *Batch, sets []int) []int {
	costs := make([]int, len(sets))
	if len(b.Histograms)+len(b.Starts) == 0 {
		return costs
	}

	bySet := make([]int, len(m.sets))
	for k, i := range m.runs {
		bySet[m.set[k]] = max(bySet[m.set[k]], b.Runs[i].cost(b))
	}
	for k, at := range sets {
		costs[k] = bySet[at]
	}
	return costs
}

// cost returns the highest chunk.ShortCost of the run's samples.
func (r *Run) cost(b *Batch) (cost int) {
	for _, h := range b.Histograms[r.Histograms.From:r.Histograms.To] {
		cost = max(cost, chunk.ShortCost(series.Sample{H: h.H, FH: h.FH}))
	}
	if len(b.Starts) > 0 {
		for _, start := range b.Starts[r.Floats.From:r.Floats.To] {
			cost = max(cost, chunk.ShortCost(series.Sample{ST: start}))
		}
	}
	return cost
}
