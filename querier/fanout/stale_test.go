package fanout_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// knows makes the nodes answer by a placement.
func (c *cluster) knows(p *placement.Placement) {
	for i, n := range c.nodes {
		n.refuse = func(by leaf.Planned, shards *series.ShardSet) error {
			for s := range p.Shards {
				whole, _ := p.Replicas(series.Shard(s))
				held := slices.ContainsFunc(whole, func(r placement.Replica) bool { return r.Node == id(i) })
				if p.Epoch < by.Epoch || shards.Contains(series.Shard(s)) && !held {
					return &leaf.Failure{Elsewhere: true, Stale: true, Epoch: p.Epoch, Text: fmt.Sprintf("epoch %d", p.Epoch)}
				}
			}
			return nil
		}
	}
}

// older returns the previous placement, in which every third shard was on other nodes.
func (c *cluster) older() *placement.Placement {
	old := *c.placement
	old.Epoch--
	old.Shards = slices.Clone(old.Shards)
	n := len(c.nodes)
	for s := 0; s < len(old.Shards); s += 3 {
		old.Shards[s] = nil
		for i := range c.placement.Factor {
			old.Shards[s] = append(old.Shards[s], placement.Replica{Node: id((s + n - 1 - i) % n)})
		}
		slices.SortFunc(old.Shards[s], func(a, b placement.Replica) int { return a.Node.Compare(b.Node) })
	}
	return &old
}

// ask sends requests of all kinds by a plan, and compares the answers with those of one node.
func (c *cluster) ask(t *testing.T, p plan.Plan) {
	ctx, sel := context.Background(), series.Selector{Maxt: 1 << 40, Matchers: all}
	set, err := c.one.Select(ctx, sel)
	require.NoError(t, err)
	want := samples(t, set)
	sets, err := c.Select(ctx, p, sel)
	require.NoError(t, err)
	got := map[sample]bool{}
	for _, set := range sets {
		for _, s := range samples(t, set) {
			require.False(t, got[s], "twice")
			got[s] = true
		}
		require.NoError(t, set.Err())
		require.NoError(t, set.Close())
	}
	require.Len(t, got, len(want))
	names, err := c.LabelNames(ctx, p, sel)
	require.NoError(t, err)
	wantNames, err := c.one.LabelNames(ctx, sel)
	require.NoError(t, err)
	require.Equal(t, wantNames, names)
	values, err := c.LabelValues(ctx, p, "i", sel)
	require.NoError(t, err)
	require.Len(t, values, numSeries)
	exemplars, err := c.Exemplars(ctx, p, all)
	require.NoError(t, err)
	require.Len(t, exemplars, numSeries)
}

// Nodes reject shards that they no longer hold. The rejected parts are planned again, once, even if shards have one
// replica only.
func TestPlansAnew(t *testing.T) {
	for _, factor := range []int{1, 2} {
		bubble.Test(t, func(t *testing.T) {
			c := newCluster(t, 4, factor)
			old := c.older()
			require.NoError(t, old.Validate())
			c.knows(c.placement)
			var learnt atomic.Int32
			c.catchUp = func(_ context.Context, from plan.Node, epoch uint64) (plan.View, error) {
				time.Sleep(time.Millisecond) // Other rejected requests wait for this.
				learnt.Add(1)
				require.Equal(t, c.placement.Epoch, epoch)
				return view(c.placement), nil
			}
			p := plan.Make(plan.Query{Maxt: 1 << 40}, view(old))
			c.ask(t, p)
			require.EqualValues(t, 4, learnt.Load(), "the placement is fetched once for each request")
			require.EqualValues(t, 4, c.count(t, "barograph_fanout_replans_total", "done"))
			require.Zero(t, c.count(t, "barograph_fanout_replans_total", "failed"))
		})
	}
}

// A node that does not know a placement as new as the plan's counts as failed, and other replicas are queried.
func TestNodeIsBehind(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 4, 2)
		c.nodes[1].refuse = func(leaf.Planned, *series.ShardSet) error {
			return &leaf.Failure{Elsewhere: true, Stale: true, Epoch: c.placement.Epoch - 1, Text: "behind"}
		}
		c.catchUp = func(context.Context, plan.Node, uint64) (plan.View, error) {
			t.Error("there is no newer placement to fetch")
			return plan.View{}, errors.New("no")
		}
		c.ask(t, c.plan())
	})
}

