package standby

import (
	"math"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/series"
)

// Pair is what one of two active sites records. Package site changes it. Cursor.Primary is the ID of the other site, whatever its
// role. Times are in ms.
type Pair struct {
	// Since is when the site began to receive samples of its own, and Seen when it last read the other site.
	Since int64 `json:"since"`
	Seen  int64 `json:"seen,omitempty"`
	// Deleted is the number of the other site's last deletion that was repeated here.
	Deleted uint64 `json:"deleted,omitempty"`

	// Holes are the outages that are still to be filled, the oldest first. History is the time before the site's existence that is
	// still to be copied, or nil. Both are read-only.
	Holes   []Hole       `json:"holes,omitempty"`
	History *series.Span `json:"history,omitempty"`
	// Copied has the partitions that are done of the month with which History ends.
	Copied feed.TimeRange `json:"copied,omitzero"`

	// Gaps are the times in which the site ran, but lacked the link or refused writes, and that are still to be filled. The slice is
	// read-only. Apart is the last time without the link, and Refused the last refusal that was added.
	Gaps    []Hole      `json:"gaps,omitempty"`
	Apart   series.Span `json:"apart,omitzero"`
	Refused int64       `json:"refused,omitempty"`

	// These have the end of the last outage: that was added to Holes, after which the values of pushed groups were fetched, and
	// for whose hole rules no longer wait.
	Queued int64 `json:"queued,omitempty"`
	Primed int64 `json:"primed,omitempty"`
	Filled int64 `json:"filled,omitempty"`

	// The site last lacked samples from Incomplete until FilledAt.
	Incomplete int64 `json:"incomplete,omitempty"`
	FilledAt   int64 `json:"filledAt,omitempty"`
}

// UnknownStart is the start of Pair.History until the other site has said where its samples begin.
const UnknownStart = math.MinInt64

// Hole is an outage, and the part of it that has yet to be read.
type Hole struct {
	Outage series.Span `json:"outage"`
	Left   series.Span `json:"left"`
}

// Complete reports whether nothing is known to be still to be copied.
func (p Pair) Complete() bool { return len(p.Holes) == 0 && len(p.Gaps) == 0 && p.History == nil }

// Missing returns the length of the time that is known to be still to be copied.
func (p Pair) Missing() time.Duration {
	var length int64
	for _, h := range slices.Concat(p.Holes, p.Gaps) {
		length += h.Left.Maxt - h.Left.Mint
	}
	switch h := p.History; {
	case h == nil:
	case h.Mint == UnknownStart:
		length += h.Maxt - p.Since
	default:
		length += h.Maxt - h.Mint
	}
	return time.Duration(length) * time.Millisecond
}
