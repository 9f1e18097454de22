package scrape

import (
	"cmp"
	"fmt"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/storage/series"
)

// overLimits describes the series of a target that exceed the node's label limits. The Writer rejects them later, in a batch
// with samples of many targets, so the scraper has to find them itself to show them on the target.
type overLimits struct {
	limits  ingest.LabelLimits
	message string // empty if there are none
	// allWithin is set if all series of the last response are known to be within the limits. An empty response does not count,
	// since the Reader compares the next one with the response before it.
	allWithin bool
}

// update checks the series of a scrape, unless they and the limits are unchanged. It must see every successful scrape.
func (o *overLimits) update(s *exposition.Samples, limits ingest.LabelLimits) {
	if s.Same && limits == o.limits {
		return
	}
	onlyAdded := o.allWithin && limits == o.limits
	*o = overLimits{limits: limits}

	var first error
	var set series.Labels
	over := map[*exposition.Series]bool{}
	check := func(one *exposition.Series) {
		if onlyAdded && !one.Added() {
			return
		}
		set = one.AppendLabels(set[:0])
		if err := limits.Check(set); err != nil {
			over[one] = true
			first = cmp.Or(first, err)
		}
	}
	for _, one := range s.Series {
		check(one)
	}
	for i := range s.Histograms {
		check(s.Histograms[i].Series)
	}

	o.allWithin = first == nil && len(s.Series)+len(s.Histograms) > 0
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