// If the newer placement can't be fetched, the nodes that rejected requests count as failed.
func TestCannotCatchUp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 4, 2)
		c.knows(c.placement)
		c.catchUp = func(context.Context, plan.Node, uint64) (plan.View, error) {
			return plan.View{}, errors.New("nobody says")
		}
		_, err := c.LabelNames(context.Background(), plan.Make(plan.Query{Maxt: 1 << 40}, view(c.older())), series.Selector{Matchers: all})
		require.ErrorContains(t, err, "epoch 3")
		require.Positive(t, c.count(t, "barograph_fanout_replans_total", "failed"))
	})
}

// If nodes know ever newer placements, a request ends nevertheless.
func TestPlansAnewTwice(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, 3)
		for _, n := range c.nodes {
			n.refuse = func(by leaf.Planned, _ *series.ShardSet) error {
				return &leaf.Failure{Elsewhere: true, Stale: true, Epoch: by.Epoch + 1, Text: "newer still"}
			}
		}
		c.catchUp = func(_ context.Context, _ plan.Node, epoch uint64) (plan.View, error) {
			next := *c.placement
			next.Epoch = epoch
			return view(&next), nil
		}
		_, err := c.LabelNames(context.Background(), c.plan(), series.Selector{Matchers: all})
		require.ErrorContains(t, err, "newer still")
		require.EqualValues(t, 2, c.count(t, "barograph_fanout_replans_total", "done"))
		require.Positive(t, c.count(t, "barograph_fanout_replans_total", "refused"))
	})
}

// Nodes with gaps that the querying node does not know yet are read together with others.
func TestUnheardGaps(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for _, lacking := range []int{1, 2, 3} {
			c := newCluster(t, 3, 3)
			for _, n := range c.nodes[:lacking] {
				n.refuse = func(by leaf.Planned, _ *series.ShardSet) error {
					if by.Gaps {
						return nil
					}
					return &leaf.Failure{Elsewhere: true, Lacks: &leaf.Lack{Maxt: math.MaxInt64}, Text: "it lacks samples"}
				}
			}
			names, err := c.LabelNames(context.Background(), c.plan(), series.Selector{Maxt: 1 << 40, Matchers: all})
			require.NoError(t, err)
			require.NotEmpty(t, names)
			require.Positive(t, c.count(t, "barograph_fanout_replans_total", "gap"))
		}
	})
}

// If a hedge is rejected because of a gap, the next one follows at once.
func TestRejectedHedge(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, 3)
		p := c.plan(ancient)
		for i, n := range c.nodes {
			if id(i) == p.Parts[0].Node.ID {
				n.silence = time.Hour
			}
			n.refuse = func(by leaf.Planned, _ *series.ShardSet) error {
				if by.Gaps {
					return nil
				}
				return &leaf.Failure{Elsewhere: true, Lacks: &leaf.Lack{Maxt: math.MaxInt64}, Text: "it lacks samples"}
			}
		}
		begin := time.Now()
		names, err := c.LabelNames(context.Background(), p, series.Selector{Matchers: all})
		require.NoError(t, err)
		require.NotEmpty(t, names)
		require.Equal(t, 500*time.Millisecond, time.Since(begin), "the default delay of one hedge")
		synctest.Wait() // The cancelled request still has to end.
	})
}

// When a node freezes, the others soon reject requests because they may lack its samples. The frozen node then seems to be the
// only complete replica, and is asked instead. That request is hedged like any other, also if the first one went to this node.
func TestFrozenReplacement(t *testing.T) {
	for _, local := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			c := newCluster(t, 3, 3)
			p := c.plan()
			if local {
				p.Self = p.Parts[0].Node
			}
			frozen := 0
			for id(frozen) == p.Parts[0].Node.ID {
				frozen++
			}
			c.nodes[frozen].silence = time.Hour
			for _, n := range c.nodes {
				n.refuse = func(by leaf.Planned, _ *series.ShardSet) error {
					if by.Gaps {
						return nil
					}
					return &leaf.Failure{Elsewhere: true, Lacks: &leaf.Lack{Maxt: math.MaxInt64}, Text: "it lacks samples"}
				}
			}
			begin := time.Now()
			names, err := c.LabelNames(context.Background(), p, series.Selector{Matchers: all})
			require.NoError(t, err)
			require.NotEmpty(t, names)
			require.Positive(t, c.nodes[frozen].asked.Load())
			require.Equal(t, 500*time.Millisecond, time.Since(begin), "the default delay of one hedge")
			synctest.Wait() // The cancelled request still has to end.
		})
	}
}
