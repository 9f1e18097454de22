package sender

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
	"github.com/barograph-db/barograph/storage/series"
)

func minutes(from, to int64) series.Span {
	return series.Span{Mint: from * minute, Maxt: to * minute}
}

func TestLearn(t *testing.T) {
	before := checkpoint{At: 100 * minute, Known: 90 * minute, Recent: []series.Span{minutes(50, 51), minutes(99, 100)}}
	written := []series.Span{minutes(102, 103)}
	for name, c := range map[string]struct {
		report            feed.Changed
		changed, doubtful []series.Span
	}{
		"all nodes know": {report: feed.Changed{Spans: written, Complete: true}, changed: written},
		"a node is gone": {
			report:  feed.Changed{Spans: written, Complete: true, Unanswered: []placement.NodeID{{1}}},
			changed: slices.Concat(before.Recent, written),
		},
		"a node that may know is away": {report: feed.Changed{Spans: written, Postponed: true}, changed: written},
		"writes are unknown": {
			report:  feed.Changed{Restarted: true},
			changed: []series.Span{minutes(50, 61), minutes(99, 113)}, doubtful: []series.Span{minutes(80, 113)},
		},
	} {
		var want feed.Backlog
		for _, s := range c.changed {
			want = want.With(feed.BacklogRange{Span: s, Changed: feed.AllPartitions()})
		}
		for _, s := range c.doubtful {
			want = want.With(feed.BacklogRange{Span: s, Unverified: feed.AllPartitions()})
		}
		after, due := before.learn(c.report, 103*minute)
		require.Equal(t, want, due, name)
		require.Equal(t, c.report.Postponed, after.Known == before.Known, name)
	}
}

func TestStragglerDoesNotMakeTheTimeSinceDue(t *testing.T) {
	spans := []series.Span{minutes(0, 1)}
	for i := range int64(200) {
		spans = append(spans, minutes(1000+2*i, 1001+2*i))
	}
	_, due := checkpoint{}.learn(feed.Changed{Spans: spans, Complete: true}, 1500*minute)
	require.Len(t, due, 64)
	require.Equal(t, spans[0], due[0].Span)
}

func TestCheckpointFormat(t *testing.T) {
	const text = `{"stamps":"AQAAAQEAAAAAAAAAAAAAAAAAAAACAAAAAAAAAAM=","at":9,"known":8,"recent":[{"Mint":1,"Maxt":2}],` +
		`"queues":{"k":{"start":1,"backlog":[{"mint":4,"maxt":5,"changed":"all"}],"sent":3,"caught_up":2}}}`
	c := checkpointOf(feed.Checkpointed{Checkpoint: []byte(text)})
	require.Equal(t, feed.Stamps{{1}: {Life: 2, Count: 3}}, c.Stamps)
	again, err := json.Marshal(c)
	require.NoError(t, err)
	require.JSONEq(t, text, string(again))
	require.Empty(t, checkpointOf(feed.Checkpointed{Checkpoint: []byte(`{"stamps":"?"}`)}).Queues)
}

func TestStampOfAStandaloneNodeStaysValidInItsCluster(t *testing.T) {
	text, err := json.Marshal(checkpoint{At: 9, Stamps: feed.Stamps{{}: {Life: 2, Count: 3}}})
	require.NoError(t, err)
	carried := checkpointOf(feed.Checkpointed{Checkpoint: inCluster(feed.Checkpointed{Checkpoint: text}, peerstest.ID(0))})
	require.Equal(t, feed.Stamps{peerstest.ID(0): {Life: 2, Count: 3}}, carried.Stamps)
	require.EqualValues(t, 9, carried.At)
}

// Whatever else is in a batch, a partition is cut at the same series as when it is sent apart.
func TestPack(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		limit := 5 + rng.IntN(30)
		var runs []run
		for part := range series.Fingerprint(rng.IntN(20)) {
			for i := range series.Fingerprint(rng.IntN(12)) {
				runs = append(runs, run{id: identity{fingerprint: part<<56 | i}, samples: make([]client.Sample, 1+rng.IntN(5))})
			}
		}
		requestOf := map[identity]int{}
		for i, request := range pack(runs, limit, false) {
			size := 0
			for _, r := range request {
				size, requestOf[r.id] = size+len(r.samples), i
			}
			require.LessOrEqual(t, size, limit)
		}
		require.Len(t, requestOf, len(runs))
		apart := pack(runs, limit, true)
		require.Len(t, slices.Concat(apart...), len(runs))
		for _, request := range apart {
			first, last := request[0], request[len(request)-1]
			require.Equal(t, first.part(), last.part())
			require.Equal(t, requestOf[first.id], requestOf[last.id])
		}
	}
}

func TestPartitionsStayWithTheirNodes(t *testing.T) {
	var members []placement.Node
	var ids []placement.NodeID
	for i := range 6 {
		members, ids = append(members, placement.Node{ID: peerstest.ID(i), Name: peerstest.ID(i).String(), Weight: 1}), append(ids, peerstest.ID(i))
	}
	p, err := placement.Bootstrap(8, 3, members)
	require.NoError(t, err)
	before, after := divide(p, feed.AllPartitions(), ids), divide(p, feed.AllPartitions(), ids[1:])
	total := 0
	for _, id := range ids[1:] {
		require.InDelta(t, 256/6, before[id].Len(), 20)
		require.Empty(t, before[id].Without(after[id]).Len())
		total += after[id].Len()
	}
	require.Equal(t, 256, total)
}

// The other partitions go on while one that can't be read has filled the backlog.
func TestProgressWithAFullBacklog(t *testing.T) {
	const hour = 60 * minute
	unreadable := feed.OnePartition(0)
	var q queue
	for i := range int64(feed.MaxBacklog - 1) {
		q = q.with(feed.Backlog{{Mint: i * hour, Maxt: i * hour, Changed: unreadable}})
	}
	due := series.Span{Mint: 100 * hour, Maxt: 101*hour - 1}
	q = q.with(feed.Backlog{{Span: due, Changed: feed.AllPartitions()}})

	for want := due.Mint; want < due.Maxt; want += maxRange {
		_, next, ok := q.begin(unreadable, due.Maxt)
		require.True(t, ok)
		require.Equal(t, want, next.Mint)
		q.Backlog = q.Backlog.Without(feed.TimeRange{Span: next.Span, Partitions: next.Partitions}).Limit()
	}

	_, _, ok := q.begin(unreadable, due.Maxt)
	require.False(t, ok)
}
