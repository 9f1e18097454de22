package sender

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest/feed"
	"github.com/barograph-db/barograph/storage/series"
)

// If only some partitions of a task are sent, the receiver has some series of each timestamp and lacks others. The node that takes
// the rest over must know that, or it takes a refused timestamp for a repeat.
func TestPartlyPostponedTaskIsInterrupted(t *testing.T) {
	all, span := feed.AllPartitions(), series.Span{Mint: 1000, Maxt: 5000}
	for name, tc := range map[string]struct {
		done feed.Partitions
		want *series.Span
	}{
		"all sent":      {done: all},
		"all postponed": {},
		"some sent":     {done: all.First(100), want: &span},
	} {
		t.Run(name, func(t *testing.T) {
			q, planned, _ := queue{}.with(feed.Backlog{{Span: span, Changed: all}}).begin(feed.Partitions{}, span.Maxt)
			l := &leader{saved: checkpoint{Queues: map[string]queue{"": q}}, lanes: map[string]*lane{"": newLane()}}
			node := placement.NodeID{1}
			l.finish(outcome{
				lane: l.lanes[""], task: planned, shares: map[placement.NodeID]feed.Partitions{node: all},
				results: []peers.Response[result]{{Node: node, Value: result{Done: tc.done, Postponed: all.Without(tc.done)}}},
			})
			require.Equal(t, tc.want, l.saved.Queues[""].Interrupted)
		})
	}
}
