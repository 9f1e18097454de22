package querier

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// Changed is what the change logs of all nodes have since some stamps.
type Changed = changes.Survey[placement.NodeID]

// changedWait is how long a node may take to tell its changes.
const changedWait = 5 * time.Second

// ChangedSince asks all nodes for their changes. An acknowledged sample is on a quorum of replicas, so one node that does not
// answer, or has lost its change log, hides nothing.
func (r ShardReader) ChangedSince(ctx context.Context, before map[placement.NodeID]changes.Stamp) (Changed, error) {
	return r.engine.since(ctx, leaf.HistoryOf, survey{before: before, seesCopies: true}, nil)
}

// WrittenSince is like ChangedSince, but reports only samples that were appended through the WAL, except for hints, with a
// resolution of one second. Its stamps are not those of ChangedSince. If a reader has seen a sample that was written after the
// stamps, a later call reports the whole batch in which that node stored it. All nodes must support
// protocol 7.
//
// If shards is not nil, only their replicas are asked. Complete and Postponed then refer to these shards, and the returned
// stamps of all other nodes are those of before.
func (r ShardReader) WrittenSince(ctx context.Context, before map[placement.NodeID]changes.Stamp, shards *series.ShardSet) (Changed, error) {
	writes := func(ctx context.Context, node any, since changes.Stamp) (changes.History, error) {
		now, written, err := leaf.WritesOf(ctx, node, since)
		return changes.History{Now: now, Added: written}, err
	}
	return r.engine.since(ctx, writes, survey{before: before}, shards)
}

// replicasOf returns the shards of the placement that overlap with a set, and their replicas. nil is all shards and nodes.
func replicasOf(p *placement.Placement, set *series.ShardSet) (shards []series.Shard, nodes map[placement.NodeID]bool) {
	nodes = map[placement.NodeID]bool{}
	if set == nil {
		for _, n := range p.Nodes {
			nodes[n.ID] = true
		}
	} else {
		set = set.Overlapping(p.Bits)
	}
	for s, replicas := range p.Shards {
		if set == nil || set.Contains(series.Shard(s)) {
			shards = append(shards, series.Shard(s))
			for _, r := range replicas {
				nodes[r.Node] = true
			}
		}
	}
	return shards, nodes
}

// logReader reads a change log of a node.
type logReader func(ctx context.Context, node any, since changes.Stamp) (changes.History, error)

// since reads a log of the live nodes that have some shards, or of all live nodes if set is nil.
func (e *Engine) since(ctx context.Context, read logReader, s survey, set *series.ShardSet) (Changed, error) {
	nodes := e.view().Nodes()
	if e.opts.Cluster.Placement != nil {
		s.placement = e.opts.Cluster.Placement()
	}
	if s.placement != nil {
		s.shards, s.wanted = replicasOf(s.placement, set)
		nodes = slices.DeleteFunc(nodes, func(n plan.Node) bool { return !s.wanted[n.ID] })
	}
	if len(nodes) == 0 {
		return Changed{}, errors.New("no replica of the shards is alive")
	}

	histories := make([]changes.History, len(nodes))
	errs := make([]error, len(nodes))
	waiting, cancel := context.WithTimeout(ctx, changedWait)
	defer cancel()
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() {
			node, err := e.reach(n)
			if err == nil {
				histories[i], err = read(waiting, node, s.stampOf(n.ID))
			}
			if err != nil {
				errs[i] = fmt.Errorf("changes of %s: %w", n, err)
			}
		})
	}
	all.Wait()

	responses := map[placement.NodeID]changes.History{}
	for i, n := range nodes {
		if errs[i] == nil {
			responses[n.ID] = histories[i]
		}
	}
	if len(responses) == 0 {
		return Changed{}, errors.Join(append(errs, ctx.Err())...)
	}
	return s.result(responses), nil
}

