package feed

import (
	"encoding/json"
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// MaxBacklog is the number of ranges that Backlog.Limit leaves.
const MaxBacklog = 64

// Backlog has the times that a reader of changes has yet to read, in ascending order and without overlaps. It is a value: its
// methods return new ones.
type Backlog []BacklogRange

// BacklogRange is a time range with samples that the reader may lack.
type BacklogRange struct {
	series.Span
	// Changed are the partitions in which samples have changed, and Unverified those in which they may have.
	Changed, Unverified Partitions
}

// Partitions returns all partitions of the range.
func (o BacklogRange) Partitions() Partitions { return o.Changed.With(o.Unverified) }

type backlogRecord struct {
	Mint       int64      `json:"mint"`
	Maxt       int64      `json:"maxt"`
	Changed    Partitions `json:"changed,omitzero"`
	Unverified Partitions `json:"doubtful,omitzero"`
}

// MarshalJSON implements json.Marshaler.
func (o BacklogRange) MarshalJSON() ([]byte, error) {
	return json.Marshal(backlogRecord{o.Mint, o.Maxt, o.Changed, o.Unverified})
}

// UnmarshalJSON implements json.Unmarshaler.
func (o *BacklogRange) UnmarshalJSON(text []byte) error {
	var r backlogRecord
	err := json.Unmarshal(text, &r)
	*o = BacklogRange{series.Span{Mint: r.Mint, Maxt: r.Maxt}, r.Changed, r.Unverified}
	return err
}

// With adds a range.
func (b Backlog) With(r BacklogRange) Backlog {
	return edit(b, r.Span, func(o *BacklogRange) {
		o.Changed, o.Unverified = o.Changed.With(r.Changed), o.Unverified.With(r.Unverified)
	})
}

// Without removes some partitions of a time range.
func (b Backlog) Without(r TimeRange) Backlog {
	return edit(b, r.Span, func(o *BacklogRange) {
		o.Changed, o.Unverified = o.Changed.Without(r.Partitions), o.Unverified.Without(r.Partitions)
	})
}

// From removes the times before mint.
func (b Backlog) From(mint int64) Backlog {
	if len(b) == 0 || b[0].Mint >= mint {
		return b
	}
	return b.Without(TimeRange{Mint: b[0].Mint, Maxt: mint - 1, Partitions: AllPartitions()})
}

// Limit bounds the number of ranges by joining neighbours, together with the time between them.
func (b Backlog) Limit() Backlog {
	for len(b) > MaxBacklog {
		at := b.bestJoin()
		first, second := b[at], b[at+1]
		b = slices.Concat(b[:at], b[at+1:])
		b[at] = BacklogRange{
			Mint: first.Mint, Maxt: second.Maxt,
			Changed: first.Changed.With(second.Changed), Unverified: first.Unverified.With(second.Unverified),
		}
	}
	return b
}

// bestJoin returns the first of the two closest neighbours, and prefers those with the same partitions. A reader that finishes
// some partitions of a part of a range splits it. Joining those two halves would undo its work each time.
func (b Backlog) bestJoin() int {
	alike := func(i int) bool { return b[i].Partitions() == b[i+1].Partitions() }
	gap := func(i int) int64 { return b[i+1].Mint - b[i].Maxt }

	best := 0
	for i := range len(b) - 1 {
		better := gap(i) < gap(best)
		if alike(i) != alike(best) {
			better = alike(i)
		}
		if better {
			best = i
		}
	}
	return best
}

// edit changes the partitions of a span.
func edit(all []BacklogRange, s series.Span, change func(*BacklogRange)) []BacklogRange {
	if s.Mint > s.Maxt {
		return all
	}
	var out []BacklogRange
	add := func(o BacklogRange) {
		if o.Partitions().Empty() {
			return
		}
		if n := len(out); n > 0 && out[n-1].Maxt+1 == o.Mint && out[n-1].Changed == o.Changed && out[n-1].Unverified == o.Unverified {
			out[n-1].Maxt = o.Maxt
			return
		}
		out = append(out, o)
	}
	within := func(o BacklogRange, mint, maxt int64, changes bool) {
		if o.Span = (series.Span{Mint: mint, Maxt: maxt}); mint > maxt {
			return
		}
		if changes {
			change(&o)
		}
		add(o)
	}
	next := s.Mint // Everything of the span before it was changed.
	for _, o := range all {
		if o.Mint > s.Maxt {
			within(BacklogRange{}, next, s.Maxt, true)
			next = s.Maxt + 1
		} else if o.Maxt >= s.Mint {
			within(BacklogRange{}, next, o.Mint-1, true)
			within(o, o.Mint, s.Mint-1, false)
			within(o, max(o.Mint, s.Mint), min(o.Maxt, s.Maxt), true)
			within(o, s.Maxt+1, o.Maxt, false)
			next = min(o.Maxt, s.Maxt) + 1
			continue
		}
		add(o)
	}
	within(BacklogRange{}, next, s.Maxt, true)
	return out
}
