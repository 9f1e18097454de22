package site

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/sitestatus"
	"github.com/barograph-db/barograph/ingest/standby"
)

// reportActive completes the report of one of two active sites.
func (s *Site) reportActive(r *sitestatus.Report, m standby.Cursor, v view) {
	other, pair := v.partner(), m.Site.Pair
	r.BacklogSeconds = int64(pair.Missing().Seconds())
	if m.IsPrimary() {
		r.Promoted, r.Unmerged = time.UnixMilli(cmp.Or(m.Promoted, m.Site.First)).UTC(), v.unmerged(m) != nil
	} else {
		r.NoPrimary = v.lacksPrimary(m)
	}
	if s.yielding(m, v) {
		r.Phase = string(standby.TakingOver)
	}

	r.Active = &sitestatus.Active{
		Notifies:    !s.watcher.settings().Silent && (other == nil || other.RulesStalled || s.NotifiesFirst()),
		Silent:      s.watcher.settings().Silent,
		OtherDown:   s.health.current(),
		Series:      s.opts.Active.Series(),
		Unfilled:    !pair.Complete() || s.unqueued(pair),
		Differences: s.differences(v),
	}
	if other != nil && other.Active {
		r.Active.OtherSeries = other.Series
	}
}

// unqueued reports whether there has been an outage that is not yet among the holes.
func (s *Site) unqueued(pair standby.Pair) bool {
	outages, current := s.opts.Active.Outages()
	return !current || len(outages) > 0 && outages[len(outages)-1].Maxt > pair.Queued
}

// differences returns what keeps the sites from acting as one, each as the end of "The sites differ in".
func (s *Site) differences(v view) (found []string) {
	// Further standbys may be among the sites, but not as the primary, and not as the only one.
	other := v.find(func(o *Status) bool { return o.Active })
	primary := v.primary()
	if primary != nil && !primary.Active || other == nil && len(v.sites) > 0 && v.err == nil {
		found = append(found, "barograph.follow.mode")
	}
	if other == nil {
		return found
	}

	own := s.opts.Active.Digests()
	for _, name := range slices.Sorted(maps.Keys(own)) {
		if theirs, known := other.Digests[name]; known && theirs != own[name] {
			found = append(found, name)
		}
	}
	return found
}
