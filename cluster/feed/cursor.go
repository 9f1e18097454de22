package feed

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/series"
)

const (
	// Slot is the length of the periods that are compared once they have settled.
	Slot = 2 * time.Hour
	// settled is how long after its end a slot is compared, to find whatever the change logs have missed.
	settled = time.Hour
	// ahead is how far in the future samples may lie.
	ahead = time.Hour
)

// Cursor records how far a reader has come.
type Cursor struct {
	// Number counts the commits.
	Number uint64 `json:"number"`
	// Stamp is that of the last report, and At is when that was requested, in ms; 0 before the first one. The reader has all
	// changes up to then, except for those in Backlog.
	Stamp   []byte  `json:"stamp"`
	At      int64   `json:"at"`
	Backlog Backlog `json:"owed,omitempty"`
}

func (c Cursor) number() uint64 { return c.Number }

// Checkpointed is a cursor with JSON that only its reader understands.
type Checkpointed struct {
	Cursor
	Checkpoint json.RawMessage `json:"checkpoint,omitempty"`
}

// Retention is how long a cluster keeps samples.
type Retention struct {
	Samples time.Duration
	// Longest is how long it keeps them in any form.
	Longest time.Duration
}

// Advance returns the cursor after a report that was requested at some time. The slots that have settled since the last one
// enter the backlog too. Times before oldest are ignored.
func (c Cursor) Advance(report Changes, at time.Time, oldest int64) Cursor {
	newest := max(report.Now, at.UnixMilli()) + ahead.Milliseconds()
	clip := func(s series.Span) series.Span {
		return series.Span{Mint: max(s.Mint, oldest), Maxt: min(s.Maxt, newest)}
	}
	unverified := report.Unverified
	if from, to := settledBefore(c.At), settledBefore(at.UnixMilli()); c.At != 0 && from < to {
		unverified = append(slices.Clip(unverified), series.Span{Mint: from, Maxt: to - 1})
	}
	for _, s := range unverified {
		c = c.Recheck(TimeRange{clip(s), AllPartitions()})
	}
	for _, s := range report.Changed {
		c.Backlog = c.Backlog.With(BacklogRange{Span: clip(s), Changed: AllPartitions()})
	}
	c.Stamp, c.At = report.Stamp, at.UnixMilli()
	c.Backlog = c.Backlog.From(oldest).Limit()
	return c
}

// settledBefore returns the end of the last slot that had settled at some time.
func settledBefore(t int64) int64 {
	return series.Aligned(t-settled.Milliseconds(), Slot.Milliseconds()).Mint
}

// Done returns the cursor after the reader has dealt with a time range.
func (c Cursor) Done(r TimeRange) Cursor {
	c.Backlog = c.Backlog.Without(r)
	return c
}

// Recheck returns the cursor with a time range that has to be compared.
func (c Cursor) Recheck(r TimeRange) Cursor {
	c.Backlog = c.Backlog.With(BacklogRange{Span: r.Span, Unverified: r.Partitions})
	return c
}
