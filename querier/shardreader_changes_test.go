package querier_test

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/series"
)

// writing is a store whose writes are recorded.
type writing struct {
	queriertest.Mem
	log *changes.Journal
}

func (w *writing) Writes(_ context.Context, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	now, spans := w.log.Writes(since)
	return now, spans, nil
}

func (w *writing) History(_ context.Context, since changes.Stamp) (changes.History, error) {
	return w.log.History(since), nil
}

func (w *writing) write(t int64) {
	e := &changes.Entry{Cause: changes.Written, Spans: []series.Span{{Mint: t, Maxt: t}}}
	w.log.Begin(e)
	w.log.End(e, e.Spans)
}

// TestWrittenSince asks four nodes, of which the first three have shard 0 and the last three have shard 1.
func TestWrittenSince(t *testing.T) {
	p := &placement.Placement{Epoch: 1, Factor: 3, Bits: 1, Shards: make([][]placement.Replica, 2)}
	nodes := map[placement.NodeID]*writing{}
	for i := range 4 {
		p.Nodes = append(p.Nodes, queriertest.NewNode(i))
		nodes[p.Nodes[i].ID] = &writing{log: changes.NewJournal(false)}
	}
	for i := range 3 {
		p.Shards[0] = append(p.Shards[0], placement.Replica{Node: p.Nodes[i].ID})
		p.Shards[1] = append(p.Shards[1], placement.Replica{Node: p.Nodes[i+1].ID})
	}
	self, last := p.Nodes[0].ID, p.Nodes[3].ID
	var dead placement.NodeID
	e, err := querier.New(nodes[self], querier.Options{Cluster: querier.Cluster{
		Self: self, Placement: func() *placement.Placement { return p },
		View: func() plan.View {
			return plan.NewView(plan.Cluster{Placement: p, Self: self, Alive: func(id placement.NodeID) bool { return id != dead }})
		},
		Reach: func(n plan.Node) (leaf.Node, error) {
			if n.ID == dead {
				t.Error("a dead node is asked")
			}
			return leaf.New(nodes[n.ID]), nil
		},
	}})
	require.NoError(t, err)
	defer func() { require.NoError(t, e.Close()) }()

	first, err := e.Shards().WrittenSince(t.Context(), nil, nil)
	require.NoError(t, err)
	ask := func(partitions ...series.Shard) querier.Changed {
		t.Helper()
		var set *series.ShardSet
		if len(partitions) > 0 {
			set = &series.ShardSet{Bits: 8}
		}
		for _, s := range partitions {
			set.Add(s)
		}
		c, err := e.Shards().WrittenSince(t.Context(), first.Stamps, set)
		require.NoError(t, err)
		require.True(t, c.Complete)
		return c
	}
	nodes[self].write(1500)
	nodes[last].write(7500)
	early, late := series.Span{Mint: 1000, Maxt: 1999}, series.Span{Mint: 7000, Maxt: 7999}
	require.Equal(t, []series.Span{early, late}, ask().Spans)
	require.Empty(t, ask().Unanswered)
	require.Equal(t, []series.Span{early}, ask(0, 127).Spans)
	require.Equal(t, []series.Span{late}, ask(128).Spans)

	dead = last
	require.Equal(t, []placement.NodeID{last}, ask().Unanswered)
	require.Equal(t, first.Stamps[last], ask().Stamps[last])
	require.Equal(t, []placement.NodeID{last}, ask(128).Unanswered)
	require.Empty(t, ask(0).Unanswered)
}

// TestChangedSince asks three nodes with three replicas.
func TestChangedSince(t *testing.T) {
	ctx := context.Background()
	nodes := []*writing{{log: changes.NewJournal(false)}, {log: changes.NewJournal(false)}, {log: changes.NewJournal(false)}}
	p := &placement.Placement{Epoch: 1, Factor: 3, Nodes: []placement.Node{queriertest.NewNode(0), queriertest.NewNode(1), queriertest.NewNode(2)}}
	p.Shards = [][]placement.Replica{{{Node: p.Nodes[0].ID}, {Node: p.Nodes[1].ID}, {Node: p.Nodes[2].ID}}}
	silent := -1
	e, err := querier.New(nodes[0], querier.Options{Cluster: querier.Cluster{
		Self: p.Nodes[0].ID, Placement: func() *placement.Placement { return p },
		View: func() plan.View {
			return plan.NewView(plan.Cluster{Placement: p, Self: p.Nodes[0].ID, Alive: func(placement.NodeID) bool { return true }})
		},
		Reach: func(n plan.Node) (leaf.Node, error) {
			i := slices.IndexFunc(p.Nodes, func(o placement.Node) bool { return o.ID == n.ID })
			if i == silent {
				return nil, errors.New("connection refused")
			}
			return leaf.New(nodes[i]), nil
		},
	}})
	require.NoError(t, err)
	defer func() { require.NoError(t, e.Close()) }()

	ask := func(before querier.Changed) querier.Changed {
		t.Helper()
		now, err := e.Shards().ChangedSince(ctx, before.Stamps)
		require.NoError(t, err)
		return now
	}
	first := ask(querier.Changed{})
	require.False(t, first.Complete, "nothing is known")
	require.False(t, first.Restarted)
	nodes[1].write(5)
	second := ask(first)
	require.True(t, second.Complete)
	require.Equal(t, []series.Span{{Mint: 0, Maxt: 9999}}, second.Spans)
	require.Empty(t, ask(second).Spans)

	silent = 1
	nodes[1].write(20_000)
	require.True(t, ask(second).Complete, "it will report later")
	nodes[2].log = changes.NewJournal(false)
	third := ask(second)
	require.False(t, third.Complete, "the silent node may lose its log too")
	require.True(t, third.Restarted)
	require.Equal(t, second.Stamps[p.Nodes[1].ID], third.Stamps[p.Nodes[1].ID])
	silent = -1
	require.Equal(t, []series.Span{{Mint: 20_000, Maxt: 29_999}}, ask(third).Spans)

	nodes[1].log, nodes[2].log = changes.NewJournal(false), changes.NewJournal(false)
	require.False(t, ask(third).Complete, "two may have acknowledged what the third lacks")

	all := &series.ShardSet{}
	all.Add(0)
	set, missing, err := e.Shards().Read(ctx, all, math.MinInt64, math.MaxInt64)
	require.NoError(t, err)
	require.Nil(t, missing)
	require.NoError(t, set.Close())
}
