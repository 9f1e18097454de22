package partial

import "github.com/prometheus/prometheus/model/histogram"

// Pace lets a long loop notice that its query has been interrupted, without asking at each turn.
type Pace struct {
	// Interrupted returns an error once the query has ended. If it is nil, the loop never gives up.
	Interrupted func() error
	// Stopped is its last result.
	Stopped error

	unchecked int // work since then
}

// GivesUp counts the samples or buckets that the loop is about to visit, and reports whether the query has been interrupted. The
// loop must then return, and its values are discarded.
func (p *Pace) GivesUp(work int) bool {
	const checkEvery = 1024
	if p.unchecked += work; p.unchecked >= checkEvery && p.Interrupted != nil {
		p.unchecked, p.Stopped = 0, p.Interrupted()
	}
	return p.Stopped != nil
}

// GivesUpBefore is GivesUp for the buckets of a histogram.
func (p *Pace) GivesUpBefore(h *histogram.FloatHistogram) bool {
	return p.GivesUp(1 + len(h.PositiveBuckets) + len(h.NegativeBuckets))
}
