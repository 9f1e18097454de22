package expiry

import (
	"math"

	"github.com/barograph-db/barograph/storage/series"
)

// Never is the cutoff of a series of which nothing has expired.
const Never = math.MinInt64

// Policy says which samples have expired. The zero value expires none.
type Policy struct {
	// Origin identifies the sequence of policies of one cluster, and Number is the place in it.
	Origin string `json:"origin,omitempty"`
	Number uint64 `json:"number,omitempty"`
	Rules  Rules  `json:"rules,omitempty"`
	// Today is the start of the day from which the rules count back, in milliseconds. If it is 0, nothing has expired yet.
	Today int64 `json:"today,omitempty"`
}

// Follows reports whether a policy comes after another, or belongs to another sequence.
func (p Policy) Follows(other Policy) bool {
	return p.Origin != other.Origin || p.Number > other.Number
}

// CutoffOf returns the cutoff of the series to which rule i applies.
func (p Policy) CutoffOf(i int) int64 {
	if i < 0 || p.Today == 0 {
		return Never
	}
	return p.Today - p.Rules[i].Keep().Milliseconds()
}

// Cutoff returns the time before which the samples of a series have expired.
func (p Policy) Cutoff(ls series.Labels) int64 { return p.CutoffOf(p.Rules.First(ls)) }

// Latest returns the latest cutoff of any series.
func (p Policy) Latest() int64 {
	latest := int64(Never)
	for i := range p.Rules {
		latest = max(latest, p.CutoffOf(i))
	}
	return latest
}

// History ends with the policy in force. Those before it were replaced by one that keeps some series for longer.
type History []Policy

// Current returns the policy in force.
func (h History) Current() Policy {
	if len(h) == 0 {
		return Policy{}
	}
	return h[len(h)-1]
}

// Past returns the other policies, the oldest first.
func (h History) Past() History { return h[:max(len(h)-1, 0)] }

// Cutoff returns the time before which the samples of a series have expired under any of the policies.
func (h History) Cutoff(ls series.Labels) int64 {
	cutoff := int64(Never)
	for _, p := range h {
		cutoff = max(cutoff, p.Cutoff(ls))
	}
	return cutoff
}

// Latest returns the latest cutoff of any series under any of the policies.
func (h History) Latest() int64 {
	latest := int64(Never)
	for _, p := range h {
		latest = max(latest, p.Latest())
	}
	return latest
}
