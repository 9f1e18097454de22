package retention

import (
	"cmp"
	"maps"
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/config"
)

// overdue is how far data must be beyond a retention to show that it was kept by a longer one. Days expire whole, and are
// downsampled a day later still.
const overdue = 3 * 24 * time.Hour

// trust says how far the record can be relied on.
type trust int

const (
	current trust = iota
	missing
	damaged
	// stale means that release 0.4.0 may have run since the record was written, or that the store was rolled back to a snapshot.
	stale
)

// in040 returns the retention that release 0.4.0 applies with the same settings, and whether they set its time.
func (s *situation) in040() (r config.Retention, hasTime bool) {
	r = s.settings.OnOldData
	if s.newData {
		r = s.settings.OnNewData
	}
	hasTime = r.Time != 0
	r.Time = cmp.Or(r.Time, config.DefaultRetention)
	return r, hasTime
}

// reconstruct returns the retention that the data has been kept by, if the record is not current.
func (s *situation) reconstruct(old record) record {
	if s.trust == missing && len(s.data.Oldest) == 0 {
		return record{Overridden: overridden{}}
	}

	former, hasTime := s.in040()
	r := record{Times: normalized(former.Times()), Size: former.Limit(), Overridden: s.ignoredBy040()}
	isBareSnapshot := s.fromSnapshot && s.trust == missing
	if s.settings.SizeLacksUnit || isBareSnapshot {
		r.Size = config.RetentionSize{}
	}
	if hasTime { // Otherwise the other nodes may know better.
		r.Cluster = s.cluster
	}
	if s.trust == stale {
		r = s.reconcile(r, old)
	}

	unknown := s.settings.Malformed != "" && s.trust == missing || s.hasOverdueData(r.Times)
	if s.trust == damaged || !hasTime && unknown || hasTime && isBareSnapshot {
		r.Times = unlimited
	}
	return r
}

// reconcile updates a stale record. Release 0.4.0 may have run since old was written, and kept data by the retention former. The
// result has the times and the size limit of old, except where going back to them would delete some of that data.
func (s *situation) reconcile(former, old record) record {
	r := record{Times: old.Times, Size: old.Size, Cluster: old.Cluster, Overridden: former.Overridden}
	maps.Copy(r.Overridden, old.Overridden)

	back, soon := change{former.Times, old.Times}, s.now.Add(Delay)
	if old.Times.Raw == 0 || back.loses(s.data.Oldest, soon) {
		r.Times = back.harmless(s.data.Oldest, soon)
	}
	if limit := old.Size.On(s.diskBytes); limit == 0 || limit < s.data.Bytes {
		r.Size = former.Size
	}
	return r
}

// hasOverdueData reports whether some data is clearly too old to have been kept by these times.
func (s *situation) hasOverdueData(t times) bool {
	for width, first := range s.data.Oldest {
		keep := t.Longest()
		if width == 0 {
			keep = time.Duration(t.Raw)
		}
		if first < s.now.Add(-keep).Add(-overdue).UnixMilli() {
			return true
		}
	}
	return false
}

// ignoredBy040 returns the settings that apply now, but not in release 0.4.0.
func (s *situation) ignoredBy040() overridden {
	former, _ := s.in040()
	o, set := overridden{}, &s.settings
	if set.Time.Given() && set.Time.Winner.Value != former.Time {
		o.add(entryOf(timeKind, set.Time.Winner))
	}
	if set.Tiers.Given() && set.Tiers.Winner.Value != former.Tiers {
		o.add(entryOf(tiersKind, set.Tiers.Winner))
	}
	if set.Size.Given() && set.Size.Winner.Value != former.Limit() {
		o.add(entryOf(sizeKind, set.Size.Winner))
	}
	return o
}

// join adds the cluster's times to the record, and its data to the situation, since any of that may be copied to this node. It
// returns false if the node has not heard enough yet.
func (s *situation) join(r *record) bool {
	anyDecided, allHeard := r.Times.Raw != 0, true
	for _, p := range s.peers {
		if p.alive && !p.heard {
			return false
		}
		anyDecided, allHeard = anyDecided || p.Decided, allHeard && p.heard
	}
	// Nodes that bootstrap a cluster are all undecided. A node can be sure of that only when it has heard them all.
	if !s.placed || !anyDecided && !allHeard {
		return false
	}

	data := oldest{}
	maps.Copy(data, s.data.Oldest)
	for _, p := range s.peers {
		if p.Times.Raw == 0 {
			continue
		}
		r.Times = longer(r.Times, p.Times)
		maps.Copy(r.Overridden, p.Overridden)
		if p.earlierRelease { // It tells only its times, so assume that it has data for all of them.
			maps.Copy(r.Overridden, s.ignoredBy040())
			p.Oldest = oldest{0: s.now.Add(-p.Times.Longest()).UnixMilli()}
		}
		for width, t := range p.Oldest {
			if own, ok := data[width]; !ok || t < own {
				data[width] = t
			}
		}
	}
	s.data.Oldest = data
	return true
}

// initialTimes returns the baseline of a new data directory that has no cluster to learn from.
func (s *situation) initialTimes() times {
	if s.settings.Malformed != "" && !s.settings.Time.Given() {
		return unlimited
	}
	return normalized(s.settings.WithDefaults().Times())
}
