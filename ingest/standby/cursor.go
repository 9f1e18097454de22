package standby

import (
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/standby/wire"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// recent is how old samples may be that are read at once, and before all others.
	recent = 10 * time.Minute
	// near is the time between changes that are read together.
	near = time.Minute
	// slot is the longest time of older samples that is read at once, and storedSlot that of what is copied as it is stored.
	// Slots are aligned to it.
	slot       = feed.Slot
	storedSlot = 24 * time.Hour
)

// StateName is the name of a standby's cursor in the replicated state of its cluster.
const StateName = "follow"

// State has the committed cursor of a standby.
type State = feed.State[Cursor]

// NewState returns an empty State.
func NewState() *State { return feed.NewState[Cursor](StateName, "mark of a copy") }

// Cursor records how far a standby has replicated. It is a value: its methods return new ones.
type Cursor struct {
	feed.Cursor
	// Stored is the time before which the region or the standby may have downsampled samples, so that the backlog is copied as
	// the region has stored it.
	Stored int64 `json:"stored,omitempty"`
	// Promoted is when the standby became the region itself, in ms; 0 while it is a standby.
	Promoted int64 `json:"promoted,omitempty"`
	// Primary is the ID of the cluster whose groups the standby mirrors. Replaced is when that cluster took the place of
	// another one, or was found to have lost its groups in a recovery, in ms; 0 if neither has happened.
	Primary  string `json:"primary,omitempty"`
	Replaced int64  `json:"replaced,omitempty"`
	// Recovered identifies the last such recovery.
	Recovered int64 `json:"recovered,omitempty"`
	// Coverage has what the primary itself lacked at the last poll. It outlasts a promotion. At an active site, it has what the
	// other one had lost of the times that were copied.
	Coverage coverage.Coverage `json:"coverage,omitzero"`
	// Deltas says that the region has been asked for deltas too.
	Deltas bool `json:"deltas,omitempty"`
	// Rechecked is when the history last entered the backlog because this site had lost samples, in ms.
	Rechecked int64 `json:"rechecked,omitempty"`
	// MissedDeletions says that this site may keep samples that were deleted at the other one.
	MissedDeletions bool `json:"missedDeletions,omitempty"`
	// Site is zero in the cursors of release 0.4.0 and earlier.
	Site Site `json:"site,omitzero"`
}

// withDeltas returns the cursor of a standby that takes deltas. If it has run a release that did not, its raw samples are
// compared once more.
func (m Cursor) withDeltas() Cursor {
	if !m.Deltas && m.At != 0 {
		m.Cursor = m.Recheck(feed.TimeRange{Mint: m.Stored, Maxt: m.At, Partitions: feed.AllPartitions()})
	}
	m.Deltas = true
	return m
}

// Learn returns the cursor after a response of the region to a request that was asked at some time.
//
// Changes count as far back as the standby keeps anything, since samples may be written for days that are downsampled. To
// downsample a day changes it too; if the standby has done the same, a comparison finds nothing to read.
func (m Cursor) Learn(c *wire.Changes, at time.Time, kept feed.Retention) Cursor {
	m.Stored = max(c.Oldest, at.Add(-kept.Samples).UnixMilli())
	m.Cursor = m.Advance(m.classify(c.Changes), at, at.Add(-kept.Longest).UnixMilli())
	return m
}

// slotStart returns the beginning of the slot that a time lies in.
func slotStart(t int64, slot time.Duration) int64 {
	return series.Aligned(t, slot.Milliseconds()).Mint
}

// Newest returns the backlog of the last minutes, the newest first. Times with little between them are read together: if
// all series are scraped at once, there are changes every few seconds.
func (m Cursor) Newest() (all []feed.TimeRange) {
	from := m.At - recent.Milliseconds()
	for _, o := range slices.Backward(m.Backlog) {
		if o.Maxt < from {
			break
		}
		if n := len(all); n > 0 && all[n-1].Mint-o.Maxt < near.Milliseconds() {
			last := &all[n-1]
			last.Mint, last.Partitions = max(o.Mint, from), last.Partitions.With(o.Partitions())
			continue
		}
		all = append(all, feed.TimeRange{Mint: max(o.Mint, from), Maxt: o.Maxt, Partitions: o.Partitions()})
	}
	return all
}

// Older returns the backlog of the newest slot before that time, from the first to the last sample. It returns false if
// there is none.
//
// A month that is copied as it is stored is a single slot. Its chunks span several days, so reading it by the day would send each of
// them several times.
func (m Cursor) Older() (older feed.TimeRange, some bool) {
	from := m.At - recent.Milliseconds()
	for _, o := range slices.Backward(m.Backlog) {
		if o.Mint >= from {
			continue
		}
		if !some {
			older.Maxt, some = min(o.Maxt, from-1), true
			older.Mint = older.Maxt
		}
		first := max(slotStart(older.Maxt, slot), m.Stored)
		if older.Maxt < m.Stored {
			first = slotStart(older.Maxt, storedSlot)
		}
		if month := series.MonthOf(older.Maxt); month.Maxt < m.Stored {
			first = month.Mint
		}

		// Two late samples are no reason to read the weeks between them.
		distant := older.Mint-o.Maxt > storedSlot.Milliseconds()
		if o.Maxt < first || distant {
			break
		}
		older.Mint, older.Partitions = max(o.Mint, first), older.Partitions.With(o.Partitions())
	}
	return older, some
}

// Until returns the time up to which the standby has the newest samples, in ms; 0 before it has any. Older ones may be missing.
func (m Cursor) Until() int64 {
	until := m.At
	for _, s := range m.Newest() {
		until = min(until, s.Mint)
	}
	return until
}

// BacklogLength returns the length of the backlog, up to the last response.
func (m Cursor) BacklogLength() (all time.Duration) {
	for _, o := range m.Backlog {
		all += time.Duration(max(min(o.Maxt, m.At)-o.Mint, 0)) * time.Millisecond
	}
	return all
}
