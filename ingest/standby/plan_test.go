package standby

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/series"
)

// planOfOneSlot drives a plan whose standby has samples in all partitions of an old slot.
type planOfOneSlot struct {
	plan
	span series.Span
	now  time.Time
}

func newPlanOfOneSlot() *planOfOneSlot {
	now := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	span := series.Aligned(now.Add(-24*time.Hour).UnixMilli(), slot.Milliseconds())
	return &planOfOneSlot{plan: newPlan(Cursor{At: now.UnixMilli()}), span: span, now: now}
}

func (p *planOfOneSlot) change(partitions feed.Partitions) {
	p.cursor.Backlog = p.cursor.Backlog.With(feed.BacklogRange{Span: p.span, Changed: partitions})
}

// work runs the steps that are due until it has compared n partitions, and returns those.
func (p *planOfOneSlot) work(n int) (compared feed.Partitions) {
	for compared.Len() < n {
		s, ok := p.next(p.now, false)
		if !ok {
			break
		}

		r := result{Occupied: s.Partitions}
		if s.kind == compareTask {
			r.Occupied = s.Partitions.First(n - compared.Len())
			r.Done = []feed.TimeRange{{Span: s.Span, Partitions: r.Occupied}}
			compared = compared.With(r.Occupied)
		}
		p.finish(s, r, p.now)
	}
	return compared
}

func TestTrickleOfLateSamplesDoesNotPostponeAComparison(t *testing.T) {
	p, first, all := newPlanOfOneSlot(), feed.OnePartition(0), feed.AllPartitions().Len()
	p.change(first)
	require.Equal(t, first, p.work(all))
	due := p.now.Add(compareEvery)

	p.change(first)
	for other := series.Shard(1); p.now.Before(due); other++ {
		p.change(feed.OnePartition(other))
		require.Equal(t, feed.OnePartition(other), p.work(all))
		p.now = p.now.Add(time.Minute)
	}
	require.Equal(t, first, p.work(all))
}

func TestPauseBeginsAtTheEndOfALongComparison(t *testing.T) {
	const steps = 16
	p, all := newPlanOfOneSlot(), feed.AllPartitions()

	var compared feed.Partitions
	for range steps {
		p.now = p.now.Add(time.Minute)
		p.change(all)
		compared = compared.With(p.work(all.Len() / steps))
	}
	require.Equal(t, all, compared)

	p.change(all)
	p.now = p.now.Add(compareEvery - time.Second)
	require.Zero(t, p.work(all.Len()))
	p.now = p.now.Add(time.Second)
	require.Equal(t, all, p.work(all.Len()))
}
