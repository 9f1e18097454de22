package scrape

import (
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest/scrape/job"
)

// match finds the known targets among those found now: from[i] is the index in known of now[i], or -1 for a new one.
// Identical targets are matched first, then those with the same public labels, since their series are the same regardless of
// the address.
func match(known, now []*job.Target) (from []int) {
	from = make([]int, len(now))
	byLabels := make(map[labels.Labels][]int, len(known))
	for k, t := range known {
		byLabels[t.Public] = append(byLabels[t.Public], k)
	}
	taken := make([]bool, len(known))
	take := func(fits func(known, now *job.Target) bool) {
		for i, t := range now {
			if from[i] >= 0 {
				continue
			}
			for _, k := range byLabels[t.Public] {
				if !taken[k] && fits(known[k], t) {
					from[i], taken[k] = k, true
					break
				}
			}
		}
	}
	for i := range from {
		from[i] = -1
	}
	take((*job.Target).Same)
	take(func(_, _ *job.Target) bool { return true })
	return from
}