// Read returns every series of some shards as Copy does, also from a single node. It leaves out the shards for which
// coverage.Feed waits, and returns them in missing; nil is none. Engine.Coverage has what the others lack for good.
func (r ShardReader) Read(ctx context.Context, shards *series.ShardSet, mint, maxt int64) (set chunk.SeriesSet, missing *series.ShardSet, err error) {
	if scope.Of(ctx) != nil {
		return nil, nil, errScoped
	}
	if coverage.Feed.Check(r.engine.fanout.Known(series.Span{Mint: mint, Maxt: maxt})) != nil {
		all := *shards
		return nil, &all, nil
	}

	if r.engine.view().Standalone() {
		set, err = r.read(ctx, plan.Node{ID: r.engine.opts.Cluster.Self}, series.Selector{Mint: mint, Maxt: maxt, Shards: shards}, 1)
		return set, nil, err
	}
	// plan.Make would plan all shards, which is costly while replicas have gaps.
	p := plan.Plan{Mint: mint, Maxt: maxt}.Over(r.engine.view().WithBackfills())
	set, err = r.copyWithout(ctx, p, shards, coverage.Feed)
	var lacks *fanout.MissingError
	if !errors.As(err, &lacks) {
		return set, nil, err
	}
	missing = &series.ShardSet{Bits: shards.Bits}
	for _, m := range lacks.Missing {
		for s := range m.Shards.Intersect(shards).Overlapping(shards.Bits).All() {
			missing.Add(s)
		}
	}
	seen := *missing
	rest := shards.Without(&seen)
	if rest == nil {
		return nil, missing, nil
	}
	set, err = r.copyWithout(ctx, p, rest, coverage.Feed)
	return set, missing, err
}

// survey decides what the change logs of the nodes prove together.
type survey struct {
	placement *placement.Placement // nil on a standalone node
	// shards are those in question, and wanted are the nodes that should respond.
	shards []series.Shard
	wanted map[placement.NodeID]bool
	// before has the stamps of the previous survey. That of a node that had never responded is zero.
	before map[placement.NodeID]changes.Stamp
	// seesCopies says that the logs report what moves have copied.
	seesCopies bool
}

// stampOf returns the stamp since which a node has to report.
func (s survey) stampOf(id placement.NodeID) changes.Stamp {
	stamp, listed := s.before[id]
	if !listed && s.placement != nil && s.removed() < len(s.before) {
		return changes.Origin() // The previous survey was of this cluster, so the node has joined since.
	}
	return stamp
}

// removed counts the nodes that have left the cluster since the previous survey.
func (s survey) removed() (n int) {
	for id := range s.before {
		if _, ok := s.placement.Node(id); !ok {
			n++
		}
	}
	return n
}

// result combines the responses.
func (s survey) result(responses map[placement.NodeID]changes.History) Changed {
	c := Changed{Stamps: map[placement.NodeID]changes.Stamp{}}
	var copied []series.Span
	reported := map[placement.NodeID]bool{}
	for _, id := range slices.SortedFunc(maps.Keys(responses), placement.NodeID.Compare) {
		h := responses[id]
		c.Stamps[id] = h.Now
		if changes.Unknown(h.Added) {
			c.Restarted = c.Restarted || s.before[id] != changes.Stamp{} && s.before[id] != changes.Origin()
			continue
		}
		reported[id] = true
		c.Spans = append(c.Spans, h.Added...)
		c.Rewritten = append(c.Rewritten, h.Rewritten...)
		copied = append(copied, h.Copied...)
	}
	forgotten := len(responses) - len(reported)
	if s.placement == nil {
		c.Complete = forgotten == 0
		return c
	}

	responded := func(id placement.NodeID) bool {
		_, ok := responses[id]
		return ok
	}
	for _, n := range s.placement.Nodes {
		if responded(n.ID) {
			continue
		}
		c.Stamps[n.ID] = s.stampOf(n.ID)
		if s.wanted[n.ID] {
			c.Unanswered = append(c.Unanswered, n.ID)
		}
	}
	c.Postponed = !s.suffice(responded)

	// A silent node reports later. But it can't stand in for a log that is lost: it may lose its own too, and the next survey
	// would see only that one loss.
	lost := forgotten + s.removed()
	c.Complete = lost == 0 || s.suffice(func(id placement.NodeID) bool { return reported[id] })

	// A shard may have moved away from all nodes that acknowledged a sample. If none of these has reported, only the copy
	// shows it.
	quorum := s.smallestQuorum()
	if lost+len(c.Unanswered) >= quorum {
		c.Spans = append(c.Spans, copied...)
	}
	if lost >= quorum && !s.seesCopies {
		c.Complete = false
	}
	return c
}

// suffice reports whether some nodes together have all acknowledged samples of the shards.
func (s survey) suffice(some func(placement.NodeID) bool) bool {
	for _, shard := range s.shards {
		if !s.placement.Suffice(shard, some) {
			return false
		}
	}
	return true
}

// smallestQuorum returns how few nodes may have acknowledged a sample since the previous survey, when the cluster may have been
// smaller.
func (s survey) smallestQuorum() int {
	quorum := placement.QuorumOf(len(s.before))
	for _, shard := range s.shards {
		quorum = min(quorum, s.placement.Quorum(shard))
	}
	return quorum
}
