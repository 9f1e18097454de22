package site

import (
	"context"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/site/merge"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/series"
)

// A downsampled month is stored in chunks of several days, so it is divided by series instead of by time. Copying it may take hours.
// It therefore proceeds in turns, between which its progress is committed, and outages are filled.

const (
	// monthTurn is the time after which a turn begins no further request.
	monthTurn = 30 * time.Second
	// monthComparison is how many partitions of a month are compared at once. They have about the samples of a day.
	monthComparison = 8
)

// monthProgress has the partitions of a month that have yet to be compared, and what has to be read of the others.
type monthProgress struct {
	uncompared feed.Partitions
	unread     standby.Page
}

func (m *monthProgress) left() feed.Partitions { return m.uncompared.With(m.unread.Partitions) }

// nextMonth returns the last month of the history, if that is next and lies wholly before raw.
func nextMonth(p standby.Pair, raw int64) (_ series.Span, ok bool) {
	if len(p.Holes) > 0 || p.History == nil {
		return series.Span{}, false
	}
	month := series.MonthOf(p.History.Maxt)
	return month.Intersect(*p.History), month.Maxt < raw
}

// fillMonth copies a month of the history for one turn.
func (f *filler) fillMonth(ctx context.Context, peer *standby.Peer, h merge.Hole) error {
	m := &f.month
	if m.unread.Span != h.Span {
		*m = monthProgress{uncompared: feed.AllPartitions(), unread: standby.Page{TimeRange: feed.TimeRange{Span: h.Span}, Paged: true}}
		if copied := f.cursor().Site.Pair.Copied; copied.Span == h.Span {
			m.uncompared = m.uncompared.Without(copied.Partitions)
		}
	}

	for began := time.Now(); !m.left().Empty() && time.Since(began) < monthTurn; {
		if err := f.advanceMonth(ctx, peer, h); err != nil {
			return fmt.Errorf("samples from %s on: %w", time.UnixMilli(h.Mint).UTC().Format(time.RFC3339), err)
		}
	}

	if m.left().Empty() {
		*m = monthProgress{}
		return f.finish(ctx, peer, piece{Span: h.Span})
	}
	return f.change(ctx, func(c *standby.Cursor) error {
		c.Site.Pair.Copied = feed.TimeRange{Span: h.Span, Partitions: feed.AllPartitions().Without(m.left())}
		return nil
	})
}

// advanceMonth compares some partitions or, once all are compared, copies a page.
func (f *filler) advanceMonth(ctx context.Context, peer *standby.Peer, h merge.Hole) (err error) {
	m := &f.month
	if m.uncompared.Empty() {
		m.unread, err = f.copyPage(ctx, peer, h, m.unread)
		return err
	}

	some := m.uncompared.First(monthComparison)
	differing, err := f.compare(ctx, peer, feed.TimeRange{Span: h.Span, Partitions: some})
	if err != nil {
		return err
	}
	m.uncompared = m.uncompared.Without(some)
	m.unread.Partitions = m.unread.Partitions.With(differing)
	return nil
}
