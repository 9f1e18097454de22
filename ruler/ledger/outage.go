package ledger

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

const (
	// maxOutages limits the number of outages kept, and keepOutages their age relative to the newest.
	maxOutages  = 16
	keepOutages = 24 * time.Hour
)

// Outage is a time in which senders could not deliver their samples, in Unix milliseconds.
type Outage struct {
	Begin int64 `json:"begin"`
	End   int64 `json:"end"`
	// Samples is the oldest timestamp of samples that arrived later for the outage, 0 if there were none.
	Samples int64 `json:"samples,omitempty"`
	// Over is when evaluation resumed, 0 while it waits for samples.
	Over int64 `json:"over,omitempty"`

	// The remaining fields need no newer version. A node that ignores them waits with all its groups until Over.

	// Resumed is when alerting rules resumed although senders were still behind, 0 if they have not.
	Resumed int64 `json:"resumed,omitempty"`
	// Until is when the wait for the senders' backlog ends, unless it advances further. It is set with Resumed.
	Until int64 `json:"until,omitempty"`
	// Mixed has no effect. Earlier releases have set it while some nodes ignored Group.Deferred.
	Mixed bool `json:"mixed,omitempty"`
	// Promotion is set if the cluster was a standby before End. However short the outage, its senders have yet to find it.
	Promotion bool `json:"promotion,omitempty"`
	// Partial is set if only some shards had no write quorum. Resumed is then set from the start.
	Partial bool `json:"partial,omitempty"`
}

// Alive records until when nodes are known to have ingested samples, in Unix milliseconds.
type Alive struct {
	At int64 `json:"at"`
	// Quiet is set if no new samples arrive from outside, so that rules need not wait for any.
	Quiet bool `json:"quiet,omitempty"`
}

// Lived returns the last time at which nodes are known to have run: the leader's heartbeat or an evaluation. Entries later
// than before come from a clock that was ahead, and are ignored.
func (v *View) Lived(before int64) (last int64) {
	see := func(at int64) {
		if at <= before {
			last = max(last, at)
		}
	}
	see(v.Alive.At)
	for _, g := range v.Groups {
		see(g.Began)
	}
	for _, o := range v.Outages {
		see(o.End)
		see(o.Over)
	}
	return last
}

// Waiting returns the outage whose samples are being waited for, nil if there is none.
func (v *View) Waiting() *Outage {
	if n := len(v.Outages); n > 0 && v.Outages[n-1].Over == 0 {
		return &v.Outages[n-1]
	}
	return nil
}

// EndsAfter reports whether an outage ends so long after a time that the clock must have been set back since.
func (o Outage) EndsAfter(now int64) bool { return o.End > now+time.Minute.Milliseconds() }

// live records a heartbeat, and cuts off the outages that a clock which was ahead has left in the future. They would absorb all
// later ones. Releases up to 0.5.0 keep them, until their first heartbeat after an upgrade.
func (s *State) live(a Alive) error {
	s.alive = a

	i := slices.IndexFunc(s.outages, func(o Outage) bool { return o.EndsAfter(a.At) })
	if i < 0 {
		return nil
	}
	first := s.outages[i]
	s.outages = slices.Clone(s.outages[:i]) // A View may show the old ones.

	// No samples have timestamps from the time in which the clock was ahead, so that remains an outage.
	if first.Begin < a.At {
		s.outages = append(s.outages, Outage{Begin: first.Begin, End: a.At, Promotion: first.Promotion})
	}
	return nil
}

// outage records an outage or new facts about one. Overlapping outages are merged.
func (s *State) outage(o Outage) error {
	if o.Begin <= 0 || o.End <= o.Begin {
		return errors.New("an outage must end after it begins")
	}
	s.outages = slices.DeleteFunc(slices.Clone(s.outages), func(old Outage) bool { // A View may show the old ones.
		apart := old.End < o.Begin || o.End < old.Begin
		if !apart {
			o.Begin, o.End = min(o.Begin, old.Begin), max(o.End, old.End)
			if old.Samples != 0 && (o.Samples == 0 || old.Samples < o.Samples) {
				o.Samples = old.Samples
			}
		}
		return !apart
	})
	s.outages = append(s.outages, o)
	slices.SortFunc(s.outages, func(a, b Outage) int { return cmp.Compare(a.Begin, b.Begin) })
	oldest := s.outages[len(s.outages)-1].End - keepOutages.Milliseconds()
	s.outages = slices.DeleteFunc(s.outages, func(o Outage) bool { return o.End < oldest })
	s.outages = s.outages[max(0, len(s.outages)-maxOutages):]
	return nil
}
