package retentionrules

import (
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// Delay is how long rules that shorten the retention are pending.
	Delay = 24 * time.Hour
	// maxPast is the number of replaced policies that are remembered.
	maxPast = 16
)

// record is what the cluster has agreed on. Its slices and pointers are shared, and never modified.
type record struct {
	Version int `json:"version"`
	// Serial counts the commands. One is applied only if it has the next number.
	Serial  uint64         `json:"serial"`
	History expiry.History `json:"history,omitempty"`
	// Announced is the number of the last policy that has its entry in the list of deletions.
	Announced uint64          `json:"announced,omitempty"`
	Pending   *pending        `json:"pending,omitempty"`
	Clock     wallclock.Bound `json:"clock,omitzero"`
}

// pending are rules that wait because they shorten the retention.
type pending struct {
	Rules expiry.Rules `json:"rules"`
	// Started is set once all nodes have had the rules, including those that are down. Waited is the time since.
	Started bool          `json:"started,omitempty"`
	Waited  time.Duration `json:"waited,omitempty"`
	// Effects is nil until the leader has found out what will expire.
	Effects []Effect `json:"effects,omitempty"`
}

// survey says which rules the nodes have, compared with this one.
type survey struct {
	rules expiry.Rules // of this node
	// The names of live nodes with other rules, of live ones that have not published theirs, and of nodes that are down and
	// are not known to have these.
	differing, silent, absent []string
}

// situation is the input of a decision.
type situation struct {
	survey
	now int64
	// elapsed is the time that has passed since the record was committed, or 0 if it is too little to record.
	elapsed time.Duration
	general time.Duration // the retention of series without a rule
	origin  string        // for the first policy
}

// next returns the record that follows in a situation, which may be the same.
func (r record) next(s situation) record {
	current := r.History.Current()
	if s.elapsed > 0 && !r.Clock.IsZero() {
		r.Clock = r.Clock.Advance(s.now, s.elapsed)
	}
	agreed := false
	switch {
	case len(s.differing) > 0:
		r.Pending = nil
	case len(s.silent) > 0:
	case s.rules.Equal(current.Rules):
		r.Pending, agreed = nil, true
	case r.Pending != nil && s.rules.Equal(r.Pending.Rules):
		p := *r.Pending
		if p.Started {
			p.Waited += s.elapsed
		}
		p.Started = p.Started || len(s.absent) == 0
		r.Pending, agreed = &p, p.Waited >= Delay
	case s.rules.Shorten(current.Rules, s.general):
		r.Pending = &pending{Rules: s.rules, Started: len(s.absent) == 0}
	default:
		agreed = true
	}
	if agreed {
		r.History, r.Pending = enforce(r.History, s, series.Aligned(r.Clock.Reached, expiry.Day.Milliseconds()).Mint), nil
	}
	switch {
	case r.Pending == nil && len(r.History.Current().Rules) == 0:
		r.Clock = wallclock.Bound{}
	case r.Clock.IsZero():
		r.Clock = wallclock.Bound{Claimed: s.now}
	}
	return r
}

// enforce returns a history that ends with the situation's rules, as of a day.
func enforce(h expiry.History, s situation, today int64) expiry.History {
	old := h.Current()
	if s.rules.Equal(old.Rules) && (today <= old.Today || len(old.Rules) == 0) {
		return h
	}
	next := expiry.Policy{Origin: old.Origin, Number: old.Number + 1, Rules: s.rules}
	if len(h) == 0 {
		next.Origin = s.origin
	}
	if len(s.rules) > 0 {
		next.Today = max(today, old.Today)
	}
	past := slices.DeleteFunc(slices.Clone(h.Past()), func(p expiry.Policy) bool { return p.Latest() < today-s.general.Milliseconds() })
	// The general retention may be raised later, so it does not count here.
	if old.Today != 0 && !s.rules.Equal(old.Rules) && old.Rules.Shorten(s.rules, 1<<63-1) {
		past = append(past, old)
	}
	return append(past[max(len(past)-maxPast, 0):], next)
}

// confirmed returns the record after an administrator has confirmed the pending rules, and thereby the date.
func (r record) confirmed(s situation) record {
	p := *r.Pending
	p.Waited = Delay
	r.Pending, r.Clock = &p, wallclock.Bound{Reached: s.now, Claimed: s.now}
	return r.next(s)
}
