package scrape

import (
	"fmt"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
)

// overLimits describes the series of a target that exceed the node's label limits. The Writer rejects them later, in a batch
// with samples of many targets, so the scraper has to find them itself to show them on the target.
type overLimits struct {
	limits  ingest.LabelLimits
	message string // empty if there are none
}

// update checks the series of a scrape, unless they and the limits are unchanged.
func (o *overLimits) update(s *exposition.Samples, limits ingest.LabelLimits) {
	if s.Same && limits == o.limits {
		return
	}
	*o = overLimits{limits: limits}
	var first error
	over := map[*exposition.Series]bool{}
	check := func(series *exposition.Series) {
		if err := limits.Check(series.Labels()); err != nil {
			if over[series] = true; first == nil {
				first = err
			}
		}
	}
	for _, series := range s.Series {
		check(series)
	}
	for i := range s.Histograms {
		check(s.Histograms[i].Series)
	}
	if first != nil {
		o.message = fmt.Sprintf("dropped %d series whose labels exceed barograph.limits, and stored the others; the first: %v", len(over), first)
	}
}

// describeInvalidHistograms is the same for the native histograms that the Writer will reject. It returns "" if there are none.
func describeInvalidHistograms(s *exposition.Samples, maxBuckets int) string {
	var rejected ingest.Rejections
	invalid := 0
	for i := range s.Histograms {
		if !s.Histograms[i].Normalize(maxBuckets, &rejected) {
			invalid++
		}
	}
	if invalid == 0 {
		return ""
	}
	return fmt.Sprintf("dropped %d native histograms, and stored the other samples; the first: %s: %s", invalid, rejected[0].Reason, rejected[0].First)
}
