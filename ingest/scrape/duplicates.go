package scrape

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest/scrape/job"
)

// Duplicates describes the targets that have the same labels as another one, in any job, and so write to the same series.
type Duplicates struct {
	Targets int
	// A and B are two of them with the same labels; nil if there are none.
	A, B *job.Target
}

// Duplicates returns the targets with the same labels. It is cheap.
func (s *Scraper) Duplicates() Duplicates {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.duplicates
}

// separate gives targets with the same labels different times. The storage keeps one sample for each timestamp, so one
// target's up would hide that of the other.
func (s *Scraper) separate() {
	var loops []*loop
	var targets []*job.Target
	s.mu.Lock()
	for _, p := range s.mu.pools {
		for _, l := range p.loops {
			if !l.gone {
				loops, targets = append(loops, l), append(targets, l.plan.target)
			}
		}
	}
	s.mu.Unlock()
	shifts, d := findDuplicates(targets)

	now := s.opts.Now()
	s.mu.Lock()
	for i, l := range loops {
		if l.shift == shifts[i] {
			continue
		}
		if l.shift = shifts[i]; !l.busy {
			s.mu.schedule.move(l, l.next(now))
		}
	}
	before := s.mu.duplicates
	s.mu.duplicates = d
	s.mu.Unlock()
	wake(s.sooner)
	if d.Targets > 0 && d.Targets != before.Targets {
		s.opts.Logger.Warn("Several targets have the same labels, so their samples are mixed in the same series; give them different labels",
			"scrape_pool", d.A.Config.JobName, "labels", d.A.Public.String(), "target", d.A, "other", d.B, "targets", d.Targets)
	}
}

// findDuplicates returns by how much the times of each target are shifted; 0 for those with unique labels. The results don't
// depend on the order of the targets, so they are the same on all nodes.
func findDuplicates(targets []*job.Target) (shifts []time.Duration, d Duplicates) {
	first := make(map[labels.Labels]int, len(targets))
	groups := map[labels.Labels][]int{}
	for i, t := range targets {
		switch k, seen := first[t.Public]; {
		case !seen:
			first[t.Public] = i
		case groups[t.Public] == nil:
			groups[t.Public] = []int{k, i}
		default:
			groups[t.Public] = append(groups[t.Public], i)
		}
	}
	shifts = make([]time.Duration, len(targets))
	for _, public := range slices.SortedFunc(maps.Keys(groups), labels.Compare) {
		group := groups[public]
		slices.SortFunc(group, func(i, k int) int {
			a, b := targets[i], targets[k]
			return cmp.Or(cmp.Compare(endpoint(a), endpoint(b)), cmp.Compare(a.Config.JobName, b.Config.JobName), labels.Compare(a.Labels, b.Labels))
		})
		if d.Targets += len(group); d.A == nil {
			d.A, d.B = targets[group[0]], targets[group[1]]
		}
		taken := make(map[uint64]bool, len(group))
		for _, i := range group {
			interval := uint64(targets[i].Interval.Milliseconds())
			ms := xxhash.Sum64String(endpoint(targets[i])) % interval
			for taken[ms] && uint64(len(taken)) < interval {
				ms = (ms + 1) % interval
			}
			taken[ms], shifts[i] = true, time.Duration(ms)*time.Millisecond
		}
	}
	return shifts, d
}

func endpoint(t *job.Target) string { return t.UnixSocket + t.URL }
